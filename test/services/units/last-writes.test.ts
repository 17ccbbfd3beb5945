/** Saves during another write, and around the final snapshot. */
import { describe, expect, test, vi } from 'vitest'
import { RequestDeclined } from '../../../src/messaging/failures.js'
import { UnitClaim } from '../../../src/services/snapshots/unit-claim.js'
import { host } from '../../../src/services/units/host.js'
import { StateWriter } from '../../../src/services/units/lifecycle/state-writer.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import type { Entity, EntityFactory } from '../../../src/services/units/sharding/entity.js'
import { EntityStates } from '../../../src/services/units/sharding/entity-states.js'
import type { UnitSender } from '../../../src/services/units/sharding/proxy.js'
import { sharded } from '../../../src/services/units/sharding/sharded.js'
import type { UnitContext } from '../../../src/services/units/unit.js'
import { entityHead } from './heads.js'
import { failure, gate, lower, outcome, settled } from './scripted-node.js'
import { working } from './scripted-service.js'
import { statesIn } from './shard.js'

const ONE = Uint8Array.of(1)
const nothing = () => {}
const KEPT = { create: () => 0, restore: () => 0, snapshot: () => ONE }

async function carts(factory: EntityFactory, kept?: EntityStates) {
  const made = working('a')
  if (kept !== undefined) made.store.kept.push(await kept.checkpoint().bytes())
  const group = sharded(made.work, {} as UnitSender, 'carts', {
    factory,
    shards: 1,
    remember: true,
    autoSave: false,
    intervalMs: 60_000,
  })
  await settled()
  return {
    ...made,
    group,
    shard: made.work.supervisor('carts#0')!,
    tell: () => made.ask('carts#0', entityHead('x')),
  }
}

describe('an entity', () => {
  test.each([0, 1, 2])(
    'that is late for a handoff acknowledges only saved changes, after %i failed writes',
    async (failed) => {
      const [slow, write] = [gate(), gate()]
      const { node, store, group, tell, failures } = await carts(() => ({
        handle: () => slow.passed,
        snapshot: () => ONE,
      }))
      let writes = 0
      store.beforeSave = () =>
        writes++ < failed ? Promise.reject(failure('ERR_SKEIN_STORAGE')) : write.passed
      const answer = tell()
      await settled()
      const closed = group.close()
      await node.pass(UNIT_LIMITS.drainMs + UNIT_LIMITS.turnMs)
      expect(failures()).toMatchObject([{ unit: 'carts#0/x', error: { code: 'ERR_SKEIN_TIMEOUT' } }])
      slow.open()
      const isAnswered = (await outcome(answer)) === undefined
      write.open()
      await closed
      expect(isAnswered).toBe(statesIn(store.kept.at(-1)).of('x') !== undefined)
    },
  )

  test('is recorded as running at the snapshot interval, even without state', async () => {
    const { node, store, tell } = await carts(() => ({ handle: nothing, snapshot: () => 'text' as never }))
    await tell()
    await node.pass(59_999)
    expect(store.kept).toEqual([])
    await node.pass(1)
    expect([...statesIn(store.kept[0]).running]).toEqual(['x'])
  })

  test("that ran before is restored with the shard's context before the shard has started", async () => {
    const [kept, made] = [new EntityStates(), gate<Entity>()]
    kept.wake('x')
    const factory = vi.fn<EntityFactory>(() => made.passed)
    const { group, shard, fences } = await carts(factory, kept)
    expect(group.shardsHere).toBe(0)
    made.open({ handle: nothing, snapshot: () => ONE })
    await settled()
    const context = factory.mock.calls[0]![1]
    expect([context.fence, await context.save({ receipt: true })]).toEqual([
      fences()[0],
      { version: 2, copies: [] },
    ])
    shard.stop('closed')
    await expect(context.ready()).rejects.toBe(context.signal.reason)
  })

  test('with a null snapshot is deleted by that write, however slowly it stops', async () => {
    const slow = gate()
    const { store, tell } = await carts((_id, { save }) => ({
      handle: () => save().then(() => slow.passed),
      snapshot: () => null,
    }))
    await outcome(tell())
    await settled()
    expect(store.kept.map(({ length }) => length)).toEqual([0])
  })
})

describe('a hosted unit', () => {
  test.each(['closed', 'fenced'] as const)('that is %s saves nothing while it winds down', async (reason) => {
    const { work, store } = working()
    const run = vi.fn((_state: number, _context: UnitContext) => gate().passed)
    host(work, 'job', { ...KEPT, run })
    await settled()
    work.supervisor('job')?.stop(reason)
    await expect(run.mock.calls[0]![1].save()).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
    expect(store.kept).toEqual([])
  })

  test('takes its final snapshot however long its handler runs', async () => {
    const { work, store, node, ask } = working()
    const slow = gate()
    const job = host(work, 'job', { ...KEPT, handle: () => slow.passed, intervalMs: 60_000 })
    await settled()
    void ask('job')
    const closed = job.close()
    await node.pass(2 * UNIT_LIMITS.turnMs)
    slow.open()
    await closed
    expect(store.kept).toEqual([ONE])
  })

  test('has a mailbox that is bounded in bytes', async () => {
    lower(UNIT_LIMITS, { mailboxBytesMax: 1 })
    const handle = () => gate().passed
    const { work, ask } = await carts(() => ({ handle }))
    host(work, 'job', { ...KEPT, handle })
    await settled()
    for (const send of [() => ask('job', ONE), () => ask('carts#0', entityHead('x'), ONE)])
      expect(await Promise.all([send(), send(), send()].map(outcome))).toEqual([
        'pending',
        'pending',
        expect.any(RequestDeclined),
      ])
  })
})

test('a shared write stores the last bytes, and only saves with changes get its version', async () => {
  const save = vi.fn(async (_bytes: Uint8Array) => 7)
  const writer = new StateWriter(
    new UnitClaim({ fence: 1, snapshot: undefined, save, discard: async () => {} }),
  )
  const saves = [1, 1, 2, 2].map((byte) => writer.saveBytes(Uint8Array.of(byte)))
  expect([await Promise.all(saves), save.mock.calls]).toEqual([
    [7, undefined, 7, undefined],
    [[Uint8Array.of(2)]],
  ])
})
