# Each alert fires on what it is for, and is silent beside it.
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
              summary: 1 etcd voters of default/prod are not healthy
              description: Removals and reboots of other machines are refused (OtherMemberUnhealthy) until they are.
      - {eval_time: 30m, alertname: IchorEtcdQuorumLost}
      - eval_time: 30m
        alertname: IchorEtcdNoSpareVoter
        exp_alerts:
          - exp_labels: {severity: critical, namespace: default, cluster: prod}
            exp_annotations:
              summary: etcd of default/prod survives no further failure
              description: >-
                2 voters are healthy, which is just the quorum. Look at the unhealthy member before anything else is
                touched; `kubectl get talosmachines` shows it.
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
              summary: etcd of default/prod has lost its quorum
              description: >-
                Only 1 voters are healthy. The Kubernetes API of the cluster does not serve, and the provider removes and
                reboots nothing. Bring voters back first; `kubectl describe taloscluster` names the members that do not answer.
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
                All control planes are down, or the provider cannot reach them. The EtcdHealthy condition of the TalosCluster gives the cause
                for each machine.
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
                Kubernetes API clients can read and write different data, depending on the control plane that they reach. The Ready condition
                of the TalosCluster gives the next step.
  - name: a single control plane has no spare by choice, and four voters have one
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
      # Many machines, one after the other.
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
                Its condition Removal (or ConfigApplied) says what it waits for and what a person can do. Nothing else is removed or
                rebooted in that cluster meanwhile.
  - name: a change is taken back, another one stands still, a third one goes on, and a fourth one has just begun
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
              summary: A change of default/broken broke a machine and was taken back there
              description: >-
                1 of its machines went back to their earlier configuration, and no other machine is given the new one. The condition
                RolledOut of the TalosCluster names them; correct the declaration.
      - eval_time: 125m
        alertname: IchorRolloutStandsStill
        exp_alerts:
          - exp_labels: {severity: warning, namespace: default, cluster: stuck}
            exp_annotations:
              summary: A change of default/stuck has reached no further machine for two hours
              description: >-
                2 machines do not run what is declared. The condition ConfigApplied of each says what it waits for, such as a drain that
                is blocked, or a rollout that is paused.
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
              description: The provider renews it long before. Look at the condition Synced of the TalosCluster.
  - name: a guard begins to refuse, machines are not ready, a bootstrap is repeated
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
              summary: A guard refuses a removal or a reboot (QuorumWouldBreak)
              description: The condition of the machine holds the numbers and the way out.
      - eval_time: 12m
        alertname: IchorBootstrapRepeated
        exp_alerts:
          - exp_labels: {severity: warning, namespace: default, cluster: prod}
            exp_annotations:
              summary: Bootstrap was sent 2 times to default/prod
              description: It only ever goes to one machine, but each repetition means that an answer was lost.
      - eval_time: 40m
        alertname: IchorResourcesNotReady
        exp_alerts:
          - exp_labels: {severity: warning, gvk: 'ichor.maesh.dev/v1alpha1, Kind=TalosMachine'}
            exp_annotations:
              summary: 1 objects of ichor.maesh.dev/v1alpha1, Kind=TalosMachine are not Ready
              description: Their condition Ready says why.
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
              summary: No snapshot of the etcd of default/prod was kept for 1h 10m 0s after one was due
              description: The TalosOperation of kind EtcdSnapshot says what keeps it from being taken.
  - name: passes lag behind, and a tenth of the machines cannot be watched
    interval: 1m
    input_series:
      - {series: 'ichor_pass_overdue_seconds{controller="machines",pod="a"}', values: '0x10 600x80'}
      - {series: 'ichor_pass_overdue_seconds{controller="clusters",pod="a"}', values: '0x10 200x80'} # As after a start.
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
              summary: Passes of machines begin 10m 0s after they are due
              description: >-
                Whatever is under way goes first, but what has changed at the others is seen that much later. Either the provider has too little CPU,
                or the management API answers slowly or with 429 (both are on the dashboard), or there are more machines than one replica can take.
      - {eval_time: 60m, alertname: IchorMachinesNotWatched}
      - eval_time: 80m
        alertname: IchorMachinesNotWatched
        exp_alerts:
          - exp_labels: {severity: info}
            exp_annotations:
              summary: 80 machines cannot be watched
              description: >-
                They are polled: a change there is seen a poll later, and each costs more than one that is watched. Their watches end within a minute:
                see whether something on the way to them ends long calls, such as a proxy.
  - name: a few machines that cannot be watched
    interval: 1m
    input_series:
      - {series: 'ichor_observed_machines{by="watch"}', values: '0x90'}
      - {series: 'ichor_observed_machines{by="poll"}', values: '3x90'}
    alert_rule_test:
      - {eval_time: 80m, alertname: IchorMachinesNotWatched}
  - name: the provider is gone
    interval: 1m
    input_series: []
    alert_rule_test:
      - eval_time: 20m
        alertname: IchorProviderAbsent
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: provider-ichor reports nothing
              description: Without it no deletion of a machine is admitted, and nothing that waits goes on.
