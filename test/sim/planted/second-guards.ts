/**
 * Holes that are closed in two places, so that it takes two edits to open them. The second must break no rule under that plan by itself. A bug that its
 * plan merely does not reach any more needs a new plan, not a line here.
 */
import type { Edit } from './edit.js'

/** A unit that has begun from an older state starts again when a holder brings the later one. */
const LATER_STATE: Edit = {
  file: 'services/snapshots/copied-shelf.ts',
  find: 'return wasHolder &&',
  replace: 'return false &&',
}

/** Whoever is about to found a cluster alone says so, and awaits the answers. */
const NOTICE: Edit = { file: 'core/founding/founding.ts', find: 'needsNobody &&', replace: 'false &&' }

/** Where a later cluster has spoken is kept with the last members. */
const LATER_CLUSTER: Edit = {
  file: 'core/founding/later-cluster.ts',
  find: 'if (!this.hasChanged)',
  replace: 'if (true)',
}

/** By the titles of their bugs. */
export const SECOND_GUARDS: Readonly<Record<string, Edit>> = {
  // The end of the candidate's link leads to a call as well.
  'voter is bound to a dead stranger': {
    file: 'core/founding/nomination.ts',
    find: "calls.only('nomination', this.calledAt)",
    replace: '',
  },
  // The next beat tells the age of the stall anew.
  'clock jump adds to a stall': {
    file: 'transport/control/control-plane.ts',
    find: 'this.watcher.onPause()',
    replace: 'void 0',
  },
  // A lease that keeps a note is given back where too few answer.
  'mark is older than the quiet time': {
    file: 'core/downing/lease/side-confirmation.ts',
    find: '!this.lease.isSpare',
    replace: 'true',
  },
  // A member that has joined again remembers the same address.
  'copy takes the name in a cluster without seeds': {
    file: 'core/merge/cluster-search.ts',
    find: '...this.movedFrom()',
    replace: '',
  },
  'moved member is heard before a restart': LATER_CLUSTER,
  'sent to a founder that falls silent': LATER_CLUSTER,
  'founder wakes to old questions': NOTICE,
  'two newcomers are left alone': NOTICE,
  'two last members return together': NOTICE,
  'two that name nobody are left alone': NOTICE,
  'founder wakes before its holder is in': LATER_STATE,
  'founder stands still with an older state': LATER_STATE,
  'a new cluster does not wait for those who had snapshots in the last one': LATER_STATE,
  // Whoever was removed by an order is reckoned with until all know.
  'whom an operator downs on the smaller side stops counting': {
    file: 'core/quorum/voting-members.ts',
    find: "downReason !== 'none')",
    replace: "downReason !== 'none' && downReason !== 'operator')",
  },
  // Only a newcomer of 9bb8f11 drops the removal.
  'newcomer never knew who left': {
    file: 'core/state/replicated-state.ts',
    find: 'this.members.size === 0',
    replace: 'false',
  },
  'report is made in a view that lacks a removal': {
    file: 'core/state/replicated-state.ts',
    find: 'this.members.size === 0',
    replace: 'false',
  },
  // After 5 s whoever remembers stands, whomever the other one names.
  'only a newcomer remembers': {
    file: 'core/founding/nomination.ts',
    find: 'outsider?.named !== undefined',
    replace: 'outsider?.named === uid',
  },
  // The member's objection stands by itself while voters are silent.
  'newcomers name a founder beside their cluster': {
    file: 'core/founding/founding-votes.ts',
    find: 'this.quorum.isSilent(voter)',
    replace: 'false',
  },
  // All seeds that refuse are called, if less often.
  'only seed is back without its disk': {
    file: 'core/founding/silent-callees.ts',
    find: ', ...this.others()',
    replace: '',
  },
  // Every founder that remembers a cluster listens for a second.
  'founder dies after it has told of its cluster': {
    file: 'core/founding/founding.ts',
    find: 'this.outsiders.isHeardAt(address)) ? 0',
    replace: 'this.hasSpokenAt(address)) ? 0',
  },
  // Whoever makes room keeps the link to the one that is waiting for it.
  'place comes free in the last moment': {
    file: 'core/join/admission.ts',
    find: "this.env.calls.keep('welcome', peer.address)",
    replace: '',
  },
  'referee was no member': {
    file: 'core/founding/founding-quorum.ts',
    find: ' && !this.env.settings.wasRefereeAway',
    replace: '',
  },
}
