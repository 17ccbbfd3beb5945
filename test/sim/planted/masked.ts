/**
 * Bugs whose plans no longer lead to them, since another fix changes the run before it gets there. That one is taken back with them, and must break
 * no rule by itself. This shows that the rule notices the bug, not that its plan would: whoever finds a plan that does strikes it off here.
 */
import type { Edit } from './build.js'

const edit = (file: string, find: string, replace: string): Edit => ({ file, find, replace })

const LINK_LOST = edit('core/admission.ts', "this.env.calls.keep('welcome', peer.address)", '')
const SEED_CALLED_SELDOM = edit('core/founding.ts', 'this.env.seeds.length === 1', 'false')
const STRANGERS_CALLED_SELDOM = edit(
  'core/meeting.ts',
  'this.unaware.choose(leads',
  'this.unaware.choose(false',
)
const LONGER_WAIT = edit('core/founding-quorum.ts', ' - this.spentMs(others)', '')
const SHORTER_WAIT_ALONE = edit('core/founding.ts', 'return this.isReferee() ?', 'return true ?')
const FORGETS_ON_WAKING = edit('core/pruning.ts', 'gapMs >= settings.fenceAfterMs', 'false')
const OLD_STALLS = edit('cluster/driver.ts', '!batch.some(isStall)', 'true')
const NAMES_THE_LEFT_OVER = edit('core/nomination.ts', 'return hasAsked ||', 'return true ||')
const ADMITS_ON_WAKING = edit('core/fence.ts', 'this.up && !this.hasOthers()', 'false')

/** By their titles. */
export const MASKED: Readonly<Record<string, readonly Edit[]>> = {
  'two newcomers are left alone': [SEED_CALLED_SELDOM],
  'copy on a newcomer never welcomed': [LINK_LOST, NAMES_THE_LEFT_OVER],
  'namesake is remembered as moved': [STRANGERS_CALLED_SELDOM],
  'voter is lost to a former member': [LINK_LOST, LONGER_WAIT],
  'leader wakes and forgets who has left': [ADMITS_ON_WAKING],
  'link outlives a removal': [LINK_LOST, FORGETS_ON_WAKING],
  'founder waits long for min members': [LINK_LOST, SEED_CALLED_SELDOM],
  'former holder comes late and first': [LINK_LOST, SEED_CALLED_SELDOM],
  'newcomer never knew who left': [LINK_LOST, FORGETS_ON_WAKING],
  'holder comes back and falls silent': [SHORTER_WAIT_ALONE],
  'room is made for one that has gone': [LINK_LOST, OLD_STALLS],
  'newcomer is known to newcomers only': [LINK_LOST, FORGETS_ON_WAKING],
  'disk returns with a state of the same version': [LINK_LOST, SEED_CALLED_SELDOM],
  'place comes free in the last moment': [LINK_LOST],
  'members wake after their referee is back': [LINK_LOST],
  'newcomer is up when it wakes': [LINK_LOST],
  'old beats let a restart pass': [LINK_LOST],
  'restart is removed and votes': [LINK_LOST],
  'owner that reaches nobody hands on': [LINK_LOST],
  'founder has the earliest clock': [LINK_LOST],
  'namesake keeps the latest clock out': [LINK_LOST],
}
