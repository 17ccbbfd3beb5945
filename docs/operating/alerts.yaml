# Alerts on the metrics of skein/prometheus, for `rule_files` of Prometheus. What each one means at length: monitoring.md.
# Times fit the default `stableAfterMs` of 20 s; with a longer one let the first three wait longer too.
# A node counts once, however many jobs scrape it.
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
            Its members do not all see each other, and each side may do what only one should. Compare `skein members` on the leaders.
            If the network is cut, mend it: two clusters that hear each other become one by themselves, unless SkeinOtherCluster says why not.

      - alert: SkeinOtherCluster
        expr: max by (skein_cluster) (skein_other_clusters) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'There are {{ $value }} other clusters that are named {{ $labels.skein_cluster }}'
          runbook: >-
            They hear each other and have not become one. `skein explain` says why: their members are configured differently, one was founded by an older release, or
            `onOtherCluster` is `tell`. Put that right and restart the members of the smaller one; or give one of the two another name.

      - alert: SkeinMemberUnreachable
        expr: max by (skein_cluster) (skein_unreachable_duration_seconds) > 60
        labels:
          severity: critical
        annotations:
          summary: 'A member of {{ $labels.skein_cluster }} has been unreachable for {{ $value | humanizeDuration }}, and nobody has decided on it'
          runbook: >-
            Until then nobody can join or leave. `skein explain` names the member, who cannot reach it, and what downing waits for. If its process
            is gone for good, `skein down <node>`; if it lives, mend the network and it comes back by itself.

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
          summary: 'The members of {{ $labels.skein_cluster }} have not agreed for {{ $value | humanizeDuration }}'
          runbook: >-
            Joins and departures wait meanwhile. `skein explain` on the leader says who stands in the way, and why: unreachable, stalled, or not heard of.

      - alert: SkeinNodeNotReady
        expr: min by (skein_cluster, skein_node) (skein_ready) == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'The process of {{ $labels.skein_node }} runs, and is no working member of {{ $labels.skein_cluster }}'
          runbook: >-
            It has not joined yet, was downed or quarantined, has left, or is held back after a long pause; `/health/ready` of its management server says which. After
            `rejoining` it comes back once it reaches its cluster. One that has closed never does: restart the process, and join with `rejoin: true` in future.

      # The range bridges restarts, between which Kubernetes waits up to five minutes. `for` is longer, so that one scrape is not enough.
      - alert: SkeinNodeNeverJoins
        expr: max by (skein_cluster, skein_node) (max_over_time(skein_in_cluster[7m])) == 0
        for: 8m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.skein_node }} has looked for cluster {{ $labels.skein_cluster }} for eight minutes'
          runbook: >-
            Restarting it does not help. `/health/ready` of its management server and its log say what it waits for: seeds that are silent or refuse it, a
            discovery that fails, or fewer contact points than are required.

      - alert: SkeinMemberStalled
        expr: max by (skein_cluster) (max_over_time(skein_stalled_duration_seconds[2m])) > 5
        labels:
          severity: warning
        annotations:
          summary: 'The JavaScript loop of a member of {{ $labels.skein_cluster }} has stood still for {{ $value | humanizeDuration }}'
          runbook: >-
            Its process lives and answered nobody meanwhile. After `maxLoopStallMs`, 30 s, it counts as unreachable. The line `stalled` in the log of any member names it; look
            there for synchronous work, garbage collection at the limit of the heap, or a processor quota that is used up.

      - alert: SkeinMembersDowned
        expr: max by (skein_cluster) (increase(skein_downing_decisions_total{decision!="downNothing"}[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: 'The downing strategy of {{ $labels.skein_cluster }} has ended memberships'
          runbook: >-
            The line `downingDecision` in the log of the node that decided says whom, and what was counted. See that their processes have been restarted: they
            come back as new incarnations.

      - alert: SkeinFalseSuspicions
        expr: max by (skein_cluster) (increase(skein_detection_mistakes_total[1h])) > 3
        labels:
          severity: warning
        annotations:
          summary: 'Members of {{ $labels.skein_cluster }} were reported unreachable and came back, {{ $value | humanize }} times in an hour'
          runbook: >-
            The network fails now and then, or processes stand still for longer than heartbeats forgive. `skein explain` shows whose beats are late;
            more patience is bought with a longer `detection.detectWithinMs`.

      - alert: SkeinMessagesLost
        expr: max by (skein_cluster, skein_node, reason) (rate(skein_dead_letters_total{reason!~"left|closed"}[3m])) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.skein_node }} has lost messages for five minutes: {{ $labels.reason }}'
          runbook: >-
            noHandler: a topic that nobody registered. unreachable, quarantined, peerReset: the other end is gone, see the alerts on members. outboxFull, refused: more
            is sent than taken, so wait for `drain()`. unhandled, expired, replaced: a session gave them up, see docs/guides/sessions.md. The events `deadLetter` in the log have peer and topic.
