# Alerts that need immediate action, and warnings that can wait. `quorate docs reference/metrics alerts` says what to do about each.
groups:
  - name: etcd
    rules:
      - alert: EtcdNoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has no leader and rejects writes: check that it can reach a majority of the members"

      - alert: EtcdMemberDown
        expr: up{job="etcd"} == 0
        for: 3m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is down: start or replace it before another member fails"

      - alert: EtcdNoneMayFail
        # At least as many members are down as the cluster can tolerate. With targets from /admin/targets, one job has many clusters.
        expr: sum by (job, token_hash) (up{job="etcd"} == bool 0) >= ceil(count by (job, token_hash) (up{job="etcd"}) / 2) - 1 > 0
        for: 3m
        labels: { severity: page }
        annotations:
          summary: "members down: {{ $value }}; the cluster cannot tolerate another failure, so start or replace them"

      - alert: EtcdLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total[15m]) > 3
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value | humanize }} leader changes in 15 minutes: check for a slow disk or network, or too little CPU"

      - alert: EtcdSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "99th percentile WAL sync time is {{ $value | humanizeDuration }} on {{ $labels.instance }}: use a faster or less busy disk"

      - alert: EtcdSpaceLow
        expr: etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes >= 0.7
        for: 10m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its quota: compact and defragment it before it rejects writes"

      - alert: EtcdDescriptorsLow
        expr: os_fd_used / os_fd_limit > 0.8
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors: raise LimitNOFILE or reduce connections"

  # These alerts need the scrape job "agents" in prometheus.yml.
  - name: quorate-agent
    rules:
      - alert: AgentDown
        expr: up{job=~"agents.*"} == 0
        for: 3m
        labels: { severity: ticket }
        annotations:
          summary: "the agent on {{ $labels.instance }} is down, and usually its member too: start or replace that machine"

      - alert: ClusterDown
        # Readiness needs a linearizable read. A role proves nothing, because a leader whose disk hangs still claims to lead.
        expr: max by (job) (quorate_agent_ready) == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "no voter of {{ $labels.job }} serves clients: run quorate status"

      - alert: ClusterMemberSick
        # If no voter serves, ClusterDown is the one alert.
        expr: max by (job, instance) (quorate_agent_member_condition{condition=~"failed|stuck|no-quorum"}) and on (job) max by (job) (quorate_agent_ready) == 1
        for: 3m
        labels: { severity: ticket }
        annotations:
          summary: "the member on {{ $labels.instance }} has failed, is stuck or is cut off: follow the advice of quorate status"

      - alert: ClusterMemberCrashing
        # The agent starts the member again at once, so it looks healthy at most scrapes.
        expr: increase(quorate_agent_member_crashes_total[10m]) >= 3
        labels: { severity: ticket }
        annotations:
          summary: "the member of {{ $labels.instance }} keeps crashing: see the log of quorate join there"

      - alert: ClusterVacancy
        expr: max by (job) (quorate_agent_wanted_voters) - max by (job) (quorate_agent_voters) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "open places in {{ $labels.job }}: {{ $value }}; start more machines, or see why they wait in quorate status"

      - alert: ClusterUnsafeToStop
        # Skip clusters of one or two, in which no voter can ever stop safely. The delay leaves time for a replacement.
        expr: max by (job) (quorate_agent_safe_to_stop) == 0 and max by (job) (quorate_agent_wanted_voters) >= 3
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "no machine of {{ $labels.job }} may stop: see the reason at /safe-to-stop, and run quorate status"

      - alert: ClusterAlarm
        expr: max by (job, type) (quorate_agent_alarm) == 1
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.job }} has the {{ $labels.type }} alarm and rejects writes: follow the advice of quorate status"

      - alert: ClusterNearQuota
        # `quorate status` warns at the same threshold. The delay leaves the agents time to defragment.
        expr: max by (job) (quorate_agent_db_size_bytes / quorate_agent_db_quota_bytes) >= 0.7
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.job }} has used {{ $value | humanizePercentage }} of its quota: delete keys, keep less history or raise the quota"

      - alert: AgentDiskLow
        expr: quorate_agent_disk_low == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has too little free disk space for a recovery: free some, or enlarge the disk"

      - alert: AgentFault
        expr: quorate_agent_fault{kind!="backup"} == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "the agent on {{ $labels.instance }} has a lasting fault of the kind {{ $labels.kind }}: see the reason in quorate status"

      - alert: ClusterBackupFailing
        expr: quorate_agent_fault{kind="backup"} == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} keeps failing to back up the cluster: see the reason in quorate status"

      - alert: ClusterBackupOverdue
        # The agent has already allowed for a retry. This includes a first backup that never came, and backups that were switched off.
        expr: quorate_agent_backup_overdue == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "the backups of {{ $labels.instance }} are overdue: follow the advice of quorate status"

      - alert: ClusterBackupLagging
        # After a minute, the agents take a full backup and begin a new chain of pieces. This means that it has not helped.
        expr: quorate_agent_backup_lag_seconds > quorate_agent_backup_piece_interval_seconds + 180
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "the latest writes are missing from the backups of {{ $labels.instance }}: follow the advice of quorate status"

      - alert: ClusterWithoutBackups
        # ClusterBackupOverdue misses this case, because nothing is overdue on a new machine that has never had --backup-to.
        expr: max by (job) (quorate_agent_backup_configured) == 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "no machine of {{ $labels.job }} takes backups: set --backup-to to a destination, or to none if you want no backups"

  - name: quorate
    rules:
      - alert: DiscoveryDown
        expr: up{job="quorate"} == 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "the discovery service on {{ $labels.instance }} is down: without another front end, no new cluster can form"

      - alert: DiscoveryCannotStore
        # Watch /health and /new, because a registration that cannot be stored gets status 403 like any other rejection.
        expr: rate(endpoint_health_requests_total{code="503"}[5m]) > 0 or rate(endpoint_new_requests_total{code="503"}[5m]) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "the discovery service on {{ $labels.instance }} cannot store registrations: see its /health for the reason"

      - alert: DiscoveryStorageLow
        expr: quorate_storage_bytes{of="free"} < ignoring (of) 0.25 * quorate_storage_bytes{of="limit"}
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "the registry of {{ $labels.instance }} is three quarters full, and will reject new tokens: add space, or run quorate token purge --label for test clusters"

      - alert: DiscoveryStorageShareLow
        expr: >
          quorate_storage_bytes{of="permanent"} > ignoring (of) 0.8 * quorate_storage_bytes{of="permanent_limit"}
          or quorate_storage_bytes{of="protected"} > ignoring (of) 0.8 * quorate_storage_bytes{of="protected_limit"}
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} will soon reject permanent or signed tokens without a key: see quorate token networks"

      - alert: DiscoveryMemoryFull
        expr: rate(quorate_memory_evictions_total[5m]) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} keeps closing connections to free memory: see which networks its log names, or add memory"

      - alert: DiscoveryMemoryGuard
        expr: sum without (of) (increase(quorate_memory_guard_resets_total[1h])) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} nearly ran out of memory and reset connections: see which network its log names, and report a bug"

      - alert: DiscoveryCannotRenew
        expr: quorate_certificate_failures > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} cannot obtain a certificate: see its log for the reason"

      - alert: ClustersDown
        # Use max instead of sum, because each front end counts all clusters.
        expr: max by (job) (quorate_clusters_down) > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "clusters without a quorum: {{ $value }}; see the reasons in quorate token list or at /admin"

      - alert: ClustersDegraded
        expr: max by (job) (quorate_clusters{health="degraded"}) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "degraded clusters: {{ $value }}; see the reasons in quorate token list or at /admin"

      - alert: ClustersSilent
        expr: max by (job) (quorate_clusters{health="silent"}) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "clusters that have stopped reporting: {{ $value }}; find them with quorate token list, and check their members or delete their tokens"

      # The remaining alerts cover open and DNS tokens. Each cluster only counts for its worst fault.
      - alert: ClustersLostMajority
        expr: max by (job) (quorate_observed_faults{fault="lost_majority"}) > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "clusters that have lost their majority: {{ $value }}; see the reasons in quorate token list --state silent"

      - alert: ClustersNotAnswering
        # Such a cluster may have been destroyed on purpose, so it only counts for a day.
        expr: max by (job) (quorate_observed_faults{fault="silent"}) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "clusters in which no member answers: {{ $value }}; find them with quorate token list --state silent, and check their members or delete their tokens"

      - alert: ClustersUnconfirmed
        expr: max by (job) (quorate_observed_faults{fault="unconfirmed"}) > 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "clusters in whose place another one answers: {{ $value }}; confirm a restore at /admin, or delete the token"

      - alert: ClustersWithAlarm
        expr: max by (job) (quorate_observed_faults{fault="alarm"}) > 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "clusters that reject writes because of an alarm: {{ $value }}; see the reasons in quorate token list --state degraded"

      - alert: ClustersWithStranger
        expr: max by (job) (quorate_observed_faults{fault="stranger"}) > 0
        for: 2m
        labels: { severity: ticket }
        annotations:
          summary: "clusters with another cluster at a member's address: {{ $value }}; find them with quorate token list --state degraded, and replace that member"

      - alert: ClustersWithMemberDown
        expr: max by (job) (quorate_observed_faults{fault="member_down"}) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "clusters with a member that is not known to serve: {{ $value }}; see the reasons in quorate token list --state degraded"

      - alert: ClustersNotSynced
        expr: max by (job) (quorate_observed_faults{fault="sync_stopped"}) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "clusters whose sync has stopped: {{ $value }}; find them with quorate token list --state unobserved, and check the timer and the certificate of quorate token sync"

      - alert: ClustersUnobserved
        # The delay leaves time for the first looks after the service itself was down.
        expr: max by (job) (quorate_observed_faults{fault="unobserved"}) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "clusters that the service no longer sees: {{ $value }}; find them with quorate token list --state unobserved, and see why with quorate token show"

  # These metrics exist only with --store etcd. Conflicts have no alert, because members that start together cause them.
  - name: quorate-store
    rules:
      - alert: DiscoveryStoreUnreachable
        expr: quorate_store_up == 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "the front end {{ $labels.instance }} cannot reach its store: see its /readyz for the reason"

      - alert: DiscoveryStoreDown
        expr: max by (job) (quorate_store_up) == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "no front end reaches the store, so no new cluster can form: check that its etcd has a leader"

      - alert: DiscoveryStoreSlow
        expr: histogram_quantile(0.99, sum without (kind) (rate(quorate_store_request_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "99th percentile store latency is {{ $value | humanizeDuration }} on {{ $labels.instance }}: check the store's disks and network"

      - alert: DiscoveryStoreUnstable
        expr: rate(quorate_store_retries_total[5m]) > 0 or rate(quorate_store_resyncs_total[5m]) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} keeps retrying writes or missing changes: check the store for leader changes and packet loss"

  - name: backups
    rules:
      - alert: BackupOverdue
        expr: time() - quorate_backup_last_success_timestamp_seconds > 26 * 3600
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} has no {{ $labels.of }} backup from the last 26 hours: see journalctl -u quorate-backup@{{ $labels.of }}"

      - alert: BackupsNotReported
        expr: absent(quorate_backup_last_success_timestamp_seconds) and absent(quorate_agent_backup_interval_seconds)
        for: 26h
        labels: { severity: ticket }
        annotations:
          summary: "no machine reports a backup: check quorate-backup@.timer and the textfile collector of node_exporter"
