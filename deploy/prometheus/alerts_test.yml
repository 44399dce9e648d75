# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    name: a broker that is slow, panics and stops
    input_series:
      - series: 'up{job="linnet", instance="a"}'
        values: "1x20 0x10"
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
      - {eval_time: 10m, alertname: LinnetDown, exp_alerts: []}
      - eval_time: 25m
        alertname: LinnetDown
        exp_alerts:
          - exp_labels: {severity: critical, job: linnet, instance: a}
            exp_annotations:
              summary: Linnet on a is unreachable
              description: The metrics endpoint has not responded for one minute. Check that the process is running, and check its log.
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
    name: a bridge whose messages expire
    input_series:
      - series: 'linnet_bridge_dropped_total{instance="a", bridge="house", reason="expired"}'
        values: "0x5 100x20"
    alert_rule_test:
      - {eval_time: 4m, alertname: LinnetBridgeDropsMessages, exp_alerts: []}
      - eval_time: 10m
        alertname: LinnetBridgeDropsMessages
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, bridge: house, reason: expired}
            exp_annotations:
              summary: "Bridge house of Linnet on a is dropping messages: expired"
              description: "100 messages were dropped in 10 minutes. `linnet bridges` shows the last error."

  - interval: 1m
    name: three machines, seen through two of them; one is down, and one has a full disk
    input_series:
      - series: 'linnet_cluster_machine_up{instance="a", machine="a:7401"}'
        values: "1x20"
      - series: 'linnet_cluster_machine_up{instance="a", machine="b:7401"}'
        values: "1x2 0x18"
      - series: 'linnet_cluster_machine_up{instance="c", machine="b:7401"}'
        values: "1x2 0x18"
      - series: 'linnet_cluster_machine_free_bytes{instance="a", machine="a:7401"}'
        values: "1048576x20"
      - series: 'linnet_cluster_machine_free_bytes{instance="a", machine="b:7401"}'
        values: "0x20"
    alert_rule_test:
      - eval_time: 15m
        alertname: LinnetClusterDiskFills
        exp_alerts:
          - exp_labels: {severity: critical, machine: "a:7401"}
            exp_annotations:
              summary: "The disk of node a:7401 of the Linnet cluster is nearly full"
              description: "1MiB is free. A node that runs out of space falls behind and provides no redundancy."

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
    name: problems that raise an alarm fire no second alert
    input_series:
      - {series: 'linnet_alarms{instance="a", alarm="logins_refused", critical="false"}', values: "1x30"}
      - {series: 'linnet_refused_total{instance="a", reason_code="not authorized"}', values: "0+1200x30"}
      - {series: 'linnet_alarms{instance="a", alarm="disk_space", critical="false"}', values: "1x30"}
      - {series: 'linnet_cluster_machine_up{instance="a", machine="a"}', values: "1x30"}
      - {series: 'linnet_cluster_machine_free_bytes{instance="a", machine="a"}', values: "1000x30"}
      - {series: 'linnet_cluster_machine_up{instance="a", machine="b"}', values: "0x30"}
      - {series: 'linnet_cluster_machine_vote{instance="a", machine="b"}', values: "1x30"}
      - {series: 'linnet_cluster_machine_behind_seconds{instance="a", machine="b"}', values: "60+60x30"}
      - {series: 'linnet_cluster_machine_clock_ahead_seconds{instance="a", machine="b"}', values: "90x30"}
      - {series: 'linnet_cluster_machine_disk_hangs{instance="a", machine="b"}', values: "1x30"}
      - {series: 'linnet_store_up{instance="a"}', values: "0x30"}
      - {series: 'linnet_store_full{instance="a"}', values: "1x30"}
      - {series: 'linnet_messages_lost_total{instance="a", reason="queue_full"}', values: "0+600x30"}
      - {series: 'linnet_clients_connected{instance="a"}', values: "1000x15 100x15"}
      - {series: 'linnet_bridge_connected{instance="a", bridge="b"}', values: "0x30"}
      - {series: 'linnet_bridge_oldest_seconds{instance="a", bridge="b"}', values: "0+60x30"}
      - {series: 'linnet_bridge_dropped_total{instance="a", bridge="b", reason="queue_full"}', values: "0+100x30"}
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS[30m]))
        eval_time: 30m
        exp_samples: [{labels: '{alertname="LinnetAlarm"}', value: 2}]
