/**
 * Derives which members were downed, by whom, and when they rejoined. Replacement by a restart does not
 * count.
 */
import type { Uid } from '../../../core/model/address.js'
import type { Decision, Downed } from '../result.js'
import type { Happening } from './journal.js'

/** Bounds the report: every node on a losing side makes the same decision separately. */
const DECISIONS_MAX = 100

interface Fate {
  readonly nodeId: string
  readonly atMs: number
  readonly by: Set<string>
  endedMs?: number
}

/** Returns the downed incarnations in time order. */
export function fatesIn(happenings: readonly Happening[]): ReadonlyMap<Uid, Fate> {
  const fates = new Map<Uid, Fate>()
  const fateOf = ({ uid, nodeId }: { uid: Uid; nodeId: string }, atMs: number): Fate => {
    if (!fates.has(uid)) fates.set(uid, { nodeId, atMs, by: new Set() })
    return fates.get(uid)!
  }
  for (const happening of happenings.toSorted((a, b) => a.atMs - b.atMs)) {
    const { atMs, nodeId } = happening
    if (happening.type === 'ended' && happening.isUnasked) fateOf(happening, atMs).endedMs ??= atMs
    if (happening.type !== 'decided') continue
    for (const member of happening.down)
      fateOf(member, atMs).by.add(member.nodeId === nodeId ? 'itself' : nodeId)
  }
  return fates
}

/** Returns the downings and decisions since `fromMs`, with times relative to it. */
export function downingsSince(
  history: readonly Happening[],
  fromMs: number,
): { readonly downed: readonly Downed[]; readonly decisions: readonly Decision[] } {
  const happenings = history.filter(({ atMs }) => atMs >= fromMs).sort((a, b) => a.atMs - b.atMs)
  const after = (atMs: number | undefined): number | null =>
    atMs === undefined ? null : Math.round(atMs - fromMs)
  const joins = happenings.filter(({ type }) => type === 'joined')
  return {
    downed: [...fatesIn(happenings)].map(([uid, { nodeId, atMs, by, endedMs }]) => ({
      nodeId,
      by: [...by],
      afterMs: Math.round(atMs - fromMs),
      endedAfterMs: after(endedMs),
      backAfterMs: after(
        joins.find((join) => join.nodeId === nodeId && join.uid !== uid && join.atMs > atMs)?.atMs,
      ),
    })),
    decisions: happenings
      .flatMap((happening) => (happening.type === 'decided' ? [happening] : []))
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
