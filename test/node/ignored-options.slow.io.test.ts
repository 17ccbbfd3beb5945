/** Every call treats a value that is neither an object nor a function like empty options. */
import { expect, onTestFinished, test } from 'vitest'
import { resolveManagementOptions } from '../../src/operate/management/options.js'
import { REJECTING, THROWING } from './option-calls.js'
import { closeSubjects, openSubjects, refusalOf } from './option-subjects.js'

/** What `map`, `forEach`, a timer or an emitter may pass. */
const VALUES = [0, 1, 5000, '', 'fast', true, false, null, 1n, Symbol('key'), ['p', 'q']]

/** These would bind the default port of the management server. */
const BINDING = /^(serve|open)Management/
/** These arguments are no options, or may be a member. A mistake in `leave` must not make this node leave. */
const OTHER_ARGUMENTS = ['optionsFromEnv env', 'Membership.leave itself']
/** These cannot be repeated on the same subjects. */
const ONE_SHOT =
  /shutdown|leave|restart|handle|register|Transport.on|TestCluster.add|Cluster.(host|singleton)/

const CALLS = Object.entries({ ...THROWING, ...REJECTING }).filter(
  ([name]) => !BINDING.test(name) && !OTHER_ARGUMENTS.includes(name),
)

test.each(CALLS)('%s', async (name, call) => {
  let subjects = await openSubjects()
  onTestFinished(() => closeSubjects(subjects))
  const hasRequiredOption = (await refusalOf(call, {}, subjects)) !== undefined
  for (const given of VALUES) {
    if (ONE_SHOT.test(name)) {
      await closeSubjects(subjects)
      subjects = await openSubjects()
    }
    const refusal = await refusalOf(call, given, subjects)
    if (hasRequiredOption) expect.soft(refusal, String(given)).toBeDefined()
    else expect.soft(refusal, String(given)).toBeUndefined()
  }
})

test('the management server uses its defaults', () => {
  for (const given of VALUES) expect(resolveManagementOptions(given)).toEqual(resolveManagementOptions({}))
})
