/**
 * Holes that are closed in two places, so that it takes two edits to open them. The second must break no rule under that plan by itself. A bug that its
 * plan merely does not reach any more needs a new plan, not a line here.
 */
import type { Edit } from './build.js'

/** By the titles of their bugs. */
export const SECOND_GUARDS: Readonly<Record<string, Edit>> = {
  // Only a newcomer of 9bb8f11 drops the removal.
  'newcomer never knew who left': {
    file: 'core/state.ts',
    find: 'this.members.size === 0',
    replace: 'false',
  },
  'report is made in a view that lacks a removal': {
    file: 'core/state.ts',
    find: 'this.members.size === 0',
    replace: 'false',
  },
  // Whoever makes room keeps the link to the one that is waiting for it.
  'place comes free in the last moment': {
    file: 'core/admission.ts',
    find: "this.env.calls.keep('welcome', peer.address)",
    replace: '',
  },
}
