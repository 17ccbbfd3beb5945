/** Detects a joining member that has state which a claim has missed. */
import { expect, test } from 'vitest'
import { member, outcome } from '../units/scripted-node.js'
import { linked, markOf } from './backends.js'

async function askSilentHolder() {
  const { a, b } = linked('ab')
  await b.disk.add('job', markOf('b'))
  b.instead = { look: 'silence' }
  const isKept = a.store.hasSnapshotAt('job', member('b'))
  /** Advances by one request timeout and the retry delay. */
  const round = async () => {
    await a.pass(2000)
    await a.pass(200)
  }
  await round()
  expect(await outcome(isKept)).toBe('pending')
  return { a, b, isKept, round }
}

test.each(['stalled', 'unreachable'] as const)(
  'one that is up and %s is asked again',
  async (reachability) => {
    const { a, b, isKept, round } = await askSilentHolder()
    a.change('b', { reachability })
    b.instead = {}
    await round()
    expect(await isKept).toBe(true)
  },
)

test('for as long as a claim would wait', async () => {
  const { b, isKept, round } = await askSilentHolder()
  for (let i = 0; i < 4; i++) await round()
  expect([await isKept, b.heard.length]).toEqual([false, 5])
})

test.each([
  ['b', { status: 'joining', reachability: 'unreachable' }],
  ['b', { status: 'down', reachability: 'unreachable' }],
  ['a', { status: 'exiting' }],
] as const)('but not once %s is %o', async (nodeId, change) => {
  const { a, b, isKept, round } = await askSilentHolder()
  a.change(nodeId, change)
  await round()
  expect([await isKept, b.heard.length]).toEqual([false, 2])
})

test.each([
  ['the next snapshot of that owner', markOf('f', 3, 6), true],
  ['that of an owner who went on from it', { ...markOf('e', 4, 6), from: 5 }, true],
  ['the same snapshot', markOf('f', 3, 5), false],
  ['that of an owner who began from nothing', markOf('e', 4, 9), false],
])('a holder from the cluster before brings %s', async (_, mark, isLater) => {
  const { a, b, c } = linked('abc')
  Object.assign(a.runtime, { affiliationOf: () => 'stranger' })
  const begun = markOf('f', 3, 5)
  a.believe(begun, 'ab')
  await a.disk.add('job', { ...markOf('a', 9, 6), from: 5 })
  await b.disk.add('job', mark)
  expect(await a.store.hasSnapshotAt('job', member('b'), begun)).toBe(isLater)
  expect([await a.store.hasSnapshotAt('job', member('c'), begun), c.heard]).toEqual([false, []])
})

test('no member is asked about a snapshot of this cluster', async () => {
  const { a, b } = linked('ab')
  Object.assign(a.runtime, { affiliationOf: () => 'member' })
  expect([await a.store.hasSnapshotAt('job', member('b'), markOf('b')), b.heard]).toEqual([false, []])
})
