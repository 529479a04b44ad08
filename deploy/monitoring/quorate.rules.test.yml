# promtool test rules quorate.rules.test.yml
rule_files:
  - quorate.rules.yml
evaluation_interval: 30s
tests:
  - name: three healthy hosts alarm nobody
    interval: 30s
    input_series:
      - series: 'quorate_is_quorate{cluster="prod",node="2"}'
        values: "1x20"
      - series: 'quorate_is_quorate{cluster="prod",node="4"}'
        values: "1x20"
      - series: 'quorate_is_master{cluster="prod",node="2"}'
        values: "1x20"
      - series: 'quorate_is_master{cluster="prod",node="4"}'
        values: "0x20"
      - series: 'quorate_gate_open{cluster="prod",node="2"}'
        values: "1x20"
      - series: 'quorate_gate_open{cluster="prod",node="4"}'
        values: "0x20"
      - series: 'quorate_config_version{cluster="prod",node="2"}'
        values: "7x20"
      - series: 'quorate_config_version{cluster="prod",node="4"}'
        values: "7x20"
      - series: 'quorate_membership_peer_state{cluster="prod",node="2",peer="4",state="joined"}'
        values: "1x20"
    alert_rule_test:
      - { eval_time: 9m, alertname: QuorateNoQuorum }
      - { eval_time: 9m, alertname: QuorateNoMaster }
      - { eval_time: 9m, alertname: QuorateAddressDown }
      - { eval_time: 9m, alertname: QuorateHostMissing }
      - { eval_time: 9m, alertname: QuorateConfigurationsDiffer }
  - name: a cluster without quorum does, and not for its healthy neighbour
    interval: 30s
    input_series:
      - series: 'quorate_is_quorate{cluster="prod",node="2"}'
        values: "1 1 0x20"
      - series: 'quorate_is_quorate{cluster="test",node="2"}'
        values: "1x20"
    alert_rule_test:
      - { eval_time: 1m, alertname: QuorateNoQuorum }
      - eval_time: 3m
        alertname: QuorateNoQuorum
        exp_alerts:
          - exp_labels: { cluster: prod, severity: critical }
            exp_annotations:
              summary: "prod has no quorum: the cluster address, the service and all VMs are down."
              remedy: "Bring hosts back: `quorate status` says who is away and how many votes are needed. If half or more are gone for good: `quorate recover`."
  - name: a master behind a shut gate, a host that is gone, and a version that one host lacks
    interval: 30s
    input_series:
      - series: 'quorate_is_master{cluster="prod",node="2",service="quorum-evaluator"}'
        values: "1x30"
      - series: 'quorate_gate_open{cluster="prod",node="2",service="failover-actuator"}'
        values: "0x30"
      - series: 'quorate_membership_peer_state{cluster="prod",node="2",peer="8",state="joined"}'
        values: "0x30"
      - series: 'quorate_config_version{cluster="prod",node="2"}'
        values: "7x30"
      - series: 'quorate_config_version{cluster="prod",node="4"}'
        values: "8x30"
    alert_rule_test:
      - eval_time: 3m
        alertname: QuorateAddressDown
        exp_alerts:
          - exp_labels: { cluster: prod, node: "2", service: quorum-evaluator, severity: critical }
            exp_annotations:
              summary: "Node 2 leads prod and does not answer at the cluster address."
              remedy: "`quorate status` on that host names the reason; `quorate master move NODE` gives the role to another."
      - eval_time: 3m
        alertname: QuorateHostMissing
        exp_alerts:
          - exp_labels: { cluster: prod, peer: "8", severity: warning }
            exp_annotations:
              summary: "Nobody in prod hears node 8."
              remedy: "Is it on? `quorate why node:8` says what was seen last. Until it is back, fewer hosts may fail."
      - eval_time: 8m
        alertname: QuorateConfigurationsDiffer
        exp_alerts:
          - exp_labels: { cluster: prod, severity: warning }
            exp_annotations:
              summary: "The hosts of prod have different versions of the configuration."
              remedy: "`quorate config log` on each; a host that was away fetches it when it is heard."
  - name: machines that wait, of which only the master knows
    interval: 30s
    input_series:
      - series: 'quorate_machines_waiting{cluster="prod",node="2"}'
        values: "0 0 3x20"
      - series: 'quorate_machines_waiting{cluster="prod",node="4"}'
        values: "0x20"
    alert_rule_test:
      - { eval_time: 2m, alertname: QuorateMachinesWait }
      - eval_time: 4m
        alertname: QuorateMachinesWait
        exp_alerts:
          - exp_labels: { cluster: prod, severity: critical }
            exp_annotations:
              summary: "3 VMs of prod should run and do not."
              remedy: "`quorate vm list` says of each what it waits for, or that it is crashed or paused."
  - name: a VM that was left unprotected after some work
    interval: 1m
    input_series:
      - series: 'quorate_machines_unprotected{cluster="prod",node="2"}'
        values: "0 2x90"
      - series: 'quorate_machines_unprotected{cluster="prod",node="4"}'
        values: "0 1x30 0x59"
    alert_rule_test:
      - { eval_time: 50m, alertname: QuorateMachinesUnprotected }
      - eval_time: 70m
        alertname: QuorateMachinesUnprotected
        exp_alerts:
          - exp_labels: { cluster: prod, node: "2", severity: warning }
            exp_annotations:
              summary: "2 VMs on node 2 have no failover."
              remedy: "Somebody ran `quorate vm unprotect`. When that work is done: `quorate vm protect --all`."
  - name: a host with an old file is reported, and does not hide that the others have no quorum
    interval: 1m
    input_series:
      - series: 'quorate_is_quorate{cluster="prod",node="2",instance="a"}'
        values: "1x10"
      - series: 'quorate_is_quorate{cluster="prod",node="4",instance="b"}'
        values: "0x10"
      - series: 'node_textfile_mtime_seconds{file="/var/lib/prometheus/node-exporter/quorate.prom",instance="a"}'
        values: "0x10"
      - series: 'node_textfile_mtime_seconds{file="/var/lib/prometheus/node-exporter/quorate.prom",instance="b"}'
        values: "0+60x10"
      - series: 'node_textfile_mtime_seconds{file="/var/lib/prometheus/node-exporter/apt.prom",instance="b"}'
        values: "0x10"
    alert_rule_test:
      - { eval_time: 4m, alertname: QuorateMetricsStale }
      - eval_time: 8m
        alertname: QuorateMetricsStale
        exp_alerts:
          - exp_labels:
              { file: /var/lib/prometheus/node-exporter/quorate.prom, instance: a, severity: warning }
            exp_annotations:
              summary: "Quorate's metrics on a are more than five minutes old."
              remedy: "Run `quorate metrics` on that host, and check its cron job and its clock."
      - eval_time: 8m
        alertname: QuorateNoQuorum
        exp_alerts:
          - exp_labels: { cluster: prod, severity: critical }
            exp_annotations:
              summary: "prod has no quorum: the cluster address, the service and all VMs are down."
              remedy: "Bring hosts back: `quorate status` says who is away and how many votes are needed. If half or more are gone for good: `quorate recover`."
  - name: a storage that two hosts lose is one alert, and a short loss is none
    interval: 1m
    input_series:
      - series: 'quorate_storage_reached{cluster="prod",node="2",storage="10.0.9.1:3260"}'
        values: "1 0 1x8"
      - series: 'quorate_storage_reached{cluster="prod",node="4",storage="10.0.9.1:3260"}'
        values: "1x4 0x5"
      - series: 'quorate_storage_reached{cluster="prod",node="8",storage="10.0.9.1:3260"}'
        values: "1x4 0x5"
    alert_rule_test:
      - { eval_time: 4m, alertname: QuorateStorageUnreachable }
      - eval_time: 9m
        alertname: QuorateStorageUnreachable
        exp_alerts:
          - exp_labels: { cluster: prod, storage: "10.0.9.1:3260", severity: warning }
            exp_annotations:
              summary: "Storage 10.0.9.1:3260 does not answer 2 of the hosts of prod."
              remedy: "`quorate storage list` names the hosts and the VMs. No VM that needs it is started on those hosts."
  - name: a VM with one current copy is one alert, unless its resync advances
    interval: 1m
    input_series:
      - series: 'quorate_replication_current_copies{cluster="prod",node="2",vm="stuck"}'
        values: "1x20"
      - series: 'quorate_replication_current_copies{cluster="prod",node="4",vm="stuck"}'
        values: "1x20"
      - series: 'quorate_replication_resync_ratio{cluster="prod",node="4",vm="stuck"}'
        values: "0.4x20"
      - series: 'quorate_replication_current_copies{cluster="prod",node="2",vm="copying"}'
        values: "1x20"
      - series: 'quorate_replication_resync_ratio{cluster="prod",node="4",vm="copying"}'
        values: "0+0.01x20"
      - series: 'quorate_replication_current_copies{cluster="prod",node="2",vm="healthy"}'
        values: "2x20"
    alert_rule_test:
      - { eval_time: 9m, alertname: QuorateReplicationDegraded }
      - eval_time: 15m
        alertname: QuorateReplicationDegraded
        exp_alerts:
          - exp_labels: { cluster: prod, vm: stuck, severity: warning }
            exp_annotations:
              summary: "stuck in prod has 1 of 2 current copies of its disks."
              remedy: "`quorate status` gives the state of its copies, and what to do."
