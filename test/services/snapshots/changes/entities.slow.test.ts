import { expect, onTestFinished, test, vi } from 'vitest'
import { type Cluster, keepMajority, type Sharded } from '../../../../src/node/index.js'
import { LoggedBackend } from '../../../../src/services/snapshots/changes/logged-backend.js'
import { testCluster } from '../../../support/test-cluster.js'
import { counterOnly, shard } from '../../units/shard.js'
import { contentsOf, Workload } from './workload.js'

test('a shard that must stop starts no further entity, and keeps their states', async () => {
  const [work, factory] = [new Workload(1, 1000), vi.fn(counterOnly)]
  const { entities, control, keep } = shard(factory, await work.states.checkpoint().bytes())
  const ready = entities.ready()
  control.abort()
  factory.mockClear()
  await ready
  expect(factory).not.toHaveBeenCalled()
  expect(contentsOf(await keep())['é999']).toBe(work.contents['é999'])
})

test('typed entities save only their changes, past a full disk and a crash', async () => {
  const proxies = new Map<Cluster, Sharded>()
  const states = new Map<string, { value: string }>()
  const setup = (node: Cluster) => {
    const sharded = node.sharded('values', {
      shards: 1,
      intervalMs: 1000,
      state: { value: '' },
      handle: (state, bytes, context) => {
        state.value = `${Buffer.from(bytes)}`
        states.set(context.id, state)
        if (state.value === 'delete') context.delete()
        if (state.value === 'rest') context.passivate()
      },
    })
    proxies.set(node, sharded)
  }
  await using cluster = await testCluster(3, { snapshots: 'replicated', downing: keepMajority(), setup })
  const set = (id: number, value: string) => proxies.get(cluster.nodes[0]!)!.entity(`${id}`).request(value)
  await cluster.advanceUntil(Promise.all(Array.from({ length: 200 }, (_, id) => set(id, 'first'))))
  const owner = cluster.nodes.find((node) => proxies.get(node)!.shardsHere === 1)!
  const [holder, other] = cluster.nodes.filter((node) => node !== owner) as [Cluster, Cluster]
  const [full, append] = [
    vi.spyOn(LoggedBackend.prototype, 'write'),
    vi.spyOn(LoggedBackend.prototype, 'append'),
  ]
  onTestFinished(() => void vi.restoreAllMocks())

  cluster.failDisk(holder, 'full')
  await cluster.advanceUntil(set(1, 'delete'))
  await cluster.advanceUntil(set(2, 'rest'))
  cluster.repairDisk(holder)
  states.get('199')!.value = 'without a message'
  await cluster.advance(4000)
  // No save follows this one, so a repair must deliver it.
  const copy = vi.spyOn(LoggedBackend.prototype, 'add')
  cluster.failDisk(holder, 'full')
  await cluster.advanceUntil(set(3, 'second'))
  await cluster.advance(100)
  cluster.repairDisk(holder)
  await cluster.advance(11_000)
  expect(copy).not.toHaveBeenCalled()
  expect(full).not.toHaveBeenCalled()
  expect(Math.max(...append.mock.calls.map(([record]) => record.length))).toBeLessThan(600)

  // The only copy is now the one that had to catch up.
  for (const node of [owner, other]) cluster.crash(node)
  const [latest] = await cluster.advanceUntil(holder.snapshots!.history('values#0'))
  const contents = contentsOf(latest?.bytes)
  expect([Object.keys(contents).length, ...[1, 2, 3, 199].map((id) => contents[id]?.trimEnd())]).toEqual([
    199,
    undefined,
    'resting {"value":"rest"}',
    'running {"value":"second"}',
    'running {"value":"without a message"}',
  ])
})
