/**
 * Tells a weakly up member whether it can count on its membership. It ends when it reaches no member that is up
 * (`join/orphaned-joiner.ts`). Under manual downing, no joiner is promoted beside an unreachable voter, so a
 * rolling restart uses up the voters one by one (M3 in `docs/internals/membership-protocol.md`).
 */
import type { ReadonlyContext } from '../context/context.js'
import type { MemberEntry } from '../model/model.js'
import { collectSuspicions } from '../reachability/aggregate.js'

/** `last`: others have left, and at most one voter stays that nobody suspects. `none`: no reachable voter stays. */
export type StayingVoters = 'enough' | 'last' | 'none'

export function stayingVoters(context: ReadonlyContext): StayingVoters {
  const voters = context.voters.counted()
  const reachable = voters.filter(({ uid }) => !context.isUnreachable(uid))
  // A strategy downs the unreachable voters, and the last leavers then promote their successors.
  if (context.settings.downing.stableAfterMs > 0)
    return reachable.length === 0 && voters.length > 0 ? 'none' : 'enough'
  // A new member lacks the verdicts at first, but it has the suspicions on which the leader acted.
  const suspicions = collectSuspicions(context.state)
  const isSuspected = ({ uid }: MemberEntry) =>
    [...(suspicions.get(uid) ?? [])].some(
      ([by, status]) => status === 'unreachable' && !context.isUnreachable(by),
    )
  if (reachable.length === voters.length && !voters.some(isSuspected)) return 'enough'
  const staying = reachable.filter(({ status }) => status === 'up')
  if (staying.length === 0) return 'none'
  const hasSpare = staying.filter((voter) => !isSuspected(voter)).length > 1
  return hasSpare || !context.state.members.values().some(isDepartingVoter) ? 'enough' : 'last'
}

function isDepartingVoter({ upNumber, status, cause }: MemberEntry): boolean {
  return upNumber > 0 && (status === 'leaving' || status === 'exiting' || cause === 'left')
}
