/** Leases that an external arbiter backs (A9). All times are virtual. */
import { expect, test } from 'vitest'
import { type Arbiter, keepMajority, manual } from '../../../src/node/index.js'
import { memoryArbiter } from '../../../src/node/subpaths/testing.js'
import { deploy } from './deployment.js'

const downing = keepMajority({ stableAfterMs: 7000 })

test('most seeds restart without disks behind a partition, and there is still one owner', async () => {
  await using run = await deploy(5, { downing, arbiter: memoryArbiter() })
  const [a, b, c] = run.test.nodes
  run.test.cut([a, b])
  for (const node of [a, b]) run.test.crash(node)
  await run.restart(a, b)
  await run.test.advance(40_000)
  expect(run.test.nodes[0].state.members).toHaveLength(2)
  expect(run.test.nodes[0].explain().authority?.wait).toMatchObject({
    reason: 'arbiter',
    missing: [{ nodeId: 'node-2' }],
  })
  expect(run.owners()).toEqual(['node-2'])
  run.test.heal()
  await run.test.advanceUntil(() => c.explain().authority?.voters === 5)
  expect([run.histories, run.expired]).toEqual([['firstStart'], []])
})

test('the majority takes over from a coordinator that is cut off but still reaches the arbiter', async () => {
  await using run = await deploy(3, { downing, arbiter: memoryArbiter() })
  const [a, b] = run.test.nodes
  run.test.cut(a)
  expect(await run.failoverMs(b)).toBeLessThan(12_000)
  expect(run.owners()).toEqual(['node-1'])
})

test.each([
  ['leave', 0, 2000],
  ['close', 18_000, 23_000],
] as const)('after all nodes %s, the next cluster waits %i to %i ms', async (stop, leastMs, mostMs) => {
  await using run = await deploy(2, { downing: manual(), arbiter: memoryArbiter() })
  await run.test.advanceUntil(Promise.all(run.test.nodes.map((node) => node[stop]())))
  const failoverMs = await run.failoverMs(await run.test.add())
  expect(failoverMs).toBeGreaterThanOrEqual(leastMs)
  expect(failoverMs).toBeLessThan(mostMs)
  expect(run.histories).toEqual(['firstStart'])
})

test.each([
  ['refuses', () => Promise.reject(new Error('connection refused')), 'connection refused'],
  ['is silent', () => new Promise<never>(() => {}), 'no answer within'],
  [
    'retries until it is aborted',
    (signal?: AbortSignal) =>
      new Promise<never>((_, reject) =>
        signal?.addEventListener('abort', () => reject(new Error('overloaded'))),
      ),
    'overloaded',
  ],
])('while the arbiter %s, leases run out and callers are told why', async (_, fail, cause) => {
  const store = memoryArbiter()
  let isDown = false
  const arbiter: Arbiter = {
    description: store.description,
    read: (signal) => (isDown ? fail(signal) : store.read()),
    compareAndSwap: (revision, value, signal) =>
      isDown ? fail(signal) : store.compareAndSwap(revision, value),
  }
  await using run = await deploy(2, { downing, arbiter })
  const [a, b] = run.test.nodes
  isDown = true
  await run.test.advance(12_000)
  expect(run.owners()).toEqual([])
  await expect(run.test.advanceUntil(b.lock('x', { timeoutMs: 100 }))).rejects.toThrow(cause)
  expect(b.found()).toBe(false)
  isDown = false
  await run.failoverMs(a)
})
