/** Who was downed, by whom, and when it was a member again. Who is replaced by its own restart is not downed by anybody. */
import type { Uid } from '../../../core/model/address.js'
import type { Decision, Downed } from '../result.js'
import type { Happening } from './journal.js'

/** Each node of a losing side decides by itself: the first of them say what all say. */
const DECISIONS_MAX = 100

interface Fate {
  readonly nodeId: string
  readonly atMs: number
  readonly by: Set<string>
  endedMs?: number
}

/** By the incarnation, in the order in which it happened. */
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

/** Of what has happened since `fromMs`, and timed from then. */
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
