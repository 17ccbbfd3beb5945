/** Claims and saves among three members whose answers take longer than the request timeout of 2 s. */
import { expect, test } from 'vitest'
import { outcome } from '../units/scripted-node.js'
import { BYTES, linked, STORAGE } from './backends.js'

test('a claim counts the late answers that its quorum needs, and repeats no request', async () => {
  const { a, b, c } = linked('abc')
  b.delayMs = c.delayMs = 5000
  const claim = a.claim('job', 10)
  await a.pass(13_000)
  expect([await outcome(claim), b.heard]).toMatchObject([{ fence: 10 }, ['look', 'claim', 'look']])
})

test('a claim fails at its deadline if the answers never come', async () => {
  const { a, b, c } = linked('abc')
  b.instead = c.instead = { look: 'silence' }
  const failed = a.claim('job', 10).catch((error) => error)
  await a.pass(11_200)
  expect(await outcome(failed)).toMatchObject(STORAGE)
})

test.each([false, true])(
  'a save counts a late index write, and sends it once; stalled: %s',
  async (stalls) => {
    const { a, b, c } = linked('abc')
    const claim = await a.claim('job', 10)
    b.delayMs = 4000
    c.instead = { holders: 'silence' }
    const saved = claim.save(BYTES)
    await a.pass(5000)
    for (const reachability of stalls ? (['stalled', 'reachable'] as const) : []) {
      a.change('b', { reachability })
      a.emit(reachability, { members: [] })
    }
    await a.pass(3500)
    expect([await outcome(saved), b.heard.filter((type) => type === 'holders').length]).toEqual([1, 1])
  },
)
