/**
 * Writes roll calls and answers to the replicated state (rule D5 in `docs/internals/membership-protocol.md`).
 *
 * A small cluster answers in presences (`PresenceEntry`), and a large one in bitmaps. Members can disagree
 * on the cluster's size. So once any member has answered a roll call in its presence, all members do.
 *
 * A roll call is a numbered, cluster-wide liveness probe (`roll-call.ts`).
 */
import type { Context } from '../context/context.js'

/**
 * A large cluster puts the number in this node's rows. In a presence, it would make all members answer there.
 */
export function openRollCall({ state, isLarge, self }: Context, rollCall: number): void {
  if (isLarge) state.putRows({ rows: state.rows.get(self)?.rows ?? [], rollCall })
  else state.putPresence({ ...state.ownPresence, rollCall })
}

/** Answers the newest roll call, unless this node has done so. */
export function answerRollCall(context: Context): void {
  const { state, self } = context
  const { rollCall, rollCallInPresences } = state.newest
  const own = state.ownPresence
  if (own.rollCall >= rollCall) return
  if (!context.isLarge || own.rollCall < rollCallInPresences) {
    // Repeating that number, and not a newer one, lets the cluster return to bitmaps when it has grown.
    state.putPresence({ ...own, rollCall: context.isLarge ? rollCallInPresences : rollCall })
    if (state.ownPresence.rollCall === rollCall) return
  }
  if (state.answers.of(self) < rollCall) state.answers.add(self, rollCall)
}
