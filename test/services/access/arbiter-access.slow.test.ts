/** Members that lack their arbiter (X1, X2). All times are virtual. */
import { expect, test } from 'vitest'
import { type Arbiter, keepMajority } from '../../../src/node/index.js'
import { memoryArbiter } from '../../../src/node/subpaths/testing.js'
import { deploy } from '../authority/deployment.js'

const refuse = () => Promise.reject(new Error('connection refused'))
const hang = () => new Promise<never>(() => {})

async function start(fail: () => Promise<never>, mayRead = false) {
  const store = memoryArbiter()
  const barred = new Set<number>()
  const arbiterOf = (index: number): Arbiter => ({
    description: store.description,
    read: () => (barred.has(index) && !mayRead ? fail() : store.read()),
    compareAndSwap: (revision, value) => (barred.has(index) ? fail() : store.compareAndSwap(revision, value)),
  })
  const downing = keepMajority({ stableAfterMs: 7000 })
  const run = await deploy(3, { downing, each: (index) => ({ arbiter: arbiterOf(index) }) })
  const events: string[] = []
  for (const node of run.test.nodes)
    node.on('storageFault', ({ path }) => events.push(`${node.self.nodeId} ${path}`))
  const coordinator = () =>
    run.test.nodes.findIndex(({ self }) => self.uid === run.test.nodes[2].explain().authority?.coordinator)
  const ready = () => run.test.running.map((node) => node.health().ready)
  return { ...run, barred, events, coordinator, ready }
}

test.each([
  ['connection refused', refuse],
  ['no response within', hang],
])('a coordinator without its arbiter passes its role on before a lease ends: %s', async (why, fail) => {
  await using run = await start(fail)
  run.barred.add(0)
  await run.test.advance(15_000)
  expect([run.expired, run.owners(), run.events]).toEqual([[], ['node-0'], ['node-0 arbiter']])
  expect([run.coordinator(), run.ready()]).toEqual([1, [false, true, true]])
  expect(run.test.nodes[0].health().why).toContain(why)
  run.barred.clear()
  await run.test.advance(5000)
  expect([run.coordinator(), run.ready()]).toEqual([1, [true, true, true]])
  expect(run.test.nodes[2].directory.list('no-arbiter/')).toEqual([])
})

test.each([refuse, hang])('the role passes over a successor with the same fault (%#)', async (fail) => {
  await using run = await start(fail)
  run.barred.add(0).add(1)
  await run.test.advance(15_000)
  expect([run.expired, run.coordinator(), run.ready()]).toEqual([[], 2, [false, false, true]])
})

test('a coordinator that may only read passes its role on', async () => {
  await using run = await start(refuse, true)
  run.barred.add(0)
  await run.test.advance(20_000)
  expect([run.expired, run.coordinator(), run.events]).toEqual([[], 1, ['node-0 arbiter']])
})

test('all members stay ready in an outage, and the first one with access resumes the work', async () => {
  await using run = await start(refuse)
  run.barred.add(0).add(1).add(2)
  await run.test.advance(15_000)
  expect([run.owners(), run.events, run.ready()]).toEqual([[], [], [true, true, true]])
  run.barred.delete(2)
  await run.test.advance(8000)
  expect([run.owners(), run.coordinator(), run.ready()]).toEqual([['node-0'], 2, [false, false, true]])
})

test('a new member finds its fault at once, and a follower within 30 s', async () => {
  await using run = await start(refuse)
  run.barred.add(3)
  await run.test.add()
  await run.test.advance(500)
  expect(run.ready()).toEqual([true, true, true, false])
  await run.test.advanceUntil(run.test.running[3]!.leave())
  run.barred.add(1)
  await run.test.advance(31_000)
  expect([run.coordinator(), run.ready()]).toEqual([0, [true, false, true]])
  expect(run.test.nodes[0].directory.list('no-arbiter/')).toHaveLength(1)
})
