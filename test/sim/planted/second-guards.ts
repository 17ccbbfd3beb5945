/**
 * Bugs whose plans no longer lead to them, since another fix changes the run before it gets there. That one is taken back with them, and must break
 * no rule by itself. This shows that the rule notices the bug, not that its plan would: whoever finds a plan that does strikes it off here.
 */
import type { Edit } from './build.js'

const edit = (file: string, find: string, replace: string): Edit => ({ file, find, replace })

const LINK_LOST = edit('core/admission.ts', "this.env.calls.keep('welcome', peer.address)", '')
const SEED_CALLED_SELDOM = edit('core/founding.ts', 'this.env.seeds.length === 1', 'false')
const FORGETS_ON_WAKING = edit('core/pruning.ts', 'gapMs >= settings.fenceAfterMs', 'false')

/** By their titles. */
export const MASKED: Readonly<Record<string, readonly Edit[]>> = {
  'link outlives a removal': [LINK_LOST, FORGETS_ON_WAKING],
  'newcomer never knew who left': [LINK_LOST, FORGETS_ON_WAKING],
  'newcomer is known to newcomers only': [LINK_LOST, FORGETS_ON_WAKING],
  'disk returns with a state of the same version': [LINK_LOST, SEED_CALLED_SELDOM],
  'place comes free in the last moment': [LINK_LOST],
  'owner that reaches nobody hands on': [LINK_LOST],
  'namesake keeps the latest clock out': [LINK_LOST],
}
