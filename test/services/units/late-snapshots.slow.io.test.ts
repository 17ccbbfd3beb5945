/** Members that bring a snapshot before a unit has first saved. */
import { expect, test, vi } from 'vitest'
import type { Member } from '../../../src/membership/model/model.js'
import { type Cluster, manual } from '../../../src/node/index.js'
import type { Snapshot } from '../../../src/services/snapshots/snapshot-store.js'
import { UnitClaim } from '../../../src/services/snapshots/unit-claim.js'
import { onMemberArrival } from '../../../src/services/units/lifecycle/late-snapshots.js'
import { UnitSupervisor } from '../../../src/services/units/lifecycle/supervisor.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import type { UnitContext } from '../../../src/services/units/unit.js'
import { realNodes } from './real-nodes.js'
import { failure, gate, member, ScriptedNode, settled } from './scripted-node.js'
import { counter } from './shard.js'

const holder = { nodeId: 'holder' } as Member
const KEPT = { bytes: Uint8Array.of(7), version: 4 } as Snapshot

function live(first?: Snapshot, isFull = () => false) {
  const node = new ScriptedNode()
  const log: string[] = []
  const contexts: UnitContext[] = []
  const answer = gate<boolean>()
  const supervisor = new UnitSupervisor(
    'job',
    {
      isPersisted: true,
      intervalMs: 10_000,
      start: (context, bytes) => {
        contexts.push(context)
        log.push(`from ${bytes?.[0]}`)
        return { snapshot: () => Uint8Array.of(1) }
      },
    },
    {
      runtime: node.runtime,
      claim: async (fence) =>
        new UnitClaim({
          fence,
          snapshot: contexts.length === 0 ? first : KEPT,
          save: async () => (isFull() ? Promise.reject(failure('ERR_SKEIN_STORAGE')) : log.push('saved')),
          discard: async () => {},
        }),
      hasSnapshotAt: ({ nodeId }, after) => {
        log.push(`asked ${nodeId}${after ? ` after ${after.version}` : ''}`)
        return answer.passed
      },
      fence: 1,
      started: () => {},
      stopped: () => {},
      ready: async (signal) => signal.throwIfAborted(),
    },
  )
  return { node, supervisor, log, contexts, answer }
}

test.each(['while it is claimed', 'when it runs'])(
  'restarts from the snapshot of a member that joins %s, without saving first',
  async (when) => {
    const { node, supervisor, log, contexts, answer } = live()
    if (when === 'when it runs') await settled()
    supervisor.meet(holder)
    await settled()
    const waiting = Promise.allSettled([contexts[0]?.ready(), contexts[0]?.save()])
    await settled()
    answer.open(true)
    const refused = { status: 'rejected', reason: { code: 'ERR_SKEIN_ABORTED' } }
    expect(await waiting).toMatchObject([refused, refused])
    await settled()
    await node.pass(UNIT_LIMITS.retryMs)
    expect(log.toSorted()).toEqual(['asked holder', 'from 7', 'from undefined'])
    expect(node.events.map(({ type }) => type)).toEqual(['unitStarted', 'unitFailed', 'unitStarted'])
    expect(contexts.map(({ signal }) => signal.aborted)).toEqual([true, false])
  },
)

test('saves if the member has no snapshot, and then stops asking', async () => {
  const { supervisor, log, answer } = live()
  await settled()
  supervisor.meet(holder)
  const saved = supervisor.save()
  await settled()
  expect(log).toEqual(['from undefined', 'asked holder'])
  answer.open(false)
  await saved
  supervisor.meet(holder)
  expect(log).toEqual(['from undefined', 'asked holder', 'saved'])
})

test('keeps asking if its first save has failed', async () => {
  const { supervisor, log } = live(undefined, () => true)
  await settled()
  await expect(supervisor.save()).rejects.toMatchObject({ code: 'ERR_SKEIN_STORAGE' })
  supervisor.meet(holder)
  expect(log).toEqual(['from undefined', 'asked holder'])
})

test('restarts if a member brings a snapshot newer than the restored one', async () => {
  const { node, supervisor, log, answer } = live({ ...KEPT, bytes: Uint8Array.of(6), version: 3 })
  await settled()
  supervisor.meet(holder)
  answer.open(true)
  await settled()
  await node.pass(UNIT_LIMITS.retryMs)
  expect(log).toEqual(['from 6', 'asked holder after 3', 'from 7'])
})

test('members that become weakly up together are checked once each, in one pass', () => {
  const node = new ScriptedNode()
  const passes = vi.spyOn(node, 'state', 'get')
  const met: string[] = []
  onMemberArrival(node.runtime.cluster, ({ nodeId }) => met.push(nodeId))
  for (const nodeIds of ['bcd', 'ef']) {
    const batch = [...nodeIds].map((nodeId) => member(nodeId, { status: 'weaklyUp', upNumber: 0 }))
    node.members = [...node.members, ...batch]
    for (const newcomer of batch) node.emit('memberWeaklyUp', { member: newcomer })
  }
  expect(met).toEqual([...'bcdef'])
  expect(passes).toHaveBeenCalledTimes(2)
})

const start = realNodes('latecomers', manual)
const startAhead = realNodes('ahead', manual)

test('a founder with an empty disk resumes from the snapshot of a later member', async () => {
  const ONE = Uint8Array.of(1)
  const stockAt = (node: Cluster) =>
    node
      .sharded('shop', { shards: 1, remember: true, factory: (_id, _context, kept) => counter(kept) })
      .entity('stock')
  const before = await start('old')
  await stockAt(before).request(ONE)
  await before.leave()
  const founder = await start('new')
  const stopped = new Promise((resolve) => founder.once('unitStopped', resolve))
  const stock = stockAt(founder)
  await new Promise((resolve) => founder.once('unitStarted', resolve))
  await start('old', founder)
  await stopped
  expect([...(await stock.request(ONE))]).toEqual([2])
})

test('founders with empty disks have rising tokens, even after a cluster with a fast clock', async () => {
  const date = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 10_000)
  await startAhead('ahead').finally(() => date.mockRestore())
  const fences: number[] = []
  for (const nodeId of ['a', 'b', 'c', 'd', 'e']) {
    const node = await start(nodeId)
    const started = new Promise<{ fence: number }>((resolve) => node.once('unitStarted', resolve))
    node.sharded('shop', { shards: 1, factory: () => counter(undefined) })
    fences.push((await started).fence)
    await node.leave()
  }
  expect(fences).toEqual([...new Set(fences)].sort((a, b) => a - b))
})
