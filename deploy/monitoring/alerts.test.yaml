# Each alert with series that fire it, and with series that do not.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: BatonNoLeader fires
    interval: 1m
    input_series:
      - { series: 'baton_raft_is_leader{instance="r1"}', values: '0x20' }
      - { series: 'baton_raft_is_leader{instance="r2"}', values: '0x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonNoLeader
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: The cluster has no leader, so cold starts and deployments fail.
  - name: BatonNoLeader stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_raft_is_leader{instance="r1"}', values: '0x20' }
      - { series: 'baton_raft_is_leader{instance="r2"}', values: '1x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonNoLeader }]
  - name: BatonReplicasUnreachable fires
    interval: 1m
    input_series:
      - { series: 'baton_raft_is_leader{instance="r1"}', values: '1 stale' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonReplicasUnreachable
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: No replica can be scraped.
  - name: BatonReplicasUnreachable stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_raft_is_leader{instance="r1"}', values: '1x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonReplicasUnreachable }]
  - name: BatonFrequentElections fires
    interval: 1m
    input_series:
      - { series: 'baton_raft_term{instance="r1"}', values: '1+1x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonFrequentElections
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: The leader changes often. Check the network and the CPU of the replicas.
  - name: BatonFrequentElections stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_raft_term{instance="r1"}', values: '1x10 2x10' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonFrequentElections }]
  - name: BatonReplicaBehind fires
    interval: 1m
    input_series:
      - { series: 'baton_raft_commit_index{instance="r1"}', values: '5000x20' }
      - { series: 'baton_raft_applied_index{instance="r2"}', values: '10x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonReplicaBehind
        exp_alerts:
          - exp_labels: { severity: warning, instance: r2 }
            exp_annotations:
              summary: Replica r2 is far behind the leader.
  - name: BatonReplicaBehind stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_raft_commit_index{instance="r1"}', values: '5000x20' }
      - { series: 'baton_raft_applied_index{instance="r2"}', values: '4990x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonReplicaBehind }]
  - name: BatonNotReconciled fires
    interval: 1m
    input_series:
      - { series: 'baton_reconciled', values: '0x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonNotReconciled
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: The leader has not finished rebuilding its state.
  - name: BatonNotReconciled stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_reconciled', values: '1x19 0' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonNotReconciled }]
  - name: BatonNoWorkers fires
    interval: 1m
    input_series:
      - { series: 'baton_workers', values: '0x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonNoWorkers
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: No worker is alive.
  - name: BatonNoWorkers stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_workers', values: '2x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonNoWorkers }]
  - name: BatonNoDataPlanes fires
    interval: 1m
    input_series:
      - { series: 'baton_data_planes', values: '0x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonNoDataPlanes
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: No data plane reports to the leader.
  - name: BatonNoDataPlanes stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_data_planes', values: '2x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonNoDataPlanes }]
  - name: BatonDataPlaneNotSynced fires
    interval: 1m
    input_series:
      - { series: 'baton_data_plane_synced{instance="d1"}', values: '0x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonDataPlaneNotSynced
        exp_alerts:
          - exp_labels: { severity: critical, instance: d1 }
            exp_annotations:
              summary: Data plane d1 has no tables, and returns 503.
  - name: BatonDataPlaneNotSynced stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_data_plane_synced{instance="d1"}', values: '0 1x19' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonDataPlaneNotSynced }]
  - name: BatonNoCapacity fires
    interval: 1m
    input_series:
      - { series: 'baton_data_plane_requests_total{outcome="no-capacity"}', values: '0+9x20' }
      - { series: 'baton_data_plane_requests_total{outcome="ok"}', values: '0+99x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonNoCapacity
        exp_alerts:
          - exp_labels: { severity: warning, outcome: no-capacity }
            exp_annotations:
              summary: Requests are refused with no-capacity. Run baton top -o wide for the reasons.
  - name: BatonNoCapacity stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_data_plane_requests_total{outcome="no-capacity"}', values: '9x20' }
      - { series: 'baton_data_plane_requests_total{outcome="ok"}', values: '0+99x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonNoCapacity }]
  - name: BatonFunctionErrors fires
    interval: 1m
    input_series:
      - {
          series: 'baton_function_requests_total{function="shop",revision="2",status="2xx"}',
          values: '0+80x20',
        }
      - {
          series: 'baton_function_requests_total{function="shop",revision="2",status="5xx"}',
          values: '0+20x20',
        }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonFunctionErrors
        exp_alerts:
          - exp_labels: { severity: warning, function: shop, revision: '2' }
            exp_annotations:
              summary: Revision 2 of shop fails more than 5 % of its requests.
  - name: BatonFunctionErrors stays quiet
    interval: 1m
    input_series:
      - {
          series: 'baton_function_requests_total{function="shop",revision="2",status="2xx"}',
          values: '0+800x20',
        }
      - {
          series: 'baton_function_requests_total{function="shop",revision="2",status="5xx"}',
          values: '0+20x20',
        }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonFunctionErrors }]
  - name: BatonFunctionAbandoned fires
    interval: 1m
    input_series:
      - {
          series: 'baton_function_requests_total{function="shop",revision="2",status="4xx"}',
          values: '0+100x20',
        }
      - { series: 'baton_function_abandoned_total{function="shop",revision="2"}', values: '0+80x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonFunctionAbandoned
        exp_alerts:
          - exp_labels: { severity: warning, function: shop, revision: '2' }
            exp_annotations:
              summary: Most callers of revision 2 of shop leave before the response.
  - name: Abandoned requests beside successes are long polls, unless requests wait for a sandbox
    interval: 1m
    input_series:
      - {
          series: 'baton_function_requests_total{function="shop",revision="2",status="2xx"}',
          values: '0+1x30',
        }
      - {
          series: 'baton_function_requests_total{function="shop",revision="2",status="4xx"}',
          values: '0+80x30',
        }
      - { series: 'baton_function_abandoned_total{function="shop",revision="2"}', values: '0+80x30' }
      - { series: 'baton_function_queued{function="shop",revision="2"}', values: '0x20 3x9' }
    alert_rule_test:
      - { eval_time: 20m, alertname: BatonFunctionAbandoned }
      - eval_time: 30m
        alertname: BatonFunctionAbandoned
        exp_alerts:
          - exp_labels: { severity: warning, function: shop, revision: '2' }
            exp_annotations:
              summary: Most callers of revision 2 of shop leave before the response.
  - name: BatonFunctionAbandoned stays quiet
    interval: 1m
    input_series:
      - {
          series: 'baton_function_requests_total{function="shop",revision="2",status="4xx"}',
          values: '0+100x20',
        }
      - { series: 'baton_function_abandoned_total{function="shop",revision="2"}', values: '0+20x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonFunctionAbandoned }]
  - name: BatonFunctionQueueing fires
    interval: 1m
    input_series:
      - { series: 'baton_function_queued{function="shop",revision="2"}', values: '7x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonFunctionQueueing
        exp_alerts:
          - exp_labels: { severity: warning, function: shop }
            exp_annotations:
              summary: Requests to shop keep waiting for a sandbox.
  - name: BatonFunctionQueueing stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_function_queued{function="shop",revision="2"}', values: '0x18 7 7' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonFunctionQueueing }]
  - name: BatonProcessCrashLoop fires
    interval: 1m
    input_series:
      - {
          series: 'baton_process_failures{instance="r1",function="shop",process="jobs"}',
          values: '2+2x17 stale',
        }
      - {
          series: 'baton_process_failures{instance="r2",function="shop",process="jobs"}',
          values: '_x18 0 5 7',
        }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonProcessCrashLoop
        exp_alerts:
          - exp_labels: { severity: warning, function: shop, process: jobs }
            exp_annotations:
              summary: Process jobs of shop keeps exiting. Run baton logs shop.
  - name: BatonProcessCrashLoop stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_process_failures{instance="r1",function="shop",process="jobs"}', values: '1x20' }
      - {
          series: 'baton_process_failures{instance="r1",function="shop",process="clock"}',
          values: '0x17 3 0 0',
        }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonProcessCrashLoop }]
  - name: BatonProcessBelowCount fires
    interval: 1m
    input_series:
      - { series: 'baton_process_wanted{instance="r1",function="shop",process="jobs"}', values: '3x20' }
      - { series: 'baton_process_running{instance="r1",function="shop",process="jobs"}', values: '2x20' }
      - { series: 'baton_process_failures{instance="r1",function="shop",process="jobs"}', values: '0x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonProcessBelowCount
        exp_alerts:
          - exp_labels: { severity: warning, function: shop, process: jobs }
            exp_annotations:
              summary: Process jobs of shop lacks instances. Run baton describe shop.
  - name: BatonProcessBelowCount stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_process_wanted{instance="r1",function="shop",process="jobs"}', values: '3x20' }
      - { series: 'baton_process_running{instance="r1",function="shop",process="jobs"}', values: '3x10 2x9' }
      - { series: 'baton_process_wanted{instance="r1",function="shop",process="clock"}', values: '1x20' }
      - { series: 'baton_process_running{instance="r1",function="shop",process="clock"}', values: '0x20' }
      - { series: 'baton_process_failures{instance="r1",function="shop",process="clock"}', values: '9x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonProcessBelowCount }]
  - name: BatonCallsDelayed fires
    interval: 1m
    input_series:
      - { series: 'baton_calls_oldest_age_seconds{function="shop"}', values: '900+60x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonCallsDelayed
        exp_alerts:
          - exp_labels: { severity: warning, function: shop }
            exp_annotations:
              summary: An asynchronous call of shop has been open for more than 15 minutes.
  - name: BatonCallsDelayed stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_calls_oldest_age_seconds{function="shop"}', values: '30x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonCallsDelayed }]
  - name: BatonDeadLetters fires
    interval: 1m
    input_series:
      - { series: 'baton_calls_dead_letters{function="shop"}', values: '_x15 1x5' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonDeadLetters
        exp_alerts:
          - exp_labels: { severity: warning, function: shop }
            exp_annotations:
              summary: Asynchronous calls of shop have failed for good. Run baton calls list shop --failed.
  - name: BatonDeadLetters stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_calls_dead_letters{function="shop"}', values: '1x10 stale' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonDeadLetters }]
  - name: BatonQueueAlmostFull fires
    interval: 1m
    input_series:
      - { series: 'baton_queue_fill_ratio', values: '0.65x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonQueueAlmostFull
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: The store of asynchronous calls is more than 60 % full, and refuses calls from 75 %. Run baton calls usage.
  - name: BatonCallsRefused fires
    interval: 1m
    input_series:
      - { series: 'baton_data_plane_requests_total{outcome="backlog-full"}', values: '0+10x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonCallsRefused
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: Asynchronous calls are refused because a backlog is full. Run baton calls usage.
  - name: BatonCallsRefused stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_data_plane_requests_total{outcome="backlog-full"}', values: '10x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonCallsRefused }]
  - name: BatonQueueAlmostFull stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_queue_fill_ratio', values: '0.5x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonQueueAlmostFull }]
  - name: BatonQueueFailing fires
    interval: 1m
    input_series:
      - { series: 'baton_problems{instance="r1",kind="queue"}', values: '1x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonQueueFailing
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: The queue fails, lacks a copy, or has lost calls. Run baton status for the cause.
  - name: BatonQueueFailing stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_problems{instance="r1",kind="queue"}', values: '0x20' }
      - { series: 'baton_problems{instance="r1",kind="disk"}', values: '1x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonQueueFailing }]
  - name: BatonProblem fires
    interval: 1m
    input_series:
      - { series: 'baton_problems{instance="r1",kind="disk"}', values: '1x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonProblem
        exp_alerts:
          - exp_labels: { severity: warning, kind: disk }
            exp_annotations:
              summary: A check of the kind disk fails. Run baton status for the host and the cause.
  - name: BatonProblem stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_problems{instance="r1",kind="disk"}', values: '0x20' }
      - { series: 'baton_problems{instance="r1",kind="queue"}', values: '1x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonProblem }]
  - name: BatonFunctionFailing fires
    interval: 1m
    input_series:
      - { series: 'baton_function_failing{instance="r1",function="shop"}', values: '0x5 1x15' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonFunctionFailing
        exp_alerts:
          - exp_labels: { severity: warning, function: shop }
            exp_annotations:
              summary: Requests to shop keep failing. Run baton requests shop --failed.
  - name: BatonFunctionFailing stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_function_failing{instance="r1",function="shop"}', values: '0x20' }
    alert_rule_test:
      - { eval_time: 20m, alertname: BatonFunctionFailing }
  - name: BatonFunctionCrashes fires
    interval: 1m
    input_series:
      - {
          series: 'baton_function_crashes_total{instance="r1",function="shop"}',
          values: '0x13 1 1 2 2 3 3 3',
        }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonFunctionCrashes
        exp_alerts:
          - exp_labels: { severity: warning, function: shop }
            exp_annotations:
              summary: Function shop keeps crashing, or is killed for memory. Run baton logs shop.
  - name: BatonFunctionCrashes stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_function_crashes_total{instance="r1",function="shop"}', values: '0x13 3x3 4x3' }
    alert_rule_test:
      - { eval_time: 20m, alertname: BatonFunctionCrashes }
  - name: BatonFunctionCrashes does not take a restart of the leader for a third crash
    interval: 1m
    input_series:
      - {
          series: 'baton_function_crashes_total{instance="r1",function="shop"}',
          values: '0x13 1 2 stale 0x3',
        }
    alert_rule_test:
      - { eval_time: 20m, alertname: BatonFunctionCrashes }
  - name: BatonBacklogFull fires
    interval: 1m
    input_series:
      - { series: 'baton_calls_backlog_full{instance="r1",function="shop"}', values: '0x5 1x15' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonBacklogFull
        exp_alerts:
          - exp_labels: { severity: warning, function: shop }
            exp_annotations:
              summary: The backlog of shop is full, and refuses asynchronous calls. Run baton calls usage.
  - name: BatonBacklogFull stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_calls_backlog_full{instance="r1",function="shop"}', values: '0x18 1 1' }
    alert_rule_test:
      - { eval_time: 20m, alertname: BatonBacklogFull }
  - name: The rules wait for planned work, until it is overdue
    interval: 1m
    input_series:
      - { series: 'baton_problems{instance="r1",kind="worker"}', values: '1x20' }
      - { series: 'baton_planned_problems{instance="r1",kind="worker"}', values: '1x10 0x9' }
      - { series: 'baton_problems{instance="r1",kind="queue"}', values: '1x20' }
      - { series: 'baton_planned_problems{instance="r1",kind="queue"}', values: '1x10 0x9' }
      - { series: 'baton_problems{instance="r1",kind="capacity"}', values: '1x20' }
      - { series: 'baton_planned_problems{instance="r1",kind="capacity"}', values: '1x10 0x9' }
      - { series: 'baton_workers{instance="r1"}', values: '0x20' }
    alert_rule_test:
      - { eval_time: 10m, alertname: BatonProblem }
      - { eval_time: 10m, alertname: BatonQueueFailing }
      - { eval_time: 10m, alertname: BatonNoWorkers }
      - eval_time: 13m
        alertname: BatonProblem
        exp_alerts:
          - exp_labels: { severity: warning, kind: worker }
            exp_annotations:
              summary: A check of the kind worker fails. Run baton status for the host and the cause.
          - exp_labels: { severity: warning, kind: capacity }
            exp_annotations:
              summary: A check of the kind capacity fails. Run baton status for the host and the cause.
  - name: Planned work does not hide the failure of another host
    interval: 1m
    input_series:
      - { series: 'baton_problems{instance="r1",kind="worker"}', values: '2x20' }
      - { series: 'baton_planned_problems{instance="r1",kind="worker"}', values: '1x20' }
    alert_rule_test:
      - eval_time: 3m
        alertname: BatonProblem
        exp_alerts:
          - exp_labels: { severity: warning, kind: worker }
            exp_annotations:
              summary: A check of the kind worker fails. Run baton status for the host and the cause.
  - name: Spread, headroom and mixed versions get the time of the built-in alerts
    interval: 1m
    input_series:
      - { series: 'baton_problems{instance="r1",kind="spread"}', values: '1x70' }
      - { series: 'baton_problems{instance="r1",kind="headroom"}', values: '1x70' }
      - { series: 'baton_problems{instance="r1",kind="versions"}', values: '1x70' }
    alert_rule_test:
      - { eval_time: 4m, alertname: BatonProblem }
      - eval_time: 59m
        alertname: BatonProblem
        exp_alerts:
          - exp_labels: { severity: warning, kind: spread }
            exp_annotations:
              summary: A check of the kind spread fails. Run baton status for the host and the cause.
          - exp_labels: { severity: warning, kind: headroom }
            exp_annotations:
              summary: A check of the kind headroom fails. Run baton status for the host and the cause.
      - eval_time: 61m
        alertname: BatonProblem
        exp_alerts:
          - exp_labels: { severity: warning, kind: spread }
            exp_annotations:
              summary: A check of the kind spread fails. Run baton status for the host and the cause.
          - exp_labels: { severity: warning, kind: headroom }
            exp_annotations:
              summary: A check of the kind headroom fails. Run baton status for the host and the cause.
          - exp_labels: { severity: warning, kind: versions }
            exp_annotations:
              summary: A check of the kind versions fails. Run baton status for the host and the cause.
  - name: BatonWorkerDisconnected fires
    interval: 1m
    input_series:
      - { series: 'baton_worker_connected{instance="w1"}', values: '0x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonWorkerDisconnected
        exp_alerts:
          - exp_labels: { severity: warning, instance: w1 }
            exp_annotations:
              summary: Worker w1 is not connected to NATS.
  - name: BatonWorkerDisconnected stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_worker_connected{instance="w1"}', values: '1x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonWorkerDisconnected }]
  - name: BatonWorkerStartsFailing fires
    interval: 1m
    input_series:
      - { series: 'baton_worker_starts_total{instance="w1",result="failed"}', values: '0+2x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonWorkerStartsFailing
        exp_alerts:
          - exp_labels: { severity: warning, instance: w1 }
            exp_annotations:
              summary: Sandboxes keep failing to start on w1. Run baton events --kind start-failed.
  - name: BatonWorkerStartsFailing stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_worker_starts_total{instance="w1",result="failed"}', values: '0x18 1 1' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonWorkerStartsFailing }]
  - name: BatonWorkerMemoryHigh fires
    interval: 1m
    input_series:
      - { series: 'baton_worker_memory_bytes{instance="w1"}', values: '95x20' }
      - { series: 'baton_worker_memory_capacity_bytes{instance="w1"}', values: '100x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonWorkerMemoryHigh
        exp_alerts:
          - exp_labels: { severity: warning, instance: w1 }
            exp_annotations:
              summary: Sandboxes use more than 90 % of the memory of worker w1.
  - name: BatonWorkerMemoryHigh stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_worker_memory_bytes{instance="w1"}', values: '50x20' }
      - { series: 'baton_worker_memory_capacity_bytes{instance="w1"}', values: '100x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonWorkerMemoryHigh }]
  - name: BatonCertificateExpiresSoon fires
    interval: 1m
    input_series:
      - {
          series: 'baton_cluster_certificate_expiry_timestamp_seconds{instance="r1",owner="w1",kind="process"}',
          values: '1728000x20',
        } # 20 days
      - {
          series: 'baton_certificate_expiry_timestamp_seconds{instance="r1",kind="process"}',
          values: '25920000x20',
        } # 300 days
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonCertificateExpiresSoon
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: A certificate expires in less than 21 days. Run baton status for its owner.
  - name: BatonCertificateExpiresSoon stays quiet
    interval: 1m
    input_series:
      - {
          series: 'baton_cluster_certificate_expiry_timestamp_seconds{instance="r1",owner="w1",kind="process"}',
          values: '5097600x20',
        } # 59 days
      - {
          series: 'baton_certificate_expiry_timestamp_seconds{instance="r1",kind="process"}',
          values: '31536000x20',
        } # 365 days
    alert_rule_test: [{ eval_time: 20m, alertname: BatonCertificateExpiresSoon }]
  - name: BatonCertificateExpiresNow fires
    interval: 1m
    input_series:
      - {
          series: 'baton_certificate_expiry_timestamp_seconds{instance="r1",kind="process"}',
          values: '172800x20',
        } # 2 days
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonCertificateExpiresNow
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: A certificate expires in less than 3 days, or has expired. Run baton status for its owner.
  - name: BatonCertificateExpiresNow stays quiet
    interval: 1m
    input_series:
      - {
          series: 'baton_cluster_certificate_expiry_timestamp_seconds{instance="r1",owner="w1",kind="process"}',
          values: '1728000x20',
        } # 20 days
      - {
          series: 'baton_certificate_expiry_timestamp_seconds{instance="r1",kind="process"}',
          values: '1728000x20',
        } # 20 days
    alert_rule_test: [{ eval_time: 20m, alertname: BatonCertificateExpiresNow }]
  - name: BatonHttpsRenewalFailing fires
    interval: 1m
    input_series:
      - { series: 'baton_https_certificates{instance="r1",state="renewal-failing"}', values: '1x30 0 1x40' }
    alert_rule_test:
      - eval_time: 70m
        alertname: BatonHttpsRenewalFailing
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: A certificate for callers is not being renewed. Run baton cert list for the reason.
  - name: BatonHttpsRenewalFailing stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_https_certificates{instance="r1",state="renewal-failing"}', values: '1x20 0x50' }
      - { series: 'baton_https_certificates{instance="r1",state="waiting-for-dns"}', values: '1x70' }
    alert_rule_test: [{ eval_time: 70m, alertname: BatonHttpsRenewalFailing }]
  - name: BatonHttpsCertificateExpired fires
    interval: 1m
    input_series:
      - { series: 'baton_https_certificates{instance="r1",state="expired"}', values: '1x20' }
    alert_rule_test:
      - eval_time: 20m
        alertname: BatonHttpsCertificateExpired
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: A certificate for callers has expired. Run baton cert list for the reason.
  - name: BatonHttpsCertificateExpired stays quiet
    interval: 1m
    input_series:
      - { series: 'baton_https_certificates{instance="r1",state="expired"}', values: '0x20' }
      - { series: 'baton_https_certificates{instance="r1",state="valid"}', values: '3x20' }
    alert_rule_test: [{ eval_time: 20m, alertname: BatonHttpsCertificateExpired }]
