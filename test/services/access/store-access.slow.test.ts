/** Members that lack their snapshot store (X1, X3). All times are virtual. */
import { expect, onTestFinished, test } from 'vitest'
import type { Cluster } from '../../../src/node/index.js'
import { objectSnapshots } from '../../../src/services/snapshots/object/object-snapshots.js'
import type { ObjectStore, StoredObject } from '../../../src/services/snapshots/object/object-store.js'
import { testCluster } from '../../support/test-cluster.js'
import { makeObjects } from '../snapshots/objects.js'

const IDS = Array.from({ length: 24 }, (_, i) => `cart-${i}`)
const refuse = (): Promise<never> => Promise.reject(new Error('wrong credential'))
const hang = () => new Promise<never>(() => {})

async function start({ autoSave = true, mayRead = false, fail = refuse } = {}) {
  const objects = new Map<string, StoredObject>()
  const sound = makeObjects(objects, async () => {})
  const barred = new Set<number>()
  const storeOf = (index: number): ObjectStore => ({
    ...sound,
    get: (key) => (barred.has(index) && !mayRead ? fail() : sound.get(key)),
    put: (...given) => (barred.has(index) ? fail() : sound.put(...given)),
  })
  const stopped: string[] = []
  const groups: ReturnType<Cluster['sharded']>[] = []
  const setup = (node: Cluster) => {
    node.on('unitStopped', () => stopped.push(node.self.nodeId))
    const handle = (state: { count: number }) => Uint8Array.of(++state.count)
    groups.push(node.sharded('carts', { shards: 6, autoSave, state: { count: 0 }, handle }))
  }
  const cluster = await testCluster(2, { setup, each: (i) => ({ snapshots: objectSnapshots(storeOf(i)) }) })
  onTestFinished(() => cluster.close())
  /** Increments all entities, and returns the distinct outcomes. */
  const count = async () => {
    const calls = IDS.map((id) =>
      groups[0]!
        .entity(id)
        .request('')
        .then(
          (bytes) => `${bytes[0]}`,
          () => 'failed',
        ),
    )
    return [...new Set(await cluster.advanceUntil(Promise.all(calls)))].sort()
  }
  await cluster.advance(3000)
  expect(await count()).toEqual(['1'])
  stopped.length = 0
  const ready = () => cluster.running.map((node) => node.health().ready)
  return { cluster, objects, barred, stopped, count, ready }
}

test.each([
  ['wrong credential', refuse],
  ['no response within', hang],
])('a new member without the store is not ready, and no unit moves: %s', async (why, fail) => {
  const { cluster, objects, barred, stopped, count, ready } = await start({ fail })
  expect([...objects.keys()].join()).not.toContain('access')
  barred.add(2)
  const added = await cluster.add()
  await cluster.advance(10_000)
  expect([await count(), stopped, ready()]).toEqual([['2'], [], [true, true, false]])
  expect(added.health().why).toContain(why)
  expect(added.explain().snapshots?.why).toContain(why)
})

test('a member that may only read returns its units, and takes some again once it may write', async () => {
  const { cluster, barred, stopped, count, ready } = await start({ mayRead: true })
  barred.add(2)
  await cluster.add()
  await cluster.advance(5000)
  expect([await count(), ready()]).toEqual([['2'], [true, true, false]])
  barred.clear()
  stopped.length = 0
  await cluster.advance(5000)
  expect([await count(), stopped.length, ready()]).toEqual([['3'], 2, [true, true, true]])
})

test('units whose responses wait for a save leave a member that has lost the store', async () => {
  const { cluster, barred, count, ready } = await start()
  barred.add(1)
  expect(await count()).toEqual(['2', 'failed'])
  await cluster.advance(15_000)
  expect([await count(), ready()]).toEqual([
    ['2', '3'],
    [true, false],
  ])
})

test('units with unsaved changes stay there, even if a member joins or leaves', async () => {
  const { cluster, barred, stopped, count, ready } = await start({ autoSave: false })
  barred.add(1)
  await count()
  await cluster.advance(20_000)
  const added = await cluster.add()
  await cluster.advance(3000)
  await cluster.advanceUntil(added.leave())
  expect([await count(), ready()]).toEqual([['3'], [true, false]])
  expect(stopped).not.toContain('node-1')
})

test('in an outage of the store all members stay ready, and keep their units', async () => {
  const { cluster, barred, stopped, count, ready } = await start()
  barred.add(0).add(1)
  expect(await count()).toEqual(['failed'])
  for (let seconds = 0; seconds < 20; seconds++) {
    if (seconds === 15) barred.clear()
    await cluster.advance(1000)
    expect(ready()).toEqual([true, true])
  }
  // The increments that failed were undone.
  expect([await count(), stopped]).toEqual([['2'], []])
})
