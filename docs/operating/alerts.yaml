# Prometheus alerting rules for the metrics of skein/prometheus. Add this file to `rule_files`; see monitoring.md.
# The durations suit the default `stableAfterMs` of 20 s. If you raise it, raise those of the first four alerts too.
# The expressions count each node once, even if several jobs scrape it.
groups:
  - name: skein
    rules:
      - alert: SkeinClusterSplit
        expr: sum by (skein_cluster) (max by (skein_cluster, skein_node) (skein_is_leader)) > 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'Cluster {{ $labels.skein_cluster }} has {{ $value }} leaders'
          runbook: >-
            The cluster is partitioned or has split. Compare `skein members` on the leaders, and repair the
            network. Two clusters merge automatically once they can connect; if they do not, see
            SkeinOtherCluster.

      - alert: SkeinOtherCluster
        expr: max by (skein_cluster) (skein_other_clusters) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'There are {{ $value }} other clusters that are named {{ $labels.skein_cluster }}'
          runbook: >-
            The clusters can connect but have not merged. `skein explain` gives the reason: their
            configurations differ, or `onOtherCluster` is `tell`. Fix
            the cause and restart the smaller cluster, or rename one of them.

      - alert: SkeinMemberUnreachable
        expr: max by (skein_cluster) (skein_unreachable_duration_seconds) > 60
        labels:
          severity: critical
        annotations:
          summary: 'A member of {{ $labels.skein_cluster }} has been unreachable for {{ $value | humanizeDuration }} without being downed'
          runbook: >-
            Joins and leaves may be delayed meanwhile. `skein explain` shows the member, its observers and
            what downing waits for. If the process is gone, run `skein down <node>`. If it is running, repair
            the network and it recovers automatically.

      - alert: SkeinQuorumMissing
        expr: max by (skein_cluster, reason) (skein_authority_waiting) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Units, locks and elections of {{ $labels.skein_cluster }} are blocked ({{ $labels.reason }})
            {{- range printf "max by (peer) (skein_authority_missing{skein_cluster=%q}) > 0" $labels.skein_cluster | query }}, missing {{ .Labels.peer }}{{ end }}
          runbook: >-
            Run `skein explain` for details. Start the missing nodes with their data directories, repair the network, or
            restore access to the arbiter. If the nodes are lost for good, run `skein found` on one member, or
            `skein down-unreachable --force` while they are still members. Both give up state that only those nodes saved.

      - alert: SkeinConvergenceBlocked
        expr: max by (skein_cluster) (skein_convergence_blocked_seconds) > 120
        labels:
          severity: warning
        annotations:
          summary: 'The members of {{ $labels.skein_cluster }} have not converged for {{ $value | humanizeDuration }}'
          runbook: >-
            Joins and leaves may be delayed meanwhile. Run `skein explain` on the leader to see which members
            block convergence, and why.

      - alert: SkeinNodeNotReady
        expr: min by (skein_cluster, skein_node) (skein_ready) == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.skein_node }} of {{ $labels.skein_cluster }} is running but is not ready'
          runbook: >-
            The node has not joined, was removed, has left, is fenced after a pause, or has an expired
            certificate or a wrong shard count. A transport may still be in its `setup`, or have closed.
            `/health/ready` gives the reason. A rejoining node recovers once it reaches its cluster. A closed node needs a restart.

      # The range bridges restarts, between which Kubernetes waits up to five minutes. `for` is longer, so that one scrape is not enough.
      - alert: SkeinNodeNeverJoins
        expr: max by (skein_cluster, skein_node) (max_over_time(skein_in_cluster[7m])) == 0
        for: 8m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.skein_node }} has been unable to join {{ $labels.skein_cluster }} for eight minutes'
          runbook: >-
            A restart does not help. Check `/health/ready` and the log for the cause: seeds that do not answer
            or refuse the node, a failing discovery, or too few contact points.

      - alert: SkeinMemberStalled
        expr: max by (skein_cluster) (max_over_time(skein_stalled_duration_seconds[2m])) > 5
        labels:
          severity: warning
        annotations:
          summary: 'A member of {{ $labels.skein_cluster }} was stalled for {{ $value | humanizeDuration }}'
          runbook: >-
            The process is alive but handles no messages. After `maxLoopStallMs` (30 s by default) it counts
            as unreachable. The `stalled` event in the log of any other member names it. Look for synchronous
            work, garbage collection near the heap limit, CPU throttling, or a frozen process.

      - alert: SkeinMembersDowned
        expr: max by (skein_cluster) (increase(skein_downing_decisions_total{decision!="downNothing"}[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: 'The downing strategy of {{ $labels.skein_cluster }} has downed members'
          runbook: >-
            The `downingDecision` event in the log of the deciding node lists the members and the evidence.
            Check that they have restarted or rejoined.

      - alert: SkeinFalseSuspicions
        expr: max by (skein_cluster) (increase(skein_detection_mistakes_total[1h])) > 3
        labels:
          severity: warning
        annotations:
          summary: 'Members of {{ $labels.skein_cluster }} were reported unreachable and recovered {{ $value | humanize }} times in an hour'
          runbook: >-
            The failure detector reports false positives, because of packet loss or process pauses. `skein
            explain` shows the heartbeat delays. To tolerate them, raise `detection.detectWithinMs`.

      - alert: SkeinMessagesLost
        expr: max by (skein_cluster, skein_node, reason) (rate(skein_dead_letters_total{reason!~"left|closed|undone"}[3m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.skein_node }} has lost messages for five minutes: {{ $labels.reason }}'
          runbook: >-
            The `deadLetter` events in the log name the peer and topic. For noHandler, register a handler for
            the topic. For unreachable, quarantined or peerReset, check the peer. For outboxFull or refused,
            the sender is too fast and should await `drain()`. The reasons unhandled, expired and replaced
            mean that a reliable session abandoned the message.

      # In the next two alerts, `for` is as long as the range, so that one burst of errors is not enough.
      - alert: SkeinHandlerFailing
        expr: >-
          max by (skein_cluster, skein_node, unit, type) (sum without (code) (rate(skein_call_errors_total{direction="in"}[2m])))
          / max by (skein_cluster, skein_node, unit, type) (rate(skein_call_duration_seconds_count{direction="in"}[2m]))
          > 0.05
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'The handler of {{ $labels.type }} on {{ $labels.skein_node }} fails for {{ $value | humanizePercentage }} of its calls'
          runbook: >-
            The log of that node has the error with its stack, and `skein call` repeats a call. If the error is
            an ordinary answer, such as "not found", declare it in the message type, and it no longer counts.

      - alert: SkeinCallsFailing
        expr: >-
          max by (skein_cluster, skein_node, unit, type) (sum without (code) (rate(skein_call_errors_total{direction="out", code!~"ERR_SKEIN_REMOTE_ERROR|ERR_SKEIN_ABORTED"}[2m])))
          / max by (skein_cluster, skein_node, unit, type) (rate(skein_call_duration_seconds_count{direction="out"}[2m]))
          > 0.05
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanizePercentage }} of the calls of {{ $labels.type }} from {{ $labels.skein_node }} time out or are refused'
          runbook: >-
            These calls have failed after all their retries. The label `code` of skein_call_errors_total gives
            the cause, and the dashboard quotes the error. Without a cluster,
            skein_instance_call_errors_total and skein_instance_call_duration_seconds show which instance fails
            or is slow, and the caller's log says why it cannot connect.

      - alert: SkeinInstanceUnavailable
        expr: max by (skein_cluster, router, peer) (skein_instance_state{state=~"connecting|unreachable|rejected|stalled"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'Callers cannot use the instance {{ $labels.peer }} of {{ $labels.router }}'
          runbook: >-
            The label `state` of skein_instance_state and the caller's log give the cause. For rejected, compare
            the secret, the certificate and the name of both ends. For unreachable, check the process and the
            network, or remove the address. For stalled, look for a blocked event loop. For connecting, look for
            a `setup` that does not end.

      # In the next five alerts, the range bridges restarts and moves of a unit, which reset its metric.
      - alert: SkeinWorkWaiting
        expr: max by (skein_cluster) (max_over_time(skein_work_wait_seconds{reason!="holder"}[1m])) > 5
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: 'Shards, singletons or locks of {{ $labels.skein_cluster }} have been unavailable for minutes'
          runbook: >-
            Their calls wait or time out. `skein explain` names them under "waiting", with the cause: for
            example an owner that does not answer, saved state that is missing, code that fails to start, or no
            member that declares them.

      - alert: SkeinWorkFailing
        expr: max by (skein_cluster, reason) (max_over_time(skein_work_failing[1m])) > 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: 'Subscribers, units, entities or sessions of {{ $labels.skein_cluster }} keep failing: {{ $labels.reason }}'
          runbook: >-
            `skein explain` names them with their errors, and the log of their node has the stacks.

      - alert: SkeinSavesFailing
        expr: max by (skein_cluster, name) (max_over_time(skein_saves_failing[1m])) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The state of {{ $labels.name }} in {{ $labels.skein_cluster }} cannot be saved'
          runbook: >-
            Requests that need a save fail or wait, and a crash loses the unsaved changes. `skein explain` gives
            the node and the error under "unit faults". Repair the disks or the snapshot store. If it names
            entities, fix the code that makes their state invalid.

      - alert: SkeinAlarmsFailing
        expr: max by (skein_cluster, name) (max_over_time(skein_alarms_failing[1m])) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'Alarms of {{ $labels.name }} in {{ $labels.skein_cluster }} keep failing'
          runbook: >-
            `skein explain` gives the entities and the error under "unit faults". Repair the service that the
            `alarm` handler calls, or deploy a fix. The alarms stay saved, and skein retries each within 30 s.

      - alert: SkeinMessagesParked
        expr: max by (skein_cluster, name) (max_over_time(skein_messages_parked[1m])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'Messages of {{ $labels.name }} in {{ $labels.skein_cluster }} are parked'
          runbook: >-
            Their handler throws, and skein retries each within 30 s. `skein entities messages` lists them with
            their errors. Deploy a fix, or run `skein entities delete-message`.

      # A node remembers a failed start for five minutes. `for` is longer, so that one passing failure is not enough.
      - alert: SkeinEntitiesUnloadable
        expr: max by (skein_cluster, name) (skein_entities_unloadable) > 0
        for: 6m
        labels:
          severity: critical
        annotations:
          summary: 'Entities of {{ $labels.name }} in {{ $labels.skein_cluster }} cannot load'
          runbook: >-
            Their requests fail, and their stored state is intact. `skein explain` gives the entities and the
            error under "unit faults". Fix the schema, `migrate` or `start`, or repair the state with `skein
            entities`.

      - alert: SkeinHandlersHung
        expr: max by (skein_cluster, handler) (skein_handler_hang_seconds) > 60
        labels:
          severity: warning
        annotations:
          summary: 'The handler {{ $labels.handler }} in {{ $labels.skein_cluster }} has run for {{ $value | humanizeDuration }}'
          runbook: >-
            Later messages to the same entity or unit wait. `skein explain` names it under "unit faults". Give
            each call that the handler awaits a timeout, and look for entities that call each other.
