# Prometheus rules for provider-ichor. Each alert links to its runbook in docs/troubleshooting.md.
# After an edit, run "go test ./internal/metrics -rewrite" and "make monitoring".
groups:
  - name: provider-ichor
    rules:
      - alert: IchorEtcdQuorumLost
        expr: |
          sum by (namespace, cluster) (ichor_etcd_voters{healthy="true"})
            < floor(sum by (namespace, cluster) (ichor_etcd_voters) / 2) + 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The etcd cluster of {{ $labels.namespace }}/{{ $labels.cluster }} has lost quorum
          description: >-
            Healthy voters: {{ $value }}. The Kubernetes API is down, and the provider does not remove or reboot control planes. Start
            or repair the unhealthy members, which `kubectl describe taloscluster` lists.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichoretcdquorumlost
      - alert: IchorEtcdUnreachable
        expr: max by (namespace, cluster) (ichor_etcd_unreachable) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No etcd member of {{ $labels.namespace }}/{{ $labels.cluster }} responds
          description: >-
            All control planes are down, or the provider cannot reach them. The EtcdHealthy condition of the TalosCluster gives the
            cause for each machine.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichoretcdunreachable
      - alert: IchorEtcdSplit
        expr: max by (namespace, cluster) (ichor_etcd_split) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The control planes of {{ $labels.namespace }}/{{ $labels.cluster }} serve two different etcd clusters
          description: >-
            Kubernetes API clients can read and write different data, depending on the control plane that they reach. The Ready
            condition of the TalosCluster gives the next step.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichoretcdsplit
      - alert: IchorEtcdNoSpareVoter
        expr: |
          sum by (namespace, cluster) (ichor_etcd_voters{healthy="true"})
            == floor(sum by (namespace, cluster) (ichor_etcd_voters) / 2) + 1
          and sum by (namespace, cluster) (ichor_etcd_voters) > 1
          unless (sum by (namespace, cluster) (ichor_etcd_voters{healthy="out_of_service"}) > 0
            and sum by (namespace, cluster) (ichor_etcd_voters{healthy="false"}) == 0)
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: The etcd cluster of {{ $labels.namespace }}/{{ $labels.cluster }} cannot tolerate another failure
          description: >-
            Only {{ $value }} voters are healthy, which is the minimum for quorum. Repair or replace the unhealthy member before you
            make other changes. `ichorctl status` lists the members.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichoretcdnosparevoter
      - alert: IchorEtcdVoterUnhealthy
        expr: sum by (namespace, cluster) (ichor_etcd_voters{healthy="false"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The etcd cluster of {{ $labels.namespace }}/{{ $labels.cluster }} has unhealthy voters
          description: >-
            Unhealthy voters: {{ $value }}. Disruptions of other control planes are refused (OtherMemberUnhealthy) until all voters
            are healthy.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichoretcdvoterunhealthy
      - alert: IchorClusterNeedsAction
        expr: max by (namespace, cluster, state) (ichor_cluster_state{state=~"Blocked|Degraded"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The cluster {{ $labels.namespace }}/{{ $labels.cluster }} is {{ $labels.state }}
          description: >-
            `ichorctl status` lists each problem with its next step.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorclusterneedsaction
      - alert: IchorDisruptionStuck
        # The holder label includes the resource name after the lock has been held for ten minutes.
        expr: max by (namespace, cluster, holder) (ichor_lock_held{holder=~".+/.+"}) == 1
        for: 50m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.holder }} has held the lock of {{ $labels.namespace }}/{{ $labels.cluster }} for an hour'
          description: >-
            Other disruptions of this cluster are blocked. The conditions of the lock holder give the cause and the next step.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichordisruptionstuck
      - alert: IchorRolloutStopped
        expr: sum by (namespace, cluster) (ichor_rollout_machines{state="failed"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The rollout in {{ $labels.namespace }}/{{ $labels.cluster }} stopped after a machine failed
          description: >-
            Failed machines: {{ $value }}. No other machine receives the change. The RolledOut condition of the TalosCluster names the
            failed machines. Correct the spec, or fix the cause and retry.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorrolloutstopped
      - alert: IchorRolloutStandsStill
        expr: |
          sum by (namespace, cluster) (ichor_rollout_machines{state="pending"}) > 0
          and sum by (namespace, cluster) (changes(ichor_rollout_machines{state="updated"}[2h])) == 0
          and time() - min by (namespace, cluster) (ichor_rollout_since_timestamp_seconds) > 2 * 3600
        labels: {severity: warning}
        annotations:
          summary: The rollout in {{ $labels.namespace }}/{{ $labels.cluster }} has made no progress for two hours
          description: >-
            Pending machines: {{ $value }}. The ConfigApplied condition of each TalosMachine gives the cause, such as a blocked drain
            or a paused rollout.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorrolloutstandsstill
      - alert: IchorDisruptionRefused
        expr: sum by (reason) (increase(ichor_refusals_total[15m])) > 0
        labels: {severity: info}
        annotations:
          summary: A guard refused a disruption ({{ $labels.reason }})
          description: >-
            The conditions of the TalosMachine or TalosOperation give the cause and the next step.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichordisruptionrefused
      - alert: IchorCredentialsExpire
        expr: min by (namespace, cluster) (ichor_credentials_expiry_timestamp_seconds) - time() < 7 * 24 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The kubeconfig of {{ $labels.namespace }}/{{ $labels.cluster }} expires in {{ $value | humanizeDuration }}
          description: >-
            The provider has not renewed the published credentials. Check the Synced condition of the TalosCluster.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorcredentialsexpire
      - alert: IchorSnapshotMissed
        expr: time() - min by (namespace, cluster) (ichor_etcd_snapshot_due_timestamp_seconds) > 3600
        labels: {severity: warning}
        annotations:
          summary: The scheduled etcd snapshot of {{ $labels.namespace }}/{{ $labels.cluster }} is overdue by {{ $value | humanizeDuration }}
          description: >-
            The status of the latest TalosOperation of kind EtcdSnapshot gives the cause.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorsnapshotmissed
      - alert: IchorNotBackedUp
        # IchorSnapshotMissed covers a stale snapshot.
        expr: max by (namespace, cluster) (ichor_backed_up{reason!="SnapshotStale"}) == 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The cluster {{ $labels.namespace }}/{{ $labels.cluster }} may be impossible to rebuild
          description: >-
            The BackedUp condition of the TalosCluster gives the cause.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichornotbackedup
      - alert: IchorBootstrapRepeated
        expr: sum by (namespace, cluster) (ichor_bootstraps_total) > 1
        labels: {severity: warning}
        annotations:
          summary: Bootstrap was sent {{ $value }} times to {{ $labels.namespace }}/{{ $labels.cluster }}
          description: >-
            The provider repeated the call to the same machine because a response was lost. No action is needed if the TalosCluster is
            Ready.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorbootstraprepeated
      - alert: IchorResourcesNotReady
        expr: |
          sum by (gvk) (crossplane_managed_resource_exists{gvk=~"ichor.maesh.dev/.*"})
            - sum by (gvk) (crossplane_managed_resource_ready{gvk=~"ichor.maesh.dev/.*"}) > 0
          unless on (gvk) sum by (gvk) (crossplane_managed_resource_exists{gvk=~"ichor.maesh.dev/.*TalosMachine"})
            - sum by (gvk) (crossplane_managed_resource_ready) <= scalar(sum(ichor_machines_out_of_service))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Resources of {{ $labels.gvk }} are not Ready
          description: >-
            Affected resources: {{ $value }}. The Ready condition of each resource gives the cause.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorresourcesnotready
      - alert: IchorPassesLate
        expr: max by (controller) (ichor_pass_overdue_seconds) > 300
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Reconciles of {{ $labels.controller }} are delayed by {{ $value | humanizeDuration }}
          description: >-
            Work in progress has priority, but other changes are detected late. Check the dashboard for CPU use and throttled requests
            (HTTP 429). If both are normal, shard the clusters across more replicas.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorpasseslate
      - alert: IchorMachinesNotWatched
        expr: |
          sum(ichor_observed_machines{by="poll"}) > 10
          and sum(ichor_observed_machines{by="poll"}) > 0.1 * sum(ichor_observed_machines)
        for: 1h
        labels: {severity: info}
        annotations:
          summary: '{{ $value }} machines cannot be watched'
          description: >-
            Their watches end within a minute, so the provider polls them. Polling detects changes later and uses more CPU. Check for
            a proxy or firewall that closes long-lived connections.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichormachinesnotwatched
      - alert: IchorProviderAbsent
        expr: absent(crossplane_managed_resource_exists{gvk=~"ichor.maesh.dev/.*"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: provider-ichor exports no metrics
          description: >-
            If the provider is down, nothing is reconciled and deletions are refused. Check the provider pods and the scrape
            configuration.
          runbook_url: https://github.com/maesh/provider-ichor/blob/main/docs/troubleshooting.md#ichorproviderabsent
