/** When a disk counts as hung, and when it is used again. */
import { expect, test, vi } from 'vitest'
import { DiskWatchdog } from '../../../src/services/storage/disk-watchdog.js'
import { gate, outcome, ScriptedNode } from '../units/scripted-node.js'

const HUNG = { code: 'ERR_SKEIN_STORAGE', message: expect.stringContaining('hangs') }
const WRITE = { isWrite: true }

function watched() {
  const [node, onFault] = [new ScriptedNode('a', 'a'), vi.fn()]
  const watchdog = new DiskWatchdog(node.clock, 'data', onFault)
  const start = (call: Parameters<DiskWatchdog['run']>[0]) => {
    const end = gate()
    return { end: end.open, result: watchdog.run(call, () => end.passed).catch((error) => error) }
  }
  return { node, watchdog, onFault, start }
}

test.each([
  [WRITE, 1, 5000],
  [{ ...WRITE, bytes: 50_000_000 }, 1, 15_000],
  [WRITE, 1000, 15_000],
  [{ isWrite: false, isLong: true }, 1, 15_000],
])('%j, %i at once, fails after %i ms with one report', async (call, count, ms) => {
  const { node, onFault, start } = watched()
  const [first] = Array.from({ length: count }, () => start(call))
  await node.pass(ms - 1)
  expect(await outcome(first!.result)).toBe('pending')
  await node.pass(1)
  expect([await first!.result, onFault.mock.calls.length, node.waitMs]).toMatchObject([HUNG, 1, undefined])
})

test.each([
  [true, 'pending'],
  [false, HUNG],
])('only writes that finish extend the time of a write (%s)', async (isWrite, result) => {
  const { node, watchdog, start } = watched()
  const slow = start(WRITE)
  await node.pass(4000)
  await watchdog.run({ isWrite }, async () => {})
  await node.pass(4000)
  expect([await outcome(slow.result)]).toMatchObject([result])
})

test('no call starts until all hung ones have ended', async () => {
  const { node, watchdog, start } = watched()
  const hung = [start(WRITE), start(WRITE)]
  const next = vi.fn(async () => 'done')
  await node.pass(5000)
  for (const { end } of hung) {
    await expect(watchdog.run(WRITE, next)).rejects.toMatchObject(HUNG)
    await watchdog.close(gate().passed)
    end()
    await node.pass(1)
  }
  expect([await watchdog.run(WRITE, next), next.mock.calls.length, watchdog.fault]).toEqual([
    'done',
    1,
    undefined,
  ])
})

test('a call that fails does not count as hung', async () => {
  const { node, watchdog } = watched()
  await expect(watchdog.run(WRITE, () => Promise.reject(new Error('full')))).rejects.toThrow('full')
  expect(node.waitMs).toBeUndefined()
})
