/** The warning for a value in the place of options. A process shows it once, so this file runs alone. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { REJECTING, THROWING } from './option-calls.js'
import { closeSubjects, openSubjects, refusalOf } from './option-subjects.js'

test('a `true` that suits no option, as a WebSocket passes it, causes no warning', async () => {
  const subjects = await openSubjects()
  onTestFinished(() => closeSubjects(subjects))
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  subjects.a.send(subjects.b, 'raw', 'x', true as never)
  expect(warn).not.toHaveBeenCalled()
})

test.each<[string, unknown, string]>([
  ['Cluster.lock', 5000, '{ timeoutMs }'],
  ['Messaging.request', 5000, '{ timeoutMs }'],
  ['Messaging.send', 'large', '{ lane }'],
  ['Unit.request', 5000, '{ timeoutMs }'],
  ['Membership.shutdown', 5000, '{ timeoutMs }'],
  ['Membership.sendToAll', true, '{ includeSelf }'],
  ['staticQuorum', 3, '{ quorumSize }'],
])('%s with %o warns once, and names the remedy', async (name, given, remedy) => {
  const subjects = await openSubjects()
  onTestFinished(() => closeSubjects(subjects))
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => warn.mockRestore())
  const warnings = () => warn.mock.calls.filter(([text]) => String(text).includes('place of options'))
  const call = THROWING[name] ?? REJECTING[name]!
  await refusalOf(call, 0, name.includes('shutdown') ? { ...subjects, a: subjects.test.nodes[1] } : subjects)
  expect(warnings()).toEqual([])
  for (const _ of [1, 2]) await refusalOf(call, given, subjects)
  expect(warnings()).toEqual([
    [expect.stringContaining(remedy), { type: 'SkeinWarning', code: 'SKEIN_OPTIONS_IGNORED' }],
  ])
})
