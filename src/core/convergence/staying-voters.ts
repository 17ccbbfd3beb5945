/**
 * Tells a weakly up member whether it can count on its membership. It ends when it reaches no member that is up
 * (`join/orphaned-joiner.ts`). Under manual downing, no joiner is promoted beside an unreachable voter, so a
 * rolling restart uses up the voters one by one (M3 in `docs/internals/membership-protocol.md`).
 */
import type { ReadonlyContext } from '../context/context.js'
import type { MemberEntry } from '../model/model.js'

/** `last`: others have left, and one reachable voter stays. `none`: no reachable voter stays. */
export type StayingVoters = 'enough' | 'last' | 'none'

export function stayingVoters(context: ReadonlyContext): StayingVoters {
  const voters = context.voters.counted()
  const reachable = voters.filter(({ uid }) => !context.isUnreachable(uid))
  if (reachable.length === voters.length) return 'enough'
  // A strategy downs the unreachable voters, and the last leavers then promote their successors.
  if (context.settings.downing.stableAfterMs > 0) return reachable.length > 0 ? 'enough' : 'none'
  const staying = reachable.filter(({ status }) => status === 'up').length
  if (staying === 0) return 'none'
  return staying === 1 && context.state.members.values().some(isDepartingVoter) ? 'last' : 'enough'
}

function isDepartingVoter({ upNumber, status, cause }: MemberEntry): boolean {
  return upNumber > 0 && (status === 'leaving' || status === 'exiting' || cause === 'left')
}
