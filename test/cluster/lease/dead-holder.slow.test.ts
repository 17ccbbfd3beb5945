/** Under `leaseMajority`, a majority waits for a dead holder's lease, but not beyond the removal margin. */
import { expect, it } from 'vitest'
import { leaseMajority } from '../../../src/node/index.js'
import { testCluster } from '../../support/test-cluster.js'
import { virtualLease } from '../../support/virtual-lease.js'

const ttlMs = 10_000

async function start(count: number, { downRemovalMarginMs = 20_000, hasNote = true } = {}) {
  let now = () => 0
  const { lease, state } = virtualLease(() => now(), ttlMs)
  if (!hasNote) delete lease.note
  const test = await testCluster(count, {
    downing: leaseMajority({ lease, downRemovalMarginMs }),
    rejoin: false,
  })
  now = () => test.nowMs
  const take = (forMs: number) => state.acquire('another', now(), forMs)
  return Object.assign(test, { lease, take })
}

it.each([
  ['crash', 21_000],
  ['crash', 25_900],
  ['crash', 32_500],
  ['cut', 25_000],
  ['cut', 32_000],
] as const)(
  'the majority survives a %s of its leader %i ms after the first of two crashes',
  async (fault, atMs) => {
    await using test = await start(7)
    test.crash(test.nodes[6]!)
    await test.advance(13_000)
    test.crash(test.nodes[5]!)
    await test.advance(atMs - 13_000)
    if (fault === 'cut') test.cut(test.nodes[0]!)
    test.crash(test.nodes[0]!)
    await test.advance(45_000)
    expect(test.running.map(({ members }) => members.length)).toEqual([4, 4, 4, 4])
  },
)

it.each([
  [{}, true],
  [{ downRemovalMarginMs: 5000 }, false],
  [{ hasNote: false }, false],
])(
  'with %j, a leader outlasts a holder that dies just before the decision: %s',
  async (options, survives) => {
    await using test = await start(3, options)
    test.crash(test.nodes[2]!)
    await test.advance(19_900)
    test.take(ttlMs)
    await test.advance(25_000)
    expect(test.running.includes(test.nodes[0]!)).toBe(survives)
  },
)

it.each([34_000, 37_000, 38_500])(
  'the wait for a live holder ends within the margin if requests hang after %i ms',
  async (hangsAtMs) => {
    await using test = await start(5)
    const downed = new Set<unknown>()
    for (const node of test.nodes) node.on('downingDecision', () => downed.add(node))
    test.take(600_000)
    const [{ acquire }, startMs] = [test.lease, test.nowMs]
    test.lease.acquire = (...given) =>
      test.nowMs - startMs < hangsAtMs ? acquire(...given) : new Promise(() => {})
    test.crash(test.nodes[4]!)
    await test.advance(19_000)
    test.crash(test.nodes[3]!)
    await test.advance(18_000)
    expect(downed.size).toBe(0)
    await test.advance(1500)
    expect(downed.size).toBe(3)
  },
)

it('requests that hang do not postpone the deadline of a member that takes over', async () => {
  await using test = await start(5, { downRemovalMarginMs: 5000 })
  const downed = new Set<unknown>()
  for (const node of test.nodes) node.on('downingDecision', () => downed.add(node))
  test.lease.acquire = () => new Promise(() => {})
  test.crash(test.nodes[4]!)
  await test.advance(19_000)
  test.crash(test.nodes[3]!)
  await test.advance(16_500)
  expect(test.nodes.slice(1, 3).map((node) => downed.has(node))).toEqual([true, true])
})
