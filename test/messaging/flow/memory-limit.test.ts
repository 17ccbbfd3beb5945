/** The memory limit from which the outbox budget follows. A test cannot enter a container, so it stubs Node's answer. */
import { totalmem } from 'node:os'
import { expect, it, onTestFinished, vi } from 'vitest'
import { memoryLimitBytes } from '../../../src/base/platform/memory-limit.js'

it.each([
  [2000, 2000],
  [undefined, totalmem()],
  [0, totalmem()],
  [2 ** 64, totalmem()],
])('if Node.js reports %s, the limit is %d', (reported, expected) => {
  const spy = vi.spyOn(process, 'constrainedMemory').mockReturnValue(reported as number)
  onTestFinished(() => spy.mockRestore())
  expect(memoryLimitBytes()).toBe(expected)
})

it('ignores a figure that the runtime refuses to give', () => {
  const spy = vi.spyOn(process, 'constrainedMemory').mockImplementation(() => {
    throw new Error('no permission')
  })
  onTestFinished(() => spy.mockRestore())
  expect(memoryLimitBytes()).toBe(totalmem())
})
