import { expect, it } from 'vitest'
import { measure } from '../../src/lab/commands/accuracy/measure.js'

it('restores the default action of SIGTERM after SIGINT', async () => {
  const before = process.listenerCount('SIGTERM')
  const measured = measure([], () => {})
  process.listeners('SIGINT').at(-1)?.('SIGINT')
  expect(process.listenerCount('SIGTERM')).toBe(before)
  expect((await measured).exit).toBe(130)
})
