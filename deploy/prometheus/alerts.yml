# Alerting rules for Linnet. LinnetAlarm and LinnetCriticalAlarm fire for every alarm that is not muted. The other rules
# cover what raises no alarm; their thresholds are starting points, so adjust them to your workload.
groups:
  - name: linnet
    rules:
      - alert: LinnetDown
        expr: up{job="linnet"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Linnet on {{ $labels.instance }} is unreachable"
          description: "The metrics endpoint has not responded for one minute. Check that the process is running, and check its log."

      # The alarm no_leader, which has no leader to export it. Needs a job that scrapes /metrics?scope=node.
      - alert: LinnetNoLeader
        expr: linnet_node_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster node {{ $labels.instance }} has no leader"
          description: "The node is not serving clients. Run linnet cluster status on it."

      # The broker has already waited before it raised an alarm, so these two rules have no "for".
      - alert: LinnetAlarm
        expr: sum by (instance, alarm) (linnet_alarms{critical="false"} or linnet_alarms_ended{critical="false"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "Linnet on {{ $labels.instance }} has raised the alarm {{ $labels.alarm }}"
          description: "Run `linnet alarms` to see the problem, when it started, and the remedy, or `linnet alarms --past` if it has ended."

      - alert: LinnetCriticalAlarm
        expr: sum by (instance, alarm) (linnet_alarms{critical="true"} or linnet_alarms_ended{critical="true"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "Linnet on {{ $labels.instance }} is refusing clients or messages: {{ $labels.alarm }}"
          description: "Run `linnet alarms` to see the problem, when it started, and the remedy, or `linnet alarms --past` if it has ended."

      - alert: LinnetQueuesGrow
        expr: deriv(linnet_queued_messages[30m]) > 10 and linnet_queued_messages > 100000
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Queues of Linnet on {{ $labels.instance }} are growing"
          description: "{{ $value | humanize }} messages per second are being added to the backlog. `linnet sessions --sort queued` lists the longest queues."

      # The excluded reasons raise messages_lost or dead_letters.
      - alert: LinnetBridgeDropsMessages
        expr: increase(linnet_bridge_dropped_total{reason!~"queue_full|refused"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Bridge {{ $labels.bridge }} of Linnet on {{ $labels.instance }} is dropping messages: {{ $labels.reason }}"
          description: "{{ $value | humanize }} messages were dropped in 10 minutes. `linnet bridges` shows the last error."

      # The alarm disk_space covers only the leader.
      - alert: LinnetClusterDiskFills
        expr: min by (machine) (linnet_cluster_machine_free_bytes and linnet_cluster_machine_up == 1) < 1e9 unless on () linnet_alarms{alarm="disk_space"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The disk of node {{ $labels.machine }} of the Linnet cluster is nearly full"
          description: "{{ $value | humanize1024 }}B is free. A node that runs out of space falls behind and provides no redundancy."

      - alert: LinnetClusterNodeIsBusy
        expr: max by (node, kind) (linnet_cluster_node_cpu_used_cores / linnet_cluster_node_cpu_available_cores) > 0.85
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} of the Linnet cluster is short of CPU"
          description: "It is using {{ $value | humanizePercentage }} of its cores. Add edge nodes. If it is the leader, set `cluster.shed_clients` or give it more cores."

      # The alarm logins_refused covers only clients that have logged in before.
      - alert: LinnetRefusesLogins
        expr: sum by (instance) (rate(linnet_refused_total{reason_code=~"bad user name or password|not authorized"}[5m])) > 10 unless on (instance) linnet_alarms{alarm="logins_refused"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Linnet on {{ $labels.instance }} is refusing many clients or requests"
          description: "{{ $value | humanize }} refusals per second. Many devices may have an incorrect password, or someone may be guessing passwords."

      - alert: LinnetIsSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(linnet_publish_handover_seconds_bucket[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Delivery latency is high for Linnet on {{ $labels.instance }}"
          description: "The 99th percentile is {{ $value | humanizeDuration }} for connected subscribers. Check CPU usage, linnet_hook_duration_seconds and `linnet clients --slow`."

      - alert: LinnetLosesCount
        expr: min_over_time(linnet_deliveries_unaccounted[1h]) > 1000 or max_over_time(linnet_deliveries_unaccounted[1h]) < -1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Linnet on {{ $labels.instance }} cannot account for some deliveries"
          description: "{{ $value | humanize }} deliveries are missing from the counters. This is a bug in Linnet. Please report it, and include the full metrics output."

      - alert: LinnetPanics
        expr: increase(linnet_panics_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A hook or the server on {{ $labels.instance }} panicked"
          description: "The log contains the stack trace. One connection was closed; the others are not affected."

      - alert: LinnetFewOpenFiles
        expr: process_open_fds{job="linnet"} > 0.9 * process_max_fds{job="linnet"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Linnet on {{ $labels.instance }} is running out of file descriptors"
          description: "Each connection uses a file descriptor. Raise the limit with LimitNOFILE= in systemd, or with ulimit -Hn elsewhere."
