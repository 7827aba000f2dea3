# Prometheus alert rules for one cluster (docs/operate/monitoring.md#prometheus). Test changes with: promtool test rules alerts.test.yaml
groups:
  - name: baton
    rules:
      - alert: BatonNoLeader
        expr: max(baton_raft_is_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster has no leader, so cold starts and deployments fail.
      - alert: BatonReplicasUnreachable
        expr: absent(baton_raft_is_leader)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No replica can be scraped.
      - alert: BatonFrequentElections
        expr: max(delta(baton_raft_term[15m])) > 5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The leader changes often. Check the network and the CPU of the replicas.
      - alert: BatonReplicaBehind
        expr: scalar(max(baton_raft_commit_index)) - baton_raft_applied_index > 1000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Replica {{ $labels.instance }} is far behind the leader.
      - alert: BatonNotReconciled
        expr: baton_reconciled == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The leader has not finished rebuilding its state.
      - alert: BatonNoWorkers
        expr: baton_workers == 0 unless on () baton_planned_problems{kind="capacity"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No worker is alive.
      - alert: BatonNoDataPlanes
        expr: baton_data_planes == 0 unless on () baton_planned_problems{kind="capacity"} > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No data plane reports to the leader.
      - alert: BatonDataPlaneNotSynced
        expr: baton_data_plane_synced == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Data plane {{ $labels.instance }} has no tables, and returns 503.
      - alert: BatonNoCapacity
        expr: sum by (outcome) (rate(baton_data_plane_requests_total{outcome=~"no-capacity|queue-full|overloaded"}[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Requests are refused with {{ $labels.outcome }}. Run baton top -o wide for the reasons.
      - alert: BatonFunctionErrors
        expr: |
          sum by (function, revision) (rate(baton_function_requests_total{status="5xx"}[5m]))
            / sum by (function, revision) (rate(baton_function_requests_total[5m])) > 0.05
          and sum by (function, revision) (increase(baton_function_requests_total{status="5xx"}[5m])) >= 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Revision {{ $labels.revision }} of {{ $labels.function }} fails more than 5 % of its requests.
      # The conditions of the built-in alert `errors`, which also cover functions with too few requests for the rule above.
      - alert: BatonFunctionFailing
        expr: max by (function) (baton_function_failing) > 0
        for: 75s
        labels: { severity: warning }
        annotations:
          summary: Requests to {{ $labels.function }} keep failing. Run baton requests {{ $labels.function }} --failed.
      # Crashes between the same two scrapes count as one, because one request may end several sandboxes.
      # A restart of the replica also changes the counter, and is no crash.
      - alert: BatonFunctionCrashes
        expr: |
          sum by (function) (changes(baton_function_crashes_total[10m]) - resets(baton_function_crashes_total[10m])) >= 3
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Function {{ $labels.function }} keeps crashing, or is killed for memory. Run baton logs {{ $labels.function }}.
      # Callers also abandon long polls. A function with those succeeds now and then, and has no queue.
      - alert: BatonFunctionAbandoned
        expr: |
          sum by (function, revision) (rate(baton_function_abandoned_total[5m]))
            / sum by (function, revision) (rate(baton_function_requests_total[5m])) > 0.5
          and sum by (function, revision) (increase(baton_function_abandoned_total[5m])) >= 5
          unless (
            sum by (function, revision) (increase(baton_function_requests_total{status="2xx"}[2m])) > 0
            unless sum by (function, revision) (baton_function_queued) > 0
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Most callers of revision {{ $labels.revision }} of {{ $labels.function }} leave before the response.
      - alert: BatonFunctionQueueing
        expr: sum by (function) (baton_function_queued) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Requests to {{ $labels.function }} keep waiting for a sandbox.
      # A new leader counts the exits from zero, hence the window.
      - alert: BatonProcessCrashLoop
        expr: max by (function, process) (max_over_time(baton_process_failures[2m])) >= 2
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: Process {{ $labels.process }} of {{ $labels.function }} keeps exiting. Run baton logs {{ $labels.function }}.
      - alert: BatonProcessBelowCount
        expr: |
          max by (function, process) (baton_process_wanted - baton_process_running) > 0
          unless max by (function, process) (baton_process_failures) >= 2
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Process {{ $labels.process }} of {{ $labels.function }} lacks instances. Run baton describe {{ $labels.function }}.
      - alert: BatonCallsDelayed
        expr: baton_calls_oldest_age_seconds > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: An asynchronous call of {{ $labels.function }} has been open for more than 15 minutes.
      # It fires until the dead letters are retried, purged or expired. The window bridges a failover.
      - alert: BatonDeadLetters
        expr: max by (function) (max_over_time(baton_calls_dead_letters[5m])) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Asynchronous calls of {{ $labels.function }} have failed for good. Run baton calls list {{ $labels.function }} --failed.
      - alert: BatonQueueAlmostFull
        expr: baton_queue_fill_ratio > 0.6
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The store of asynchronous calls is more than 60 % full, and refuses calls from 75 %. Run baton calls usage.
      - alert: BatonCallsRefused
        expr: sum(rate(baton_data_plane_requests_total{outcome="backlog-full"}[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Asynchronous calls are refused because a backlog is full. Run baton calls usage.
      - alert: BatonBacklogFull
        expr: max by (function) (baton_calls_backlog_full) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The backlog of {{ $labels.function }} is full, and refuses asynchronous calls. Run baton calls usage.
      # As the built-in alerts do, these rules wait up to ten minutes for a host that joins, leaves or is upgraded.
      - alert: BatonQueueFailing
        expr: max(baton_problems{kind="queue"} unless baton_problems == baton_planned_problems) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: The queue fails, lacks a copy, or has lost calls. Run baton status for the cause.
      - alert: BatonProblem
        expr: |
          max by (kind) (
            baton_problems{kind!~"queue|process|spread|headroom|versions"} unless baton_problems == baton_planned_problems
          ) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A check of the kind {{ $labels.kind }} fails. Run baton status for the host and the cause.
      # Sandboxes return to a host only some time after its restart.
      - alert: BatonProblem
        expr: max(baton_problems{kind="spread"} unless baton_problems == baton_planned_problems) > 0
        for: 5m
        labels: { severity: warning, kind: spread }
        annotations:
          summary: A check of the kind spread fails. Run baton status for the host and the cause.
      - alert: BatonProblem
        expr: max(baton_problems{kind="headroom"} unless baton_problems == baton_planned_problems) > 0
        for: 5m
        labels: { severity: warning, kind: headroom }
        annotations:
          summary: A check of the kind headroom fails. Run baton status for the host and the cause.
      # A rolling upgrade runs two versions.
      - alert: BatonProblem
        expr: max(baton_problems{kind="versions"}) > 0
        for: 1h
        labels: { severity: warning, kind: versions }
        annotations:
          summary: A check of the kind versions fails. Run baton status for the host and the cause.
      - alert: BatonWorkerDisconnected
        expr: baton_worker_connected == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Worker {{ $labels.instance }} is not connected to NATS.
      - alert: BatonWorkerStartsFailing
        expr: sum by (instance) (rate(baton_worker_starts_total{result="failed"}[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Sandboxes keep failing to start on {{ $labels.instance }}. Run baton events --kind start-failed.
      - alert: BatonWorkerMemoryHigh
        expr: baton_worker_memory_bytes / baton_worker_memory_capacity_bytes > 0.9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Sandboxes use more than 90 % of the memory of worker {{ $labels.instance }}.
      # Managed certificates are renewed with 60 days left, and a local cluster's with 30, so these fire only if a renewal is overdue.
      - alert: BatonCertificateExpiresSoon
        expr: min(baton_cluster_certificate_expiry_timestamp_seconds or baton_certificate_expiry_timestamp_seconds) - time() < 21 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: A certificate expires in less than 21 days. Run baton status for its owner.
      - alert: BatonCertificateExpiresNow
        expr: min(baton_cluster_certificate_expiry_timestamp_seconds or baton_certificate_expiry_timestamp_seconds) - time() < 3 * 86400
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A certificate expires in less than 3 days, or has expired. Run baton status for its owner.
      # A certificate of 90 days is renewed with 30 days left. A new leader needs some seconds to find a failure again, hence the window.
      - alert: BatonHttpsRenewalFailing
        expr: max(max_over_time(baton_https_certificates{state=~"renewal-failing|expiring"}[5m])) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: A certificate for callers is not being renewed. Run baton cert list for the reason.
      - alert: BatonHttpsCertificateExpired
        expr: max(baton_https_certificates{state="expired"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A certificate for callers has expired. Run baton cert list for the reason.
