# Alert rules for Prometheus. docs/manual/monitoring.md lists their prerequisites and the remedy for each.
groups:
  - name: quorate
    rules:
      # node_exporter serves a stale file for ever. The next three rules ignore such a host, because it would mask what
      # the others report.
      - alert: QuorateNoQuorum
        expr: 'max by (cluster) (quorate_is_quorate unless on (instance) (time() - node_textfile_mtime_seconds{file=~"(.*/)?quorate[.]prom"} > 300)) == 0'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }} has no quorum: the cluster address, the service and all VMs are down."
          remedy: "Bring hosts back: `quorate status` says who is away and how many votes are needed. If half or more are gone for good: `quorate recover`."
      - alert: QuorateNoMaster
        expr: 'sum by (cluster) (quorate_is_master unless on (instance) (time() - node_textfile_mtime_seconds{file=~"(.*/)?quorate[.]prom"} > 300)) == 0'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }} has no master."
          remedy: "`quorate why` says what it waits for."
      - alert: QuorateTwoMasters
        expr: 'sum by (cluster) (quorate_is_master unless on (instance) (time() - node_textfile_mtime_seconds{file=~"(.*/)?quorate[.]prom"} > 300)) > 1'
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Two nodes of {{ $labels.cluster }} call themselves master."
          remedy: "Only one can hold the address. Keep `quorate log` of both, and report it: it must not happen."
      - alert: QuorateAddressDown
        expr: "quorate_is_master == 1 and on (cluster, node) quorate_gate_open == 0"
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Node {{ $labels.node }} leads {{ $labels.cluster }} and does not answer at the cluster address."
          remedy: "`quorate status` on that host names the reason; `quorate master move NODE` gives the role to another."
      - alert: QuorateServiceDown
        expr: "quorate_is_master == 1 and on (cluster, node) quorate_service_ready == 0"
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The managed service of {{ $labels.cluster }} does not answer on node {{ $labels.node }}."
          remedy: "`quorate log managed-service` has its own words."
      - alert: QuorateMachinesWait
        expr: "max by (cluster) (quorate_machines_waiting) > 0"
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} VMs of {{ $labels.cluster }} should run and do not."
          remedy: "`quorate vm list` says of each what it waits for, or that it is crashed or paused."
      - alert: QuorateHostMissing
        expr: 'max by (cluster, peer) (quorate_membership_peer_state{state="joined"}) == 0'
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Nobody in {{ $labels.cluster }} hears node {{ $labels.peer }}."
          remedy: "Is it on? `quorate why node:{{ $labels.peer }}` says what was seen last. Until it is back, fewer hosts may fail."
      - alert: QuorateServiceSilent
        expr: "quorate_up == 0"
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.service }} on node {{ $labels.node }} does not answer."
          remedy: "`quorate log {{ $labels.service }}` on that host; its supervisor starts it again."
      - alert: QuorateMetricsStale
        expr: 'time() - node_textfile_mtime_seconds{file=~"(.*/)?quorate[.]prom"} > 300'
        labels:
          severity: warning
        annotations:
          summary: "Quorate's metrics on {{ $labels.instance }} are more than five minutes old."
          remedy: "Run `quorate metrics` on that host, and check its cron job and its clock."
      - alert: QuorateCannotTakeOver
        expr: "quorate_able == 0"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} of {{ $labels.cluster }} could not take over."
          remedy: "`quorate status` on that host says what it lacks."
      - alert: QuorateNetworkCut
        expr: "quorate_membership_network_reached == 0"
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} and node {{ $labels.peer }} do not reach each other on {{ $labels.device }}."
          remedy: "Look at cable, switch port and VLAN of {{ $labels.device }}; `quorate links` shows the direction."
      - alert: QuorateStorageUnreachable
        expr: "count by (cluster, storage) (quorate_storage_reached == 0)"
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Storage {{ $labels.storage }} does not answer {{ $value }} of the hosts of {{ $labels.cluster }}."
          remedy: "`quorate storage list` names the hosts and the VMs. No VM that needs it is started on those hosts."
      # A resync that advances needs no action, and the first one of a large disk takes hours.
      - alert: QuorateReplicationDegraded
        expr: "max by (cluster, vm) (quorate_replication_current_copies) < 2 unless on (cluster, vm) delta(quorate_replication_resync_ratio[10m]) > 0"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.vm }} in {{ $labels.cluster }} has {{ $value }} of 2 current copies of its disks."
          remedy: "`quorate status` gives the state of its copies, and what to do."
      - alert: QuorateLinkLossy
        expr: "quorate_membership_link_loss_percent > 10"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} loses {{ $value | humanize }} % of what node {{ $labels.peer }} sends."
          remedy: "A bad cable, a full link: `quorate links`."
      - alert: QuorateHostBusy
        expr: "avg_over_time(quorate_membership_patience[10m]) > 1.5"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} is too busy for its token."
          remedy: "Free a core, or raise `token`: `quorate check` says to what."
      - alert: QuorateDiskSlow
        expr: "histogram_quantile(0.99, sum by (cluster, node, le) (rate(quorate_persist_seconds_bucket[10m]))) > 0.1"
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of node {{ $labels.node }} takes {{ $value | humanizeDuration }} for a vote."
          remedy: "See who writes there; a slow disk makes elections slow."
      - alert: QuorateDiskRefuses
        expr: "quorate_journal_waiting > 0"
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The disk of node {{ $labels.node }} does not take the journal."
          remedy: "`df /var/lib/quorate`; is it read-only? `quorate status` on that host."
      - alert: QuorateConfigurationsDiffer
        expr: 'count by (cluster) (count by (cluster, version) (count_values by (cluster) ("version", quorate_config_version))) > 1'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The hosts of {{ $labels.cluster }} have different versions of the configuration."
          remedy: "`quorate config log` on each; a host that was away fetches it when it is heard."
      - alert: QuorateMachinesUnprotected
        expr: "quorate_machines_unprotected > 0"
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} VMs on node {{ $labels.node }} have no failover."
          remedy: "Somebody ran `quorate vm unprotect`. When that work is done: `quorate vm protect --all`."
      - alert: QuorateFileEdited
        expr: "quorate_config_file_differs == 1"
        for: 1h
        labels:
          severity: info
        annotations:
          summary: "Somebody edited the file on node {{ $labels.node }} and did not apply it."
          remedy: "`quorate status` on that host shows both ways out."
