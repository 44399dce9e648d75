# Alerting rules for Linnet. The thresholds are starting points; adjust them to
# your workload. Each description suggests what to check first.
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

      # Needs a job that scrapes /metrics?scope=node.
      - alert: LinnetNoLeader
        expr: linnet_node_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster node {{ $labels.instance }} has no leader"
          description: "The node is not serving clients. Run linnet cluster status on it."

      - alert: LinnetStoreTakesNothing
        expr: linnet_store_up == 0 or linnet_store_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The store of Linnet on {{ $labels.instance }} is not accepting writes"
          description: "The store has failed, is stalled or is full. Messages that must be persisted are refused or delayed. The log and `/readyz` report the cause. Free up disk space, or check the system log."

      # Every noncritical alarm of `linnet alarms`, such as slow_subscriber, file_invalid, crash and disk_filling.
      # LinnetMemberIsAway covers unreachable members.
      - alert: LinnetAlarm
        expr: sum by (instance, alarm) (linnet_alarms{critical="false", alarm!="member_away"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Linnet on {{ $labels.instance }} has raised the alarm {{ $labels.alarm }}"
          description: "Run `linnet alarms` to see the problem, when it started, and the remedy."

      # LinnetStoreTakesNothing covers the store, and LinnetMemberLosesMessages covers messages dropped for members.
      - alert: LinnetCriticalAlarm
        expr: sum by (instance, alarm) (linnet_alarms{critical="true", alarm!~"store_.*|member_drops"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Linnet on {{ $labels.instance }} is refusing clients or messages: {{ $labels.alarm }}"
          description: "Run `linnet alarms` to see the problem, when it started, and the remedy."

      # Excludes intended drops: expired messages, QoS 0 messages for offline clients, and deliveries that the ACL withholds.
      - alert: LinnetDropsMessages
        expr: sum by (instance, reason) (increase(linnet_messages_lost_total{reason!="expired"}[10m])) > 500
        labels: {severity: warning}
        annotations:
          summary: "Linnet on {{ $labels.instance }} is dropping messages: {{ $labels.reason }}"
          description: "{{ $value | humanize }} messages were dropped in 10 minutes. `linnet drops` lists the affected clients."

      - alert: LinnetQueuesGrow
        expr: deriv(linnet_queued_messages[30m]) > 10 and linnet_queued_messages > 100000
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Queues of Linnet on {{ $labels.instance }} are growing"
          description: "{{ $value | humanize }} messages per second are being added to the backlog. `linnet sessions --sort queued` lists the longest queues."

      - alert: LinnetBridgeIsBehind
        expr: linnet_bridge_oldest_seconds > 300 or linnet_bridge_connected == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Bridge {{ $labels.bridge }} of Linnet on {{ $labels.instance }} is not forwarding messages"
          description: "The target is unreachable or too slow, and messages are queued. `linnet bridges` shows the cause and the backlog."

      - alert: LinnetBridgeDropsMessages
        expr: increase(linnet_bridge_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Bridge {{ $labels.bridge }} of Linnet on {{ $labels.instance }} is dropping messages: {{ $labels.reason }}"
          description: "{{ $value | humanize }} messages were dropped in 10 minutes. `linnet bridges` shows the last error."

      - alert: LinnetClusterLacksMachine
        expr: min by (machine) (linnet_cluster_machine_up * linnet_cluster_machine_vote) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The Linnet cluster is missing node {{ $labels.machine }}"
          description: "The node is unreachable or still catching up. A three-node cluster loses quorum if one more node fails. Run `linnet cluster status` for the remedy."

      - alert: LinnetClusterStaysBehind
        expr: max by (machine) (linnet_cluster_machine_behind_seconds) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.machine }} of the Linnet cluster is lagging"
          description: "The node is reachable but is not catching up with the others, so it provides no redundancy. Run `linnet cluster status` for the remedy."

      - alert: LinnetClusterClocksDiffer
        expr: max by (machine) (abs(linnet_cluster_machine_clock_ahead_seconds)) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of node {{ $labels.machine }} differs from the leader's clock"
          description: "The offset is {{ $value | humanizeDuration }}. Certificates and tokens are validated against the leader's clock. Synchronize both nodes with NTP."

      - alert: LinnetClusterDiskFills
        expr: min by (machine) (linnet_cluster_machine_free_bytes and linnet_cluster_machine_up == 1) < 1e9
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The disk of node {{ $labels.machine }} of the Linnet cluster is nearly full"
          description: "{{ $value | humanize1024 }}B is free. A node that runs out of space falls behind and provides no redundancy."

      - alert: LinnetClusterDiskHangs
        expr: max by (machine) (linnet_cluster_machine_disk_hangs) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of node {{ $labels.machine }} of the Linnet cluster is stalled"
          description: "Writes are not completing, so the node provides no redundancy. Check its system log, and repair or replace the disk."

      - alert: LinnetClusterNodeIsBusy
        expr: max by (node, kind) (linnet_cluster_node_cpu_used_cores / linnet_cluster_node_cpu_available_cores) > 0.85
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} of the Linnet cluster is short of CPU"
          description: "It is using {{ $value | humanizePercentage }} of its cores. Add edge nodes. If it is the leader, set `cluster.shed_clients` or give it more cores."

      - alert: LinnetMemberIsAway
        expr: linnet_member_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Linnet on {{ $labels.instance }} cannot reach member {{ $labels.member }}"
          description: "Messages for the unreachable member are queued until `members.queue` is full, and its sessions are unavailable from this instance. Run `linnet members status` for the remedy."

      - alert: LinnetMemberLosesMessages
        expr: increase(linnet_member_dropped_messages_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Linnet on {{ $labels.instance }} is dropping messages for member {{ $labels.member }}"
          description: "{{ $value | humanize }} messages were dropped in 10 minutes because the member was unreachable or too slow. Restore the member, or increase `members.queue` and the available disk space."

      - alert: LinnetRefusesLogins
        expr: sum by (instance) (rate(linnet_refused_total{reason_code=~"bad user name or password|not authorized"}[5m])) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Linnet on {{ $labels.instance }} is refusing many clients or requests"
          description: "{{ $value | humanize }} refusals per second. Many devices may have an incorrect password, or someone may be guessing passwords."

      - alert: LinnetConnectionsFall
        expr: linnet_clients_connected < 0.5 * max_over_time(linnet_clients_connected[15m]) and max_over_time(linnet_clients_connected[15m]) > 100
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Half of the clients of Linnet on {{ $labels.instance }} have disconnected"
          description: "{{ $value | humanize }} clients are connected, less than half of the peak in the last 15 minutes. Check linnet_connections_closed_total by reason."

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
