# Alert rules for Prometheus: /etc/prometheus/pushd.rules.yaml
#
# In prometheus.yml, reference this file and list the nodes:
#
#   rule_files: [pushd.rules.yaml]
#   scrape_configs:
#     - job_name: pushd
#       # A node's --health-addr needs neither credentials nor TLS. On the client port, authentication
#       # requires a token or an API key with the "admin" permission on "$metrics":
#       # authorization: {credentials_file: /etc/prometheus/pushd.token}
#       # With TLS, also:
#       # scheme: https
#       # tls_config: {ca_file: /etc/prometheus/ca.crt}
#       static_configs:
#         - targets: [{{range $i, $n := .Nodes}}{{if $i}}, {{end}}"{{$n}}"{{end}}]
#
# The job can have any name. Give each cluster its own job.

groups:
  - name: pushd
    rules:
      # Critical: clients cannot publish, or events may be lost.
      - alert: PushdMostNodesDown
        # Discovery may drop a node that is down, so this remembers the jobs of the last day.
        expr: |
          (group by (job, namespace) (last_over_time(pushd_ready[1d]) or up{job="pushd"}) unless on (job, namespace) pushd_ready == 1)
          or absent(last_over_time(pushd_ready[1d]) or up{job="pushd"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node is ready: the cluster is down or has no quorum"
          description: "Start the storage nodes, or check that Prometheus can scrape them. If most of them are permanently lost, recover from the remaining nodes: 'pushctl cluster raft recover --help'. After you rename a job or remove a cluster, silence this alert for a day."
      - alert: PushdPartitionWithoutLeader
        # A node that is cut off knows no leader either, but clients use the ready ones.
        expr: pushd_partition_leaderless > 0 unless (pushd_ready == 0 and on (job, namespace) pushd_ready == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{value}} partitions have no leader, according to {{label "instance"}}"
          description: "Most of a partition's replicas are down, or the network between them is. 'pushctl cluster status' names the nodes to start."
      - alert: PushdCatalogWithoutLeader
        expr: min by (job, namespace) (pushd_catalog_leaderless) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The catalog has no leader: revocations and changes to policies, webhooks and consumers fail"
          description: "Most of its voters are down, or the network between them is. 'pushctl cluster status' names the nodes to start."
      - alert: PushdDiskFull
        expr: pushd_disk_free_bytes < pushd_disk_min_free_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{label "instance"}} rejects new events: its disk is full"
          description: "Add disk space, let workers finish their backlog, or delete unneeded events with 'pushctl topics rm' or 'pushctl policies set'. The node resumes automatically."
      - alert: PushdMemoryFull
        expr: pushd_memory_full > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{label "instance"}} refuses new topics and scheduled events: its memory is full"
          description: "'pushctl cluster status' and 'pushctl usage' show what grew. Add memory, or let topics expire with 'pushctl policies set'. The refusal ends automatically."
      - alert: PushdDiskStalled
        expr: pushd_disk_stalled > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{label "instance"}} hangs or is very slow"
          description: "Check the volume's limits on IOPS and throughput, and the kernel log. Other nodes take over if their disks are faster. 'pushctl cluster status' names every stalled disk."
      - alert: PushdDamageNotRepaired
        expr: sum by (instance, job) (pushd_damage_found_total - pushd_damage_repaired_total) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{label "instance"}} has damaged data that no other node could replace"
          description: "The log of the node names the partition. Check the disk; start the partition's other nodes if they are down."

      # Warning: the cluster works, with less redundancy or headroom.
      - alert: PushdNodeDown
        expr: up == 0 and on (job, instance) (last_over_time(pushd_ready[1d]) or up{job="pushd"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{label "instance"}} does not respond"
          description: "Restart it. If it is permanently lost: 'pushctl cluster rm NODE', so that its replicas are rebuilt elsewhere."
      - alert: PushdNodeNotReady
        expr: pushd_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{label "instance"}} runs, but is not ready to serve clients"
          description: "GET /readyz?verbose on the node lists the reasons."
      - alert: PushdPeerUnreachable
        expr: sum by (job, peer) (pushd_peer_unreachable) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Node {{label "peer"}} is up, but {{value}} nodes cannot call it at its peer address"
          description: "Check the firewall, the MTU and --advertise-addr. 'pushctl cluster status' names the address and the callers."
      - alert: PushdUnderReplicated
        expr: sum by (job) (pushd_partition_under_replicated) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{value}} partitions lack a replica"
          description: "The next node that fails may stop them. 'pushctl cluster status' says what is missing."
      - alert: PushdReplicaMissingEvents
        expr: pushd_replica_missing_events > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Replicas on {{label "instance"}} lack {{value}} events that other replicas have"
          description: "'pushctl cluster status' names the partitions; 'pushctl partitions repair' rebuilds their replicas."
      - alert: PushdReplicaLags
        expr: pushd_replica_lag_seconds > 30
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A follower of {{label "instance"}} lags by {{value}} s"
          description: "Its disk or the network to it is too slow. 'pushctl cluster raft list-peers' names it."
      - alert: PushdLeadersChangeOften
        expr: sum by (job) (increase(pushd_leader_changes_total[15m])) > 4 * max by (job) (pushd_partitions)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Partitions changed their leader {{value}} times in 15 minutes"
          description: "Nodes miss heartbeats: check for slow disks, CPU saturation and packet loss."
      - alert: PushdPublishSlow
        expr: histogram_quantile(0.99, sum by (instance, job, le) (rate(pushd_publish_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 publish latency on {{label "instance"}} is {{value}} s"
          description: "An event is acknowledged when a quorum has it on disk: look for a node with a slow disk, or a slow network between them."
      - alert: PushdDiskSlow
        expr: histogram_quantile(0.99, sum by (instance, job, le) (rate(pushd_log_sync_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{label "instance"}} takes {{value}} s to sync"
          description: "All publishers of the partitions that the node leads wait for it."
      - alert: PushdMemoryNearlyFull
        expr: pushd_state_memory_bytes > 0.8 * (pushd_state_memory_limit_bytes > 0) unless on (instance, job) pushd_memory_full > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The topics and scheduled events of {{label "instance"}} are near its memory ceiling"
          description: "At the ceiling, new ones get memory_full. 'pushctl usage' shows which prefix has the topics. Add memory, or let topics expire."
      - alert: PushdDeduplicationWindowShort
        expr: min by (job) (pushd_deduplication_window_seconds) < 600
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Event ids are remembered for only {{value}} s"
          description: "A node is short of memory, so a later retry can be stored twice. Add memory."
      - alert: PushdDiskNearlyFull
        expr: pushd_disk_free_bytes < 2 * pushd_disk_min_free_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{label "instance"}} is nearly full"
          description: "Below pushd_disk_min_free_bytes the node rejects new events."
      - alert: PushdCertificateExpires
        expr: pushd_certificate_remaining_seconds < 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{label "file"}} of {{label "instance"}} expires in {{duration}}"
          description: "Replace the certificate and key files. The node uses it within a second, without a restart."
      - alert: PushdDamageFound
        expr: sum by (instance, job) (increase(pushd_damage_found_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{label "instance"}} found damaged data on its disk"
          description: "The node replaces it from other replicas. Check the disk."
      - alert: PushdClientsRefused
        expr: sum by (instance, job, limit) (rate(pushd_limit_reached_total{limit=~"connections|readers|client_memory"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{label "instance"}} rejects clients: its limit of {{label "limit"}} is reached"
          description: "Add a node, or raise the limit: 'pushctl config docs'."
      - alert: PushdAdmissionOverloaded
        expr: sum by (instance, job) (rate(pushd_admission_refused_total{reason=~"full|timeout"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{label "instance"}} has too little CPU for the TLS handshakes and token checks of new clients"
          description: "A reconnect storm should have ended by now. Add cores or edge nodes, or find the clients that reconnect without backoff."
      - alert: PushdFilesRunOut
        expr: process_open_fds > 0.9 * process_max_fds and on (job, instance) pushd_ready
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{label "instance"}} is close to its open file limit"
          description: "Raise LimitNOFILE in the systemd unit, or 'ulimit -n'."
      - alert: PushdScheduleNearlyFull
        expr: max by (job, partition) (pushd_scheduled_size_bytes / pushd_scheduled_limit_bytes) >= 0.75
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The scheduled events of partition {{label "partition"}} take three quarters of their limit"
          description: "At the limit, scheduling fails with schedule_full. 'pushctl scheduled ls' lists them. Cancel some, use smaller payloads or add partitions."
      - alert: PushdScheduledEventsLate
        expr: min by (job, partition) (pushd_scheduled_lateness_seconds) >= 60
        labels: {severity: warning}
        annotations:
          summary: "Scheduled events of partition {{label "partition"}} are {{value}} s late"
          description: "They are published once the partition has a leader and disk space. 'pushctl cluster status' says what is missing."
      - alert: PushdWebhookStalled
        expr: max by (job) (pushd_webhook_oldest_age_seconds) > 900
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "An event has waited {{duration}} for delivery to a webhook"
          description: "'pushctl webhooks' shows which are failing, paused or disabled. Repair, resume or delete them. Raise the threshold if other people run the endpoints."
      - alert: PushdErasureOverdue
        expr: pushd_erasure_oldest_seconds > 3600
        labels: {severity: warning}
        annotations:
          summary: "Deleted or erased events have been on the disk of {{label "instance"}} for over an hour"
          description: "The node's log shows 'cannot seal, compact or erase segments' with the cause. Erasure needs 64 MiB of free disk space."
      - alert: PushdWebhookEventsGivenUp
        expr: sum by (job) (increase(pushd_webhook_dead_letters_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{value}} webhook events were dead-lettered"
          description: "'pushctl webhooks' shows which endpoints fail; 'pushctl webhooks redeliver' sends the dead letters again."
      - alert: PushdConsumerNearRetention
        expr: max by (job) (pushd_consumer_near_retention) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A consumer's backlog is about to expire, or its topic is nearly or completely full"
          description: "'pushctl consumers' shows which, and why. Fix or add workers. If disk space is low, enlarge the disk; otherwise you can raise the limit with 'pushctl policies set'."
      - alert: PushdConsumerStalled
        expr: max by (job, consumer) (pushd_consumer_oldest_age_seconds) > 900
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "An event of consumer {{label "consumer"}} has been unfinished for over 15 minutes"
          description: "'pushctl consumers info' shows whether it is leased, failing or not pulled. Raise the threshold for long jobs or delays."
      - alert: PushdConsumerDeadLetters
        expr: sum by (job) (increase(pushd_consumer_dead_letters_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{value}} events of consumers were dead-lettered"
          description: "'pushctl consumers dead-letters' shows why; 'pushctl consumers redeliver' gives them to the workers again."
      - alert: PushdSourceRejectsWebhooks
        expr: sum by (job, source, result) (increase(pushd_source_requests_total{result=~"bad_signature|too_large|failed"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Inbound webhooks of {{label "source"}} are rejected: {{label "result"}}"
          description: "'pushctl rejections' shows the cause. Fix it, then redeliver at the provider; some never retry."
      - alert: PushdWebPushFails
        expr: sum by (job, service) (rate(pushd_webpush_attempts_total{result=~"refused|failed"}[15m])) > 0.1 * sum by (job, service) (rate(pushd_webpush_attempts_total{result!="deferred"}[15m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Over a tenth of the Web Push requests to {{label "service"}} fail"
          description: "'pushctl consumers events webpush-retry' and 'pushctl consumers dead-letters webpush-retry' show the errors. After 401 or 403, check the key on every node."
