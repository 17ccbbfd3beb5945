/**
 * Derives which members were downed, by whom, and when they rejoined. Replacement by a restart does not
 * count.
 */
import type { Uid } from '../../../base/address.js'
import type { Decision, Downed } from '../result.js'
import type { NodeEvent } from './journal.js'

/** Bounds the report: every node on a losing side makes the same decision separately. */
const DECISIONS_MAX = 100

interface Downing {
  readonly nodeId: string
  readonly atMs: number
  readonly by: Set<string>
  endedMs?: number
}

/** Returns the downed incarnations in time order. */
export function downingsIn(events: readonly NodeEvent[]): ReadonlyMap<Uid, Downing> {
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
