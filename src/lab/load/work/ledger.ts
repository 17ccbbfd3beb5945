/** Merges the journals of all processes and derives the effects of each scenario. */
import type { Uid } from '../../../base/address.js'
import { FindingsLog } from '../dilation/findings-log.js'
import type { Consequences, Decision, Downed, TimeBounds, Timeline, TimelineEvent } from '../result.js'
import { CallStats, firstSlotOf, type Spans } from './call-stats.js'
import type { Flow } from './flows.js'
import { type NodeEvent, type Notes, SLOT_MS } from './journal.js'
import { addCounts } from './latencies.js'
import { type ProcessSignal, unitFigures } from './owners.js'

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

// Derives which members were downed, by whom, and when they rejoined. Replacement by a restart does not
// count.

/** Bounds the report: every node on a losing side makes the same decision separately. */
const DECISIONS_MAX = 100

interface Downing {
  readonly nodeId: string
  readonly atMs: number
  readonly by: Set<string>
  endedMs?: number
}

/** Returns the downed incarnations in time order. */
function downingsIn(events: readonly NodeEvent[]): ReadonlyMap<Uid, Downing> {
  const downings = new Map<Uid, Downing>()
  const downingOf = ({ uid, nodeId }: { uid: Uid; nodeId: string }, atMs: number): Downing => {
    if (!downings.has(uid)) downings.set(uid, { nodeId, atMs, by: new Set() })
    return downings.get(uid)!
  }
  for (const event of events.toSorted((a, b) => a.atMs - b.atMs)) {
    const { atMs, nodeId } = event
    if (event.type === 'ended' && event.isUnasked) downingOf(event, atMs).endedMs ??= atMs
    if (event.type !== 'decided') continue
    for (const member of event.down)
      downingOf(member, atMs).by.add(member.nodeId === nodeId ? 'itself' : nodeId)
  }
  return downings
}

/** Returns the downings and decisions since `fromMs`, with times relative to it. */
export function downingsSince(
  history: readonly NodeEvent[],
  fromMs: number,
): { readonly downed: readonly Downed[]; readonly decisions: readonly Decision[] } {
  const events = history.filter(({ atMs }) => atMs >= fromMs).sort((a, b) => a.atMs - b.atMs)
  const after = (atMs: number | undefined): number | null =>
    atMs === undefined ? null : Math.round(atMs - fromMs)
  const joins = events.filter(({ type }) => type === 'joined')
  return {
    downed: [...downingsIn(events)].map(([uid, { nodeId, atMs, by, endedMs }]) => ({
      nodeId,
      by: [...by],
      afterMs: Math.round(atMs - fromMs),
      endedAfterMs: after(endedMs),
      backAfterMs: after(
        joins.find((join) => join.nodeId === nodeId && join.uid !== uid && join.atMs > atMs)?.atMs,
      ),
    })),
    decisions: events
      .flatMap((event) => (event.type === 'decided' ? [event] : []))
      .map(({ atMs, nodeId, strategy, decision, why, down }) => {
        return {
          afterMs: Math.round(atMs - fromMs),
          by: nodeId,
          strategy,
          decision,
          members: down.length,
          why,
        }
      })
      .sort((a, b) => b.members - a.members)
      .slice(0, DECISIONS_MAX)
      .sort((a, b) => a.afterMs - b.afterMs),
  }
}

type Kind = TimelineEvent['kind']

interface Entry {
  fromMs: number
  untilMs: number
  count: number
  readonly nodes: Set<string>
}

/** Collects the timeline of the current scenario. Times use the test clock until `close`. */
class TimelineLog {
  timedFromMs: number | undefined
  bounds: TimeBounds | undefined
  private readonly entries = new Map<Kind, Entry>()
  private testStartMs: number | undefined

  /** Extends the event of this kind, so that the size of a timeline does not depend on its duration. */
  note(kind: Kind, nodes: readonly string[], fromMs: number, untilMs = fromMs, count = 0): void {
    const entry = this.entries.get(kind) ?? { fromMs, untilMs, count: 0, nodes: new Set() }
    this.entries.set(kind, entry)
    entry.fromMs = Math.min(entry.fromMs, fromMs)
    entry.untilMs = Math.max(entry.untilMs, untilMs)
    entry.count += count
    for (const nodeId of nodes) entry.nodes.add(nodeId)
  }

  /** True if the scenario has disturbed this node, or others have suspected it. */
  hasHit(nodeId: string): boolean {
    return [...this.entries].some(
      ([kind, { nodes }]) => kind !== 'moved' && kind !== 'rebalanced' && nodes.has(nodeId),
    )
  }

  /** Ends the scenario that started at `startMs`. */
  close(startMs: number, endMs: number, callsFromMs: number): Timeline {
    this.testStartMs ??= startMs
    const after = (atMs: number): number => Math.round(atMs - startMs)
    const events = [...this.entries].map(([kind, { fromMs, untilMs, count, nodes }]) => ({
      kind,
      fromMs: after(fromMs),
      untilMs: after(untilMs),
      nodes: [...nodes],
      count,
    }))
    const timeline = {
      startMs: Math.round(startMs - this.testStartMs),
      durationMs: after(endMs),
      timedFromMs: after(this.timedFromMs ?? startMs),
      callsFromMs: after(callsFromMs),
      events: events.sort((a, b) => a.fromMs - b.fromMs),
      bounds: this.bounds,
    }
    this.entries.clear()
    this.timedFromMs = undefined
    this.bounds = undefined
    return timeline
  }
}
