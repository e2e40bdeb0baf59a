# Generated from alerts.yaml by "go test ./internal/metrics -rewrite".
# Add the labels that the ruleSelector of your Prometheus requires.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: provider-ichor
  namespace: crossplane-system
spec:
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
            summary: etcd of {{ $labels.namespace }}/{{ $labels.cluster }} has lost its quorum
            description: >-
              Only {{ $value }} voters are healthy. The Kubernetes API of the cluster does not serve, and the provider removes and
              reboots nothing. Bring voters back first; `kubectl describe taloscluster` names the members that do not answer.
        - alert: IchorEtcdUnreachable
          expr: max by (namespace, cluster) (ichor_etcd_unreachable) == 1
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: No etcd member of {{ $labels.namespace }}/{{ $labels.cluster }} responds
            description: >-
              All control planes are down, or the provider cannot reach them. The EtcdHealthy condition of the TalosCluster gives the cause
              for each machine.
        - alert: IchorEtcdSplit
          expr: max by (namespace, cluster) (ichor_etcd_split) == 1
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: The control planes of {{ $labels.namespace }}/{{ $labels.cluster }} serve two different etcd clusters
            description: >-
              Kubernetes API clients can read and write different data, depending on the control plane that they reach. The Ready condition
              of the TalosCluster gives the next step.
        - alert: IchorEtcdNoSpareVoter
          expr: |
            sum by (namespace, cluster) (ichor_etcd_voters{healthy="true"})
              == floor(sum by (namespace, cluster) (ichor_etcd_voters) / 2) + 1
            and sum by (namespace, cluster) (ichor_etcd_voters) > 1
          for: 15m
          labels: {severity: critical}
          annotations:
            summary: etcd of {{ $labels.namespace }}/{{ $labels.cluster }} survives no further failure
            description: >-
              {{ $value }} voters are healthy, which is just the quorum. Look at the unhealthy member before anything else is
              touched; `kubectl get talosmachines` shows it.
        - alert: IchorEtcdVoterUnhealthy
          expr: sum by (namespace, cluster) (ichor_etcd_voters{healthy="false"}) > 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: '{{ $value }} etcd voters of {{ $labels.namespace }}/{{ $labels.cluster }} are not healthy'
            description: Removals and reboots of other machines are refused (OtherMemberUnhealthy) until they are.
        - alert: IchorDisruptionStuck
          # Who has held it for ten minutes is told by name.
          expr: max by (namespace, cluster, holder) (ichor_lock_held{holder=~".+/.+"}) == 1
          for: 50m
          labels: {severity: warning}
          annotations:
            summary: '{{ $labels.holder }} has held the lock of {{ $labels.namespace }}/{{ $labels.cluster }} for an hour'
            description: >-
              Its condition Removal (or ConfigApplied) says what it waits for and what a person can do. Nothing else is removed or
              rebooted in that cluster meanwhile.
        - alert: IchorRolloutStopped
          expr: sum by (namespace, cluster) (ichor_rollout_machines{state="failed"}) > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: A change of {{ $labels.namespace }}/{{ $labels.cluster }} broke a machine and was taken back there
            description: >-
              {{ $value }} of its machines went back to their earlier configuration, and no other machine is given the new one. The condition
              RolledOut of the TalosCluster names them; correct the declaration.
        - alert: IchorRolloutStandsStill
          expr: |
            sum by (namespace, cluster) (ichor_rollout_machines{state="pending"}) > 0
            and sum by (namespace, cluster) (changes(ichor_rollout_machines{state="updated"}[2h])) == 0
            and time() - min by (namespace, cluster) (ichor_rollout_since_timestamp_seconds) > 2 * 3600
          labels: {severity: warning}
          annotations:
            summary: A change of {{ $labels.namespace }}/{{ $labels.cluster }} has reached no further machine for two hours
            description: >-
              {{ $value }} machines do not run what is declared. The condition ConfigApplied of each says what it waits for, such as a drain that
              is blocked, or a rollout that is paused.
        - alert: IchorDisruptionRefused
          expr: sum by (reason) (increase(ichor_refusals_total[15m])) > 0
          labels: {severity: info}
          annotations:
            summary: A guard refuses a removal or a reboot ({{ $labels.reason }})
            description: The condition of the machine holds the numbers and the way out.
        - alert: IchorCredentialsExpire
          expr: min by (namespace, cluster) (ichor_credentials_expiry_timestamp_seconds) - time() < 7 * 24 * 3600
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: The kubeconfig of {{ $labels.namespace }}/{{ $labels.cluster }} expires in {{ $value | humanizeDuration }}
            description: The provider renews it long before. Look at the condition Synced of the TalosCluster.
        - alert: IchorSnapshotMissed
          expr: time() - min by (namespace, cluster) (ichor_etcd_snapshot_due_timestamp_seconds) > 3600
          labels: {severity: warning}
          annotations:
            summary: No snapshot of the etcd of {{ $labels.namespace }}/{{ $labels.cluster }} was kept for {{ $value | humanizeDuration }} after one was due
            description: The TalosOperation of kind EtcdSnapshot says what keeps it from being taken.
        - alert: IchorBootstrapRepeated
          expr: sum by (namespace, cluster) (ichor_bootstraps_total) > 1
          labels: {severity: warning}
          annotations:
            summary: Bootstrap was sent {{ $value }} times to {{ $labels.namespace }}/{{ $labels.cluster }}
            description: It only ever goes to one machine, but each repetition means that an answer was lost.
        - alert: IchorResourcesNotReady
          expr: |
            sum by (gvk) (crossplane_managed_resource_exists{gvk=~"ichor.maesh.dev/.*"})
              - sum by (gvk) (crossplane_managed_resource_ready{gvk=~"ichor.maesh.dev/.*"}) > 0
          for: 30m
          labels: {severity: warning}
          annotations:
            summary: '{{ $value }} objects of {{ $labels.gvk }} are not Ready'
            description: Their condition Ready says why.
        - alert: IchorPassesLate
          expr: max by (controller) (ichor_pass_overdue_seconds) > 300
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: Passes of {{ $labels.controller }} begin {{ $value | humanizeDuration }} after they are due
            description: >-
              Whatever is under way goes first, but what has changed at the others is seen that much later. Either the provider has too little CPU,
              or the management API answers slowly or with 429 (both are on the dashboard), or there are more machines than one replica can take.
        - alert: IchorMachinesNotWatched
          expr: |
            sum(ichor_observed_machines{by="poll"}) > 10
            and sum(ichor_observed_machines{by="poll"}) > 0.1 * sum(ichor_observed_machines)
          for: 1h
          labels: {severity: info}
          annotations:
            summary: '{{ $value }} machines cannot be watched'
            description: >-
              They are polled: a change there is seen a poll later, and each costs more than one that is watched. Their watches end within a minute:
              see whether something on the way to them ends long calls, such as a proxy.
        - alert: IchorProviderAbsent
          expr: absent(crossplane_managed_resource_exists{gvk=~"ichor.maesh.dev/.*"})
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: provider-ichor reports nothing
            description: Without it no deletion of a machine is admitted, and nothing that waits goes on.
