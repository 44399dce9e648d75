# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    name: a broker that loses messages and clients
    input_series:
      - series: 'up{job="linnet", instance="a"}'
        values: "1x20 0x10"
      - series: 'linnet_messages_lost_total{instance="a", reason="queue_full"}'
        values: "0+600x30"
      - series: 'linnet_messages_lost_total{instance="a", reason="expired"}'
        values: "0+600x30"
      - series: 'linnet_clients_connected{instance="a"}'
        values: "1000x15 100x15"
      - series: 'linnet_refused_total{instance="a", reason_code="bad user name or password"}'
        values: "0+1200x30"
      - series: 'linnet_publish_handover_seconds_bucket{instance="a", le="1"}'
        values: "0+60x30"
      - series: 'linnet_publish_handover_seconds_bucket{instance="a", le="2"}'
        values: "0+120x30"
      - series: 'linnet_publish_handover_seconds_bucket{instance="a", le="+Inf"}'
        values: "0+120x30"
      - series: 'linnet_deliveries_unaccounted{instance="a"}'
        values: "0 7000 0 3000x120"
      - series: 'linnet_store_up{instance="a"}'
        values: "1x10 0x5 1x15"
      - series: 'linnet_store_full{instance="a"}'
        values: "0x30"
      - series: 'linnet_panics_total{instance="a"}'
        values: "0x5 1x25"
      - series: 'process_open_fds{job="linnet", instance="a"}'
        values: "1000x30"
      - series: 'process_max_fds{job="linnet", instance="a"}'
        values: "1024x30"
    alert_rule_test:
      - {eval_time: 8m, alertname: LinnetIsSlow, exp_alerts: []}
      - eval_time: 20m
        alertname: LinnetIsSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: Delivery latency is high for Linnet on a
              description: "The 99th percentile is 1.98s for connected subscribers. Check CPU usage, linnet_hook_duration_seconds and `linnet clients --slow`."
      - {eval_time: 30m, alertname: LinnetLosesCount, exp_alerts: []}
      - eval_time: 80m
        alertname: LinnetLosesCount
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: Linnet on a cannot account for some deliveries
              description: "3k deliveries are missing from the counters. This is a bug in Linnet. Please report it, and include the full metrics output."
      - {eval_time: 10m, alertname: LinnetStoreTakesNothing, exp_alerts: []}
      - eval_time: 14m
        alertname: LinnetStoreTakesNothing
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: The store of Linnet on a is not accepting writes
              description: "The store has failed, is stalled or is full. Messages that must be persisted are refused or delayed. The log and `/readyz` report the cause. Free up disk space, or check the system log."
      - {eval_time: 10m, alertname: LinnetDown, exp_alerts: []}
      - eval_time: 25m
        alertname: LinnetDown
        exp_alerts:
          - exp_labels: {severity: critical, job: linnet, instance: a}
            exp_annotations:
              summary: Linnet on a is unreachable
              description: The metrics endpoint has not responded for one minute. Check that the process is running, and check its log.
      - eval_time: 20m
        alertname: LinnetDropsMessages
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, reason: queue_full}
            exp_annotations:
              summary: "Linnet on a is dropping messages: queue_full"
              description: "6k messages were dropped in 10 minutes. `linnet drops` lists the affected clients."
      - {eval_time: 10m, alertname: LinnetConnectionsFall, exp_alerts: []}
      - eval_time: 20m
        alertname: LinnetConnectionsFall
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: Half of the clients of Linnet on a have disconnected
              description: 100 clients are connected, less than half of the peak in the last 15 minutes. Check linnet_connections_closed_total by reason.
      - eval_time: 20m
        alertname: LinnetRefusesLogins
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: Linnet on a is refusing many clients or requests
              description: 20 refusals per second. Many devices may have an incorrect password, or someone may be guessing passwords.
      - eval_time: 10m
        alertname: LinnetPanics
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: A hook or the server on a panicked
              description: The log contains the stack trace. One connection was closed; the others are not affected.
      - eval_time: 10m
        alertname: LinnetFewOpenFiles
        exp_alerts:
          - exp_labels: {severity: critical, job: linnet, instance: a}
            exp_annotations:
              summary: Linnet on a is running out of file descriptors
              description: "Each connection uses a file descriptor. Raise the limit with LimitNOFILE= in systemd, or with ulimit -Hn elsewhere."

  - interval: 1m
    name: a bridge whose target is away, and one that drops messages
    input_series:
      - series: 'linnet_bridge_connected{instance="a", bridge="factory", target="kafka"}'
        values: "1x5 0x20"
      - series: 'linnet_bridge_oldest_seconds{instance="a", bridge="house"}'
        values: "1x25"
      - series: 'linnet_bridge_dropped_total{instance="a", bridge="house", reason="queue_full"}'
        values: "0x5 100x20"
    alert_rule_test:
      - {eval_time: 8m, alertname: LinnetBridgeIsBehind, exp_alerts: []}
      - eval_time: 15m
        alertname: LinnetBridgeIsBehind
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, bridge: factory, target: kafka}
            exp_annotations:
              summary: Bridge factory of Linnet on a is not forwarding messages
              description: "The target is unreachable or too slow, and messages are queued. `linnet bridges` shows the cause and the backlog."
      - {eval_time: 4m, alertname: LinnetBridgeDropsMessages, exp_alerts: []}
      - eval_time: 10m
        alertname: LinnetBridgeDropsMessages
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, bridge: house, reason: queue_full}
            exp_annotations:
              summary: "Bridge house of Linnet on a is dropping messages: queue_full"
              description: "100 messages were dropped in 10 minutes. `linnet bridges` shows the last error."

  - interval: 1m
    name: three machines, seen through two of them; one ends, one has a wrong clock and a full disk
    input_series:
      - series: 'linnet_cluster_machine_up{instance="a", machine="a:7401"}'
        values: "1x20"
      - series: 'linnet_cluster_machine_up{instance="a", machine="b:7401"}'
        values: "1x2 0x18"
      - series: 'linnet_cluster_machine_up{instance="c", machine="b:7401"}'
        values: "1x2 0x18"
      - series: 'linnet_cluster_machine_vote{instance="a", machine="a:7401"}'
        values: "1x20"
      - series: 'linnet_cluster_machine_vote{instance="a", machine="b:7401"}'
        values: "1x20"
      - series: 'linnet_cluster_machine_vote{instance="c", machine="b:7401"}'
        values: "1x20"
      - series: 'linnet_cluster_machine_behind_seconds{instance="a", machine="a:7401"}'
        values: "0x20"
      - series: 'linnet_cluster_machine_behind_seconds{instance="a", machine="b:7401"}'
        values: "0x5 60+60x14"
      - series: 'linnet_cluster_machine_clock_ahead_seconds{instance="a", machine="a:7401"}'
        values: "0x20"
      - series: 'linnet_cluster_machine_clock_ahead_seconds{instance="a", machine="b:7401"}'
        values: "-90x20"
      - series: 'linnet_cluster_machine_free_bytes{instance="a", machine="a:7401"}'
        values: "1048576x20"
      - series: 'linnet_cluster_machine_free_bytes{instance="a", machine="b:7401"}'
        values: "0x20"
      - series: 'linnet_cluster_machine_disk_hangs{instance="a", machine="a:7401"}'
        values: "0x20"
      - series: 'linnet_cluster_machine_disk_hangs{instance="c", machine="c:7401"}'
        values: "0x5 1x15"
    alert_rule_test:
      - {eval_time: 6m, alertname: LinnetClusterLacksMachine, exp_alerts: []}
      - eval_time: 15m
        alertname: LinnetClusterLacksMachine
        exp_alerts:
          - exp_labels: {severity: critical, machine: "b:7401"}
            exp_annotations:
              summary: "The Linnet cluster is missing node b:7401"
              description: "The node is unreachable or still catching up. A three-node cluster loses quorum if one more node fails. Run `linnet cluster status` for the remedy."
      - {eval_time: 5m, alertname: LinnetClusterStaysBehind, exp_alerts: []}
      - eval_time: 15m
        alertname: LinnetClusterStaysBehind
        exp_alerts:
          - exp_labels: {severity: critical, machine: "b:7401"}
            exp_annotations:
              summary: "Node b:7401 of the Linnet cluster is lagging"
              description: "The node is reachable but is not catching up with the others, so it provides no redundancy. Run `linnet cluster status` for the remedy."
      - eval_time: 15m
        alertname: LinnetClusterClocksDiffer
        exp_alerts:
          - exp_labels: {severity: warning, machine: "b:7401"}
            exp_annotations:
              summary: "The clock of node b:7401 differs from the leader's clock"
              description: "The offset is 1m 30s. Certificates and tokens are validated against the leader's clock. Synchronize both nodes with NTP."
      - eval_time: 15m
        alertname: LinnetClusterDiskFills
        exp_alerts:
          - exp_labels: {severity: critical, machine: "a:7401"}
            exp_annotations:
              summary: "The disk of node a:7401 of the Linnet cluster is nearly full"
              description: "1MiB is free. A node that runs out of space falls behind and provides no redundancy."
      - {eval_time: 5m, alertname: LinnetClusterDiskHangs, exp_alerts: []}
      - eval_time: 15m
        alertname: LinnetClusterDiskHangs
        exp_alerts:
          - exp_labels: {severity: critical, machine: "c:7401"}
            exp_annotations:
              summary: "The disk of node c:7401 of the Linnet cluster is stalled"
              description: "Writes are not completing, so the node provides no redundancy. Check its system log, and repair or replace the disk."

  - interval: 1m
    name: queues that grow for an hour
    input_series:
      - series: 'linnet_queued_messages{instance="a"}'
        values: "200000+6000x90"
    alert_rule_test:
      - {eval_time: 20m, alertname: LinnetQueuesGrow, exp_alerts: []}
      - eval_time: 80m
        alertname: LinnetQueuesGrow
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: Queues of Linnet on a are growing
              description: "100 messages per second are being added to the backlog. `linnet sessions --sort queued` lists the longest queues."
  - interval: 1m
    name: a burst of refused messages, and alarms
    input_series:
      - series: 'linnet_messages_lost_total{instance="a", reason="not_authorized"}'
        values: "0x14 22000x20"
      - series: 'linnet_alarms{instance="a", alarm="memory_budget", critical="true"}'
        values: "1x5"
      - series: 'linnet_alarms{instance="a", alarm="store_full", critical="true"}'
        values: "1x5"
    alert_rule_test:
      - eval_time: 16m
        alertname: LinnetDropsMessages
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, reason: not_authorized}
            exp_annotations:
              summary: "Linnet on a is dropping messages: not_authorized"
              description: "22k messages were dropped in 10 minutes. `linnet drops` lists the affected clients."
      - {eval_time: 30m, alertname: LinnetDropsMessages, exp_alerts: []}
      - {eval_time: 5m, alertname: LinnetAlarm, exp_alerts: []}
      - eval_time: 2m
        alertname: LinnetCriticalAlarm
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, alarm: memory_budget}
            exp_annotations:
              summary: "Linnet on a is refusing clients or messages: memory_budget"
              description: "Run `linnet alarms` to see the problem, when it started, and the remedy."

  - interval: 1m
    name: member b restarts, member c stays away until its queue overflows
    input_series:
      - series: 'linnet_member_up{instance="a", member="b"}'
        values: "1x3 0 1x30"
      - series: 'linnet_member_up{instance="a", member="c"}'
        values: "0x19 1x15"
      - series: 'linnet_member_dropped_messages_total{instance="a", member="c"}'
        values: "0x14 500x20"
      - series: 'linnet_alarms{instance="a", alarm="member_away", critical="false"}'
        values: "1x19"
      - series: 'linnet_alarms{instance="a", alarm="member_drops", critical="true"}'
        values: "0x14 1x5"
    alert_rule_test:
      - eval_time: 4m
        alertname: LinnetMemberIsAway
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, member: c}
            exp_annotations:
              summary: Linnet on a cannot reach member c
              description: "Messages for the unreachable member are queued until `members.queue` is full, and its sessions are unavailable from this instance. Run `linnet members status` for the remedy."
      - {eval_time: 21m, alertname: LinnetMemberIsAway, exp_alerts: []}
      - {eval_time: 14m, alertname: LinnetMemberLosesMessages, exp_alerts: []}
      - eval_time: 16m
        alertname: LinnetMemberLosesMessages
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, member: c}
            exp_annotations:
              summary: Linnet on a is dropping messages for member c
              description: "500 messages were dropped in 10 minutes because the member was unreachable or too slow. Restore the member, or increase `members.queue` and the available disk space."
      - {eval_time: 30m, alertname: LinnetMemberLosesMessages, exp_alerts: []}
      - {eval_time: 18m, alertname: LinnetAlarm, exp_alerts: []}
      - {eval_time: 18m, alertname: LinnetCriticalAlarm, exp_alerts: []}

  - interval: 1m
    name: a busy edge node raises one alert, however many nodes are scraped
    input_series:
      - series: 'linnet_cluster_node_cpu_used_cores{instance="a", node="e:1883", kind="edge"}'
        values: "1.8x20"
      - series: 'linnet_cluster_node_cpu_available_cores{instance="a", node="e:1883", kind="edge"}'
        values: "2x20"
      - series: 'linnet_cluster_node_cpu_used_cores{instance="b", node="e:1883", kind="edge"}'
        values: "1.8x20"
      - series: 'linnet_cluster_node_cpu_available_cores{instance="b", node="e:1883", kind="edge"}'
        values: "2x20"
      - series: 'linnet_cluster_node_cpu_used_cores{instance="a", node="f:1883", kind="edge"}'
        values: "1x20"
      - series: 'linnet_cluster_node_cpu_available_cores{instance="a", node="f:1883", kind="edge"}'
        values: "2x20"
    alert_rule_test:
      - {eval_time: 5m, alertname: LinnetClusterNodeIsBusy, exp_alerts: []}
      - eval_time: 15m
        alertname: LinnetClusterNodeIsBusy
        exp_alerts:
          - exp_labels: {severity: warning, node: "e:1883", kind: edge}
            exp_annotations:
              summary: "Node e:1883 of the Linnet cluster is short of CPU"
              description: "It is using 90% of its cores. Add edge nodes. If it is the leader, set `cluster.shed_clients` or give it more cores."

  - interval: 1m
    name: withheld deliveries raise no alert, and an invalid file does
    input_series:
      - series: 'linnet_messages_dropped_total{instance="a", reason="not_authorized"}'
        values: "0+1000x20"
      - series: 'linnet_messages_lost_total{instance="a", reason="not_authorized"}'
        values: "0x20"
      - series: 'linnet_alarms{instance="a", alarm="file_invalid", critical="false"}'
        values: "1x20"
    alert_rule_test:
      - {eval_time: 15m, alertname: LinnetDropsMessages, exp_alerts: []}
      - eval_time: 15m
        alertname: LinnetAlarm
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, alarm: file_invalid}
            exp_annotations:
              summary: Linnet on a has raised the alarm file_invalid
              description: "Run `linnet alarms` to see the problem, when it started, and the remedy."
