# Checks that each alert fires in its own scenario and stays silent in similar scenarios.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: one of three voters is down
    interval: 1m
    input_series:
      - {series: 'ichor_etcd_voters{namespace="default",cluster="prod",healthy="true"}', values: '3x4 2x30'}
      - {series: 'ichor_etcd_voters{namespace="default",cluster="prod",healthy="false"}', values: '0x4 1x30'}
    alert_rule_test:
      - {eval_time: 4m, alertname: IchorEtcdVoterUnhealthy}
      - eval_time: 30m
        alertname: IchorEtcdVoterUnhealthy
        exp_alerts:
          - exp_labels: {severity: warning, namespace: default, cluster: prod}
            exp_annotations:
              summary: The etcd cluster of default/prod has unhealthy voters
              description: >-
                Unhealthy voters: 1. Disruptions of other control planes are refused (OtherMemberUnhealthy) until all voters are healthy.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichoretcdvoterunhealthy
      - {eval_time: 30m, alertname: IchorEtcdQuorumLost}
      - eval_time: 30m
        alertname: IchorEtcdNoSpareVoter
        exp_alerts:
          - exp_labels: {severity: critical, namespace: default, cluster: prod}
            exp_annotations:
              summary: The etcd cluster of default/prod cannot tolerate another failure
              description: >-
                Only 2 voters are healthy, which is the minimum for quorum. Repair or replace the unhealthy member before you make other
                changes. `ichorctl status` lists the members.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichoretcdnosparevoter
  - name: two of three voters are down
    interval: 1m
    input_series:
      - {series: 'ichor_etcd_voters{namespace="default",cluster="prod",healthy="true"}', values: '1x30'}
      - {series: 'ichor_etcd_voters{namespace="default",cluster="prod",healthy="false"}', values: '2x30'}
    alert_rule_test:
      - eval_time: 10m
        alertname: IchorEtcdQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, namespace: default, cluster: prod}
            exp_annotations:
              summary: The etcd cluster of default/prod has lost quorum
              description: >-
                Healthy voters: 1. The Kubernetes API is down, and the provider does not remove or reboot control planes. Start or repair
                the unhealthy members, which `kubectl describe taloscluster` lists.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichoretcdquorumlost
  - name: all control planes are down, beside a healthy cluster with the same name and a short reboot
    interval: 1m
    input_series:
      - {series: 'ichor_etcd_unreachable{namespace="a",cluster="prod"}', values: '0x4 1x30'}
      - {series: 'ichor_etcd_unreachable{namespace="b",cluster="prod"}', values: '0x35'}
      - {series: 'ichor_etcd_unreachable{namespace="a",cluster="small"}', values: '0x7 1x3 0x20'}
    alert_rule_test:
      - {eval_time: 8m, alertname: IchorEtcdUnreachable}
      - eval_time: 11m
        alertname: IchorEtcdUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, cluster: prod}
            exp_annotations:
              summary: No etcd member of a/prod responds
              description: >-
                All control planes are down, or the provider cannot reach them. The EtcdHealthy condition of the TalosCluster gives the
                cause for each machine.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichoretcdunreachable
  - name: control planes serve two etcd clusters
    interval: 1m
    input_series:
      - {series: 'ichor_etcd_split{namespace="a",cluster="prod"}', values: '0x4 1x30'}
      - {series: 'ichor_etcd_split{namespace="b",cluster="prod"}', values: '0x35'}
    alert_rule_test:
      - {eval_time: 4m, alertname: IchorEtcdSplit}
      - eval_time: 10m
        alertname: IchorEtcdSplit
        exp_alerts:
          - exp_labels: {severity: critical, namespace: a, cluster: prod}
            exp_annotations:
              summary: The control planes of a/prod serve two different etcd clusters
              description: >-
                Kubernetes API clients can read and write different data, depending on the control plane that they reach. The Ready
                condition of the TalosCluster gives the next step.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichoretcdsplit
  - name: a single control plane and four healthy voters raise no alert
    interval: 1m
    input_series:
      - {series: 'ichor_etcd_voters{namespace="default",cluster="small",healthy="true"}', values: '1x60'}
      - {series: 'ichor_etcd_voters{namespace="default",cluster="small",healthy="false"}', values: '0x60'}
      - {series: 'ichor_etcd_voters{namespace="default",cluster="growing",healthy="true"}', values: '4x60'}
      - {series: 'ichor_etcd_voters{namespace="default",cluster="growing",healthy="false"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 1h, alertname: IchorEtcdNoSpareVoter}
      - {eval_time: 1h, alertname: IchorEtcdQuorumLost}
      - {eval_time: 1h, alertname: IchorEtcdVoterUnhealthy}
  - name: a removal holds the lock for too long
    interval: 1m
    input_series:
      - {series: 'ichor_lock_held{namespace="default",cluster="prod",holder="TalosMachine"}', values: '1x10 _x80'}
      - {series: 'ichor_lock_held{namespace="default",cluster="prod",holder="TalosMachine/cp-2"}', values: '_x10 1x80'}
      # A rollout holds the lock for many machines in sequence.
      - {series: 'ichor_lock_held{namespace="default",cluster="changing",holder="TalosMachine"}', values: '1x90'}
    alert_rule_test:
      - {eval_time: 55m, alertname: IchorDisruptionStuck}
      - eval_time: 70m
        alertname: IchorDisruptionStuck
        exp_alerts:
          - exp_labels: {severity: warning, namespace: default, cluster: prod, holder: TalosMachine/cp-2}
            exp_annotations:
              summary: TalosMachine/cp-2 has held the lock of default/prod for an hour
              description: >-
                Other disruptions of this cluster are blocked. The conditions of the lock holder give the cause and the next step.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichordisruptionstuck
  - name: rollouts that are reverted, stalled, progressing and just started
    interval: 5m
    input_series:
      - {series: 'ichor_rollout_machines{namespace="default",cluster="broken",state="failed"}', values: '0x3 1x60'}
      - {series: 'ichor_rollout_machines{namespace="default",cluster="stuck",state="pending"}', values: '2x80'}
      - {series: 'ichor_rollout_machines{namespace="default",cluster="stuck",state="updated"}', values: '3x80'}
      - {series: 'ichor_rollout_since_timestamp_seconds{namespace="default",cluster="stuck"}', values: '0x80'}
      - {series: 'ichor_rollout_machines{namespace="default",cluster="large",state="pending"}', values: '400-1x80'}
      - {series: 'ichor_rollout_machines{namespace="default",cluster="large",state="updated"}', values: '100+1x80'}
      - {series: 'ichor_rollout_since_timestamp_seconds{namespace="default",cluster="large"}', values: '0x80'}
      - {series: 'ichor_rollout_machines{namespace="default",cluster="new",state="pending"}', values: '0x23 5x57'}
      - {series: 'ichor_rollout_machines{namespace="default",cluster="new",state="updated"}', values: '0x80'}
      - {series: 'ichor_rollout_since_timestamp_seconds{namespace="default",cluster="new"}', values: '_x23 7200x57'}
    alert_rule_test:
      - {eval_time: 15m, alertname: IchorRolloutStopped}
      - {eval_time: 2h, alertname: IchorRolloutStandsStill}
      - eval_time: 30m
        alertname: IchorRolloutStopped
        exp_alerts:
          - exp_labels: {severity: warning, namespace: default, cluster: broken}
            exp_annotations:
              summary: The rollout in default/broken stopped after a machine failed
              description: >-
                Failed machines: 1. No other machine receives the change. The RolledOut condition of the TalosCluster names the failed
                machines. Correct the spec, or fix the cause and retry.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorrolloutstopped
      - eval_time: 125m
        alertname: IchorRolloutStandsStill
        exp_alerts:
          - exp_labels: {severity: warning, namespace: default, cluster: stuck}
            exp_annotations:
              summary: The rollout in default/stuck has made no progress for two hours
              description: >-
                Pending machines: 2. The ConfigApplied condition of each TalosMachine gives the cause, such as a blocked drain or a paused
                rollout.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorrolloutstandsstill
  - name: the credentials are not renewed
    interval: 4m
    input_series:
      - {series: 'ichor_credentials_expiry_timestamp_seconds{namespace="default",cluster="prod"}', values: '864000x2000'}
    alert_rule_test:
      - {eval_time: 48h, alertname: IchorCredentialsExpire}
      - eval_time: 120h
        alertname: IchorCredentialsExpire
        exp_alerts:
          - exp_labels: {severity: warning, namespace: default, cluster: prod}
            exp_annotations:
              summary: The kubeconfig of default/prod expires in 5d 0h 0m 0s
              description: >-
                The provider has not renewed the published credentials. Check the Synced condition of the TalosCluster.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorcredentialsexpire
  - name: a guard refuses, machines are not ready, a bootstrap is repeated
    interval: 1m
    input_series:
      - {series: 'ichor_refusals_total{reason="QuorumWouldBreak"}', values: '0x10 1x50'}
      - {series: 'ichor_refusals_total{reason="NoLeader"}', values: '0x60'}
      - {series: 'ichor_bootstraps_total{namespace="default",cluster="prod"}', values: '1x10 2x50'}
      - {series: 'crossplane_managed_resource_exists{gvk="ichor.maesh.dev/v1alpha1, Kind=TalosMachine"}', values: '4x60'}
      - {series: 'crossplane_managed_resource_ready{gvk="ichor.maesh.dev/v1alpha1, Kind=TalosMachine"}', values: '3x60'}
    alert_rule_test:
      - {eval_time: 10m, alertname: IchorDisruptionRefused}
      - {eval_time: 10m, alertname: IchorBootstrapRepeated}
      - {eval_time: 60m, alertname: IchorProviderAbsent}
      - eval_time: 12m
        alertname: IchorDisruptionRefused
        exp_alerts:
          - exp_labels: {severity: info, reason: QuorumWouldBreak}
            exp_annotations:
              summary: A guard refused a disruption (QuorumWouldBreak)
              description: >-
                The conditions of the TalosMachine or TalosOperation give the cause and the next step.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichordisruptionrefused
      - eval_time: 12m
        alertname: IchorBootstrapRepeated
        exp_alerts:
          - exp_labels: {severity: warning, namespace: default, cluster: prod}
            exp_annotations:
              summary: Bootstrap was sent 2 times to default/prod
              description: >-
                The provider repeated the call to the same machine because a response was lost. No action is needed if the TalosCluster is
                Ready.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorbootstraprepeated
      - eval_time: 40m
        alertname: IchorResourcesNotReady
        exp_alerts:
          - exp_labels: {severity: warning, gvk: 'ichor.maesh.dev/v1alpha1, Kind=TalosMachine'}
            exp_annotations:
              summary: Resources of ichor.maesh.dev/v1alpha1, Kind=TalosMachine are not Ready
              description: >-
                Affected resources: 1. The Ready condition of each resource gives the cause.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorresourcesnotready
  - name: snapshots
    interval: 5m
    input_series:
      - {series: 'ichor_etcd_snapshot_due_timestamp_seconds{namespace="default",cluster="prod"}', values: '3600x40'}
      - {series: 'ichor_etcd_snapshot_due_timestamp_seconds{namespace="default",cluster="other"}', values: '7200x40'}
    alert_rule_test:
      - eval_time: 2h
        alertname: IchorSnapshotMissed
        exp_alerts: []
      - eval_time: 130m
        alertname: IchorSnapshotMissed
        exp_alerts:
          - exp_labels: {severity: warning, namespace: default, cluster: prod}
            exp_annotations:
              summary: The scheduled etcd snapshot of default/prod is overdue by 1h 10m 0s
              description: >-
                The status of the latest TalosOperation of kind EtcdSnapshot gives the cause.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorsnapshotmissed
  - name: backups
    interval: 5m
    input_series:
      - {series: 'ichor_backed_up{namespace="default",cluster="prod",reason="NoSnapshotStore"}', values: '0x5 stale'}
      - {series: 'ichor_backed_up{namespace="default",cluster="prod",reason="PKINotSaved"}', values: '_x5 0x20'}
      - {series: 'ichor_backed_up{namespace="default",cluster="late",reason="SnapshotStale"}', values: '0x25'}
      - {series: 'ichor_backed_up{namespace="default",cluster="other",reason="SnapshotCurrent"}', values: '1x25'}
    alert_rule_test:
      - eval_time: 55m
        alertname: IchorNotBackedUp
        exp_alerts: []
      - eval_time: 65m
        alertname: IchorNotBackedUp
        exp_alerts:
          - exp_labels: {severity: warning, namespace: default, cluster: prod}
            exp_annotations:
              summary: The cluster default/prod may be impossible to rebuild
              description: >-
                The BackedUp condition of the TalosCluster gives the cause.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichornotbackedup
  - name: reconciles are delayed, and a tenth of the machines cannot be watched
    interval: 1m
    input_series:
      - {series: 'ichor_pass_overdue_seconds{controller="machines",pod="a"}', values: '0x10 600x80'}
      - {series: 'ichor_pass_overdue_seconds{controller="clusters",pod="a"}', values: '0x10 200x80'} # Normal after a restart.
      - {series: 'ichor_observed_machines{by="watch",pod="a"}', values: '400x90'}
      - {series: 'ichor_observed_machines{by="poll",pod="a"}', values: '10x90'}
      - {series: 'ichor_observed_machines{by="watch",pod="b"}', values: '100x10 30x80'}
      - {series: 'ichor_observed_machines{by="poll",pod="b"}', values: '0x10 70x80'}
    alert_rule_test:
      - {eval_time: 15m, alertname: IchorPassesLate}
      - eval_time: 25m
        alertname: IchorPassesLate
        exp_alerts:
          - exp_labels: {severity: warning, controller: machines}
            exp_annotations:
              summary: Reconciles of machines are delayed by 10m 0s
              description: >-
                Work in progress has priority, but other changes are detected late. Check the dashboard for CPU use and throttled requests
                (HTTP 429). If both are normal, shard the clusters across more replicas.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorpasseslate
      - {eval_time: 60m, alertname: IchorMachinesNotWatched}
      - eval_time: 80m
        alertname: IchorMachinesNotWatched
        exp_alerts:
          - exp_labels: {severity: info}
            exp_annotations:
              summary: 80 machines cannot be watched
              description: >-
                Their watches end within a minute, so the provider polls them. Polling detects changes later and uses more CPU. Check for
                a proxy or firewall that closes long-lived connections.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichormachinesnotwatched
  - name: a few machines that cannot be watched
    interval: 1m
    input_series:
      - {series: 'ichor_observed_machines{by="watch"}', values: '0x90'}
      - {series: 'ichor_observed_machines{by="poll"}', values: '3x90'}
    alert_rule_test:
      - {eval_time: 80m, alertname: IchorMachinesNotWatched}
  - name: the provider is absent
    interval: 1m
    input_series: []
    alert_rule_test:
      - eval_time: 20m
        alertname: IchorProviderAbsent
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: provider-ichor exports no metrics
              description: >-
                If the provider is down, nothing is reconciled and deletions are refused. Check the provider pods and the scrape
                configuration.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorproviderabsent
  - name: a control plane is out of service, and another cluster is blocked
    interval: 1m
    input_series:
      - {series: 'ichor_etcd_voters{namespace="default",cluster="prod",healthy="true"}', values: '2x40'}
      - {series: 'ichor_etcd_voters{namespace="default",cluster="prod",healthy="false"}', values: '0x40'}
      - {series: 'ichor_etcd_voters{namespace="default",cluster="prod",healthy="out_of_service"}', values: '1x40'}
      - {series: 'ichor_machines_out_of_service{namespace="default",cluster="prod"}', values: '1x40'}
      - {series: 'crossplane_managed_resource_exists{gvk="ichor.maesh.dev/v1alpha1, Kind=TalosMachine"}', values: '5x40'}
      - {series: 'crossplane_managed_resource_ready{gvk="ichor.maesh.dev/v1alpha1, Kind=TalosMachine"}', values: '4x40'}
      - {series: 'ichor_cluster_state{namespace="default",cluster="prod",state="Healthy"}', values: '1x40'}
      - {series: 'ichor_cluster_state{namespace="default",cluster="other",state="Blocked"}', values: '1x40'}
    alert_rule_test:
      - {eval_time: 40m, alertname: IchorEtcdNoSpareVoter}
      - {eval_time: 40m, alertname: IchorResourcesNotReady}
      - eval_time: 40m
        alertname: IchorClusterNeedsAction
        exp_alerts:
          - exp_labels: {severity: warning, namespace: default, cluster: other, state: Blocked}
            exp_annotations:
              summary: The cluster default/other is Blocked
              description: >-
                `ichorctl status` lists each problem with its next step.
              runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorclusterneedsaction
