/** `flushed()` does not wait for the receiver's delayed ack. */
import { expect, it } from 'vitest'
import { SESSION_LIMITS } from '../../../src/services/sessions/limits.js'
import { numbered, World } from './world.js'

it.each([
  ['a synchronous handler', () => {}],
  ['an async handler', async () => {}],
])('flushed() resolves within the ack delay after %s', async (_, handler) => {
  const world = new World()
  world.start('b').handle('work', handler)
  const session = await world.start('a').sessions.open('b')
  await world.runUntil(() => false, 100)
  let isFlushed = false
  for (const number of [0, 1]) session.send('work', numbered(number))
  void session.flushed().then(() => {
    isFlushed = true
  })
  expect(await world.runUntil(() => isFlushed, SESSION_LIMITS.ackDelayMs - 1)).toBe(true)
})
