# Alert rules for Prometheus' rule_files. They expect one scrape job for each cluster, with any name, and an instance label
# that a broker keeps across restarts.
# The annotation "runbook" names the section of ringlog's manual that says what to do.
groups:
- name: ringlog
  rules:
  # Dedicated controllers, which the rules about brokers leave out. After a day, only its alert still tells that a dead target is one.
  - record: instance:ringlog_controller
    expr: group by (job, instance) (last_over_time(ringlog_dedicated_controller[1d]) == 1 or ALERTS{alertname="RinglogControllerDown"})
  # Brokers that ran within the last day and report nothing now, unless all brokers of their cluster report: then they were
  # decommissioned. A fault that outlasts the process keeps its alert through the last value of such a broker.
  - record: instance:ringlog_silent
    expr: >-
      group by (job, instance) (last_over_time(ringlog_brokers[1d]))
      unless on (job, instance) ringlog_brokers
      unless on (job) count by (job) (ringlog_brokers unless on (job, instance) instance:ringlog_controller)
      >= max by (job) (ringlog_brokers)
  # After a day, only the pending or firing alert still tells that a target is a broker.
  - alert: RinglogClusterDown
    expr: >-
      group by (job) (last_over_time(ringlog_build_info[1d]) or up and on (job) ALERTS{alertname="RinglogClusterDown"})
      unless on (job) (ringlog_ready == 1 unless on (job, instance) instance:ringlog_controller)
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "No broker of {{ $labels.job }} reports that it serves clients"
      runbook: docs/operate/runbooks.md#ringlogclusterdown
  - alert: RinglogBrokerDown
    expr: >-
      up == 0 and on (job, instance) (last_over_time(ringlog_build_info[1d]) or ALERTS{alertname="RinglogBrokerDown"})
      unless on (job, instance) instance:ringlog_controller
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "Prometheus cannot scrape the broker {{ $labels.instance }}"
      runbook: docs/operate/runbooks.md#ringlogbrokerdown
  - alert: RinglogControllerDown
    expr: (ringlog_ready or up) == 0 and on (job, instance) instance:ringlog_controller
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The dedicated controller {{ $labels.instance }} is not ready, or Prometheus cannot scrape it"
      runbook: docs/operate/runbooks.md#ringlogcontrollerdown
  - alert: RinglogBrokerNotMonitored
    expr: >-
      max by (job) (ringlog_brokers)
      - count by (job) (up and on (job, instance) last_over_time(ringlog_build_info[1d])
      unless on (job, instance) instance:ringlog_controller) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "Registered brokers of {{ $labels.job }} that Prometheus does not monitor: {{ $value }}"
      runbook: docs/operate/runbooks.md#ringlogbrokernotmonitored
  - alert: RinglogNotReady
    expr: ringlog_ready == 0 unless on (job, instance) instance:ringlog_controller
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: "The broker {{ $labels.instance }} serves no clients"
      runbook: docs/operate/runbooks.md#ringlognotready
  - alert: RinglogBrokerFenced
    expr: max by (job) (ringlog_brokers_fenced) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Brokers of {{ $labels.job }} that are registered, but down or not caught up: {{ $value }}"
      runbook: docs/operate/runbooks.md#ringlogbrokerfenced
  - alert: RinglogNoController
    expr: (sum by (job) (ringlog_active_controller) or 0 * group by (job) (instance:ringlog_silent)) != 1
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: "{{ $labels.job }} has {{ $value }} active controllers"
      runbook: docs/operate/runbooks.md#ringlognocontroller
  - alert: RinglogMetadataLogRefusesWrites
    expr: >-
      (min by (job) (ringlog_metadata_log_writable)
      or min by (job) (last_over_time(ringlog_metadata_log_writable[1d]) and on (job, instance) instance:ringlog_silent)) == 0
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: "The metadata log of {{ $labels.job }} accepts no writes"
      runbook: docs/operate/runbooks.md#ringlogmetadatalogrefuseswrites
  - alert: RinglogVoterSilent
    expr: ringlog_quorum_voters_answering < ringlog_quorum_voters
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: "Only {{ $value }} voters of {{ $labels.job }} answer"
      runbook: docs/operate/runbooks.md#ringlogvotersilent
  - alert: RinglogOfflinePartitions
    expr: >-
      (max by (job) (ringlog_offline_partitions)
      or max by (job) (last_over_time(ringlog_offline_partitions[1d]) and on (job, instance) instance:ringlog_silent)) > 0
    for: 30s
    labels: {severity: critical}
    annotations:
      summary: "Partitions of {{ $labels.job }} without a leader: {{ $value }}"
      runbook: docs/operate/runbooks.md#ringlogofflinepartitions
  - alert: RinglogUnderMinIsr
    expr: >-
      (sum by (job) (ringlog_partitions_under_min_isr)
      or sum by (job) (last_over_time(ringlog_partitions_under_min_isr[1d]) and on (job, instance) instance:ringlog_silent)) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: "Partitions of {{ $labels.job }} that reject acks=all: {{ $value }}"
      runbook: docs/operate/runbooks.md#ringlogunderminisr
  - alert: RinglogUnderReplicated
    expr: sum by (job) (ringlog_under_replicated_partitions) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Partitions of {{ $labels.job }} with a replica that is not in sync: {{ $value }}"
      runbook: docs/operate/runbooks.md#ringlogunderreplicated
  - alert: RinglogFollowerBehind
    expr: max by (job, follower) (ringlog_follower_lag_seconds) > 60
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "Broker {{ $labels.follower }} of {{ $labels.job }} is {{ $value | humanizeDuration }} behind its leaders"
      runbook: docs/operate/runbooks.md#ringlogfollowerbehind
  - alert: RinglogUncleanElection
    expr: sum by (job) (increase(ringlog_unclean_leader_elections_total[10m])) > 0
    labels: {severity: critical}
    annotations:
      summary: "A replica of {{ $labels.job }} became leader without being in sync"
      runbook: docs/operate/runbooks.md#ringloguncleanelection
  - alert: RinglogInternalTopicShortOfReplicas
    expr: max by (job) (ringlog_internal_topics_short_of_replicas) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "Internal topics of {{ $labels.job }} with too few replicas: {{ $value }}"
      runbook: docs/operate/runbooks.md#ringloginternaltopicshortofreplicas
  - alert: RinglogRackLossStopsPartitions
    expr: max by (job, rack) (ringlog_rack_loss_partitions) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "Partitions of {{ $labels.job }} that would reject acks=all without the rack {{ $labels.rack }}: {{ $value }}"
      runbook: docs/operate/runbooks.md#ringlogracklossstopspartitions
  - alert: RinglogRackLossStopsQuorum
    expr: max by (job, rack) (ringlog_rack_loss_voters) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "The metadata quorum of {{ $labels.job }} would lose its majority without the rack {{ $labels.rack }}"
      runbook: docs/operate/runbooks.md#ringlogracklossstopsquorum
  # Uneven leaders or load put no record at risk, and one busy partition may keep them uneven for ever.
  - alert: RinglogBalancerBlocked
    expr: max by (job, goal, cause) (ringlog_balance_obstacles{goal!~"leaders|load"}) > 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "The balancer of {{ $labels.job }} cannot reach its goal {{ $labels.goal }}: {{ $labels.cause }}"
      runbook: docs/operate/runbooks.md#ringlogbalancerblocked
  - alert: RinglogDiskFillsUp
    expr: >-
      (ringlog_log_directory_free_bytes
      or last_over_time(ringlog_log_directory_free_bytes[1d]) and on (job, instance) instance:ringlog_silent)
      / last_over_time(ringlog_log_directory_total_bytes[1d]) < 0.1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.directory }} of {{ $labels.instance }} has {{ $value | humanizePercentage }} free space"
      runbook: docs/operate/runbooks.md#ringlogdiskfillsup
  - alert: RinglogDiskFailed
    expr: >-
      (ringlog_offline_log_directories
      or last_over_time(ringlog_offline_log_directories[1d]) and on (job, instance) instance:ringlog_silent) > 0
    labels: {severity: critical}
    annotations:
      summary: "Log directories of {{ $labels.instance }} that have failed: {{ $value }}"
      runbook: docs/operate/runbooks.md#ringlogdiskfailed
  - alert: RinglogDamagedRecords
    expr: increase(ringlog_scrub_bad_ranges_found_total[1h]) > 0
    labels: {severity: critical}
    annotations:
      summary: "A disk of {{ $labels.instance }} has changed stored records"
      runbook: docs/operate/runbooks.md#ringlogdamagedrecords
  - alert: RinglogReplicaDamaged
    expr: >-
      (ringlog_damaged_replicas
      or last_over_time(ringlog_damaged_replicas[1d]) and on (job, instance) instance:ringlog_silent)
      + (increase(ringlog_replica_repairs_total[1h]) or 0 * last_over_time(ringlog_replica_repairs_total[1d])) > 0
    labels: {severity: warning}
    annotations:
      summary: "Replicas on {{ $labels.instance }} have lost records on their disk, and needed a repair"
      runbook: docs/operate/runbooks.md#ringlogreplicadamaged
  - alert: RinglogRecordsLost
    expr: >-
      (ringlog_partitions_with_lost_records
      or last_over_time(ringlog_partitions_with_lost_records[1d]) and on (job, instance) instance:ringlog_silent) > 0
    labels: {severity: critical}
    annotations:
      summary: "Partitions on {{ $labels.instance }} that have lost records for good: {{ $value }}"
      runbook: docs/operate/runbooks.md#ringlogrecordslost
  - alert: RinglogBrokerImpaired
    expr: ringlog_broker_impaired > 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} is impaired, and hands its partitions over: {{ $labels.cause }}"
      runbook: docs/operate/runbooks.md#ringlogbrokerimpaired
  - alert: RinglogClockSkew
    expr: ringlog_clock_skew_seconds > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The clock of {{ $labels.instance }} differs from that of most brokers by {{ $value | humanizeDuration }}"
      runbook: docs/operate/runbooks.md#ringlogclockskew
  - alert: RinglogTaskPanicked
    expr: ringlog_task_panics_total > 0
    labels: {severity: warning}
    annotations:
      summary: "Tasks that have panicked on {{ $labels.instance }} since its start: {{ $value }}"
      runbook: docs/operate/runbooks.md#ringlogtaskpanicked
  - alert: RinglogWorkStalled
    expr: ringlog_stalled_partitions > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "Partitions on {{ $labels.instance }} whose {{ $labels.work }} fails again and again: {{ $value }}"
      runbook: docs/operate/runbooks.md#ringlogworkstalled
  - alert: RinglogFewDescriptors
    expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) ringlog_ready
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
      runbook: docs/operate/runbooks.md#ringlogfewdescriptors
  - alert: RinglogSlowProduce
    expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(ringlog_request_seconds_bucket{api="Produce"}[5m]))) > 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "One in a hundred Produce requests to {{ $labels.instance }} takes more than a second"
      runbook: docs/operate/runbooks.md#ringlogslowproduce
  - alert: RinglogCertificateExpires
    expr: >-
      (ringlog_certificate_expiry_timestamp_seconds
      or last_over_time(ringlog_certificate_expiry_timestamp_seconds[1d]) and on (job, instance) instance:ringlog_silent)
      - time() < 14 * 86400
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The certificate {{ $labels.subject }} of {{ $labels.instance }} expires within two weeks, or has expired"
      runbook: docs/operate/runbooks.md#ringlogcertificateexpires
  - alert: RinglogAuditEventsLost
    expr: increase(ringlog_audit_events_lost_total[1h]) > 0
    labels: {severity: warning}
    annotations:
      summary: "Events of {{ $labels.instance }} are missing in the audit topic"
      runbook: docs/operate/runbooks.md#ringlogauditeventslost
  - alert: RinglogBucketNotWritable
    expr: ringlog_remote_writable == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} cannot write to its bucket"
      runbook: docs/operate/runbooks.md#ringlogbucketnotwritable
  - alert: RinglogUploadsLate
    expr: ringlog_remote_copy_lag_seconds > 600
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "Segments {{ with $labels.topic }}of {{ . }} {{ end }}on {{ $labels.instance }} wait for their upload since {{ $value | humanizeDuration }}"
      runbook: docs/operate/runbooks.md#ringloguploadslate
  - alert: RinglogBackupsLate
    expr: ringlog_remote_backup_lag_seconds > 600
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has written no backup of the metadata or the offsets for {{ $value | humanizeDuration }}"
      runbook: docs/operate/runbooks.md#ringlogbackupslate
  - alert: RinglogMirrorStopped
    expr: sum by (job, link) (ringlog_mirror_stopped_partitions or ringlog_mirror_problems) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The link {{ $labels.link }} of {{ $labels.job }} cannot copy everything from its source"
      runbook: docs/operate/runbooks.md#ringlogmirrorstopped
  - alert: RinglogMirrorBehind
    expr: max by (job, link) (ringlog_mirror_lag_seconds) > 300
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The link {{ $labels.link }} of {{ $labels.job }} is {{ $value | humanizeDuration }} behind its source"
      runbook: docs/operate/runbooks.md#ringlogmirrorbehind
  - alert: RinglogMirrorStrayWrites
    expr: max by (job, link) (ringlog_mirror_stray_records) > 0
    labels: {severity: critical}
    annotations:
      summary: "Records on the source of the link {{ $labels.link }} that the promoted topics of {{ $labels.job }} lack: {{ $value }}"
      runbook: docs/operate/runbooks.md#ringlogmirrorstraywrites
  - alert: RinglogMirrorGroupOffsetsOld
    expr: max by (job, link) (ringlog_mirror_group_offsets_age_seconds) > 300
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "The group offsets that the link {{ $labels.link }} of {{ $labels.job }} has copied are {{ $value | humanizeDuration }} old"
      runbook: docs/operate/runbooks.md#ringlogmirrorgroupoffsetsold
  - alert: RinglogMirrorFailoverHeldBack
    expr: max by (job, link) (ringlog_mirror_held_back_seconds) > 300
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "A failover of the link {{ $labels.link }} of {{ $labels.job }} would move all groups back by at least {{ $value | humanizeDuration }}"
      runbook: docs/operate/runbooks.md#ringlogmirrorfailoverheldback
