/** Merges the journals of all processes and derives the effects of each scenario. */
import type { Uid } from '../../../base/address.js'
import { FindingsLog } from '../dilation/findings-log.js'
import type { Consequences, Downed, Timeline } from '../result.js'
import { CallStats, firstSlotOf, type Spans } from './call-stats.js'
import { downingsIn, downingsSince } from './downings.js'
import type { Flow } from './flows.js'
import { type NodeEvent, type Notes, SLOT_MS } from './journal.js'
import { addCounts } from './latencies.js'
import { type ProcessSignal, unitFigures } from './owners.js'
import { TimelineLog } from './timeline-log.js'

export class Ledger {
  readonly calls: CallStats
  readonly timeline = new TimelineLog()
  private readonly nodeIds = new Map<Uid, string>()
  private readonly events: NodeEvent[] = []
  private readonly signals: ProcessSignal[] = []
  private readonly findings = new FindingsLog()
  private troubles: Record<string, number> = {}
  private counts: Record<string, number> = {}

  constructor(flows: readonly Flow[]) {
    this.calls = new CallStats(flows)
  }

  add({ calls, events, troubles, counts, findings }: Notes, wasPaused = false): void {
    // A pause that the test injects during a callback looks like a stall.
    if (findings !== undefined) this.findings.add(wasPaused ? { ...findings, stalls: [] } : findings)
    for (const some of calls) this.calls.add(some)
    for (const event of events) {
      this.events.push(event)
      this.nodeIds.set(event.uid, event.nodeId)
    }
    addCounts(this.troubles, troubles)
    addCounts(this.counts, counts)
  }

  signalled(type: ProcessSignal['type'], uids: readonly Uid[], atMs: number): void {
    for (const uid of uids) this.signals.push({ type, uid, atMs })
  }

  nodeIdsOf(uids: readonly Uid[]): string[] {
    return uids.map((uid) => this.nodeIds.get(uid) ?? uid)
  }

  /** Returns when each incarnation was downed. Later `unreachable` events are not false positives. */
  downedMs(): ReadonlyMap<Uid, number> {
    return new Map([...downingsIn(this.events)].map(([uid, { atMs }]) => [uid, atMs]))
  }

  /** Ends a scenario. Keeps the calls of its `after` phase as the next scenario's `before`. */
  close(spans: Spans): Consequences {
    const { fromMs, toMs, endMs } = spans
    const users = this.calls.figures(spans)
    const units = unitFigures([...this.events, ...this.signals], fromMs, endMs, (from, to, sinceMs, atMs) =>
      this.timeline.note(this.timeline.hasHit(from) ? 'moved' : 'rebalanced', [to], sinceMs, atMs, 1),
    )
    const { downed, decisions } = downingsSince(this.events, fromMs)
    const timeline = this.closeTimeline(spans, downed)
    const { troubles, counts } = this
    this.calls.forgetBefore(toMs)
    this.troubles = {}
    this.counts = Object.fromEntries(Object.keys(counts).map((name) => [name, 0]))
    const waitsMs = [users?.during.maxMs, users?.after.maxMs, units?.ownerlessMs].flatMap((ms) => ms ?? [])
    const stoodStillMs = waitsMs.length === 0 ? undefined : Math.round(Math.max(...waitsMs))
    const findings = this.findings.take()
    return { timeline, downed, decisions, users, units, stoodStillMs, troubles, counts, findings }
  }

  private closeTimeline(spans: Spans, downed: readonly Downed[]): Timeline {
    const { timeline } = this
    const { fromMs, endMs } = spans
    for (const { nodeId, afterMs } of downed) timeline.note('downed', [nodeId], fromMs + afterMs)
    for (const { type, nodeId, atMs } of this.events)
      if (type === 'joined' && atMs >= fromMs) timeline.note('joined', [nodeId], atMs)
    for (const { kind, dueMs, count } of this.calls.affected(spans))
      timeline.note(kind, [], dueMs, dueMs + SLOT_MS, count)
    return timeline.close(fromMs, endMs, firstSlotOf(spans) * SLOT_MS)
  }
}
