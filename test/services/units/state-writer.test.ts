/** Batching of concurrent saves. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, test, vi } from 'vitest'
import { systemClock } from '../../../src/base/time/clock.js'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import { wholeCheckpoint } from '../../../src/services/snapshots/changes/checkpoint.js'
import type { SnapshotClaim } from '../../../src/services/snapshots/snapshot-store.js'
import { UnitClaim } from '../../../src/services/snapshots/unit-claim.js'
import { StateWriter } from '../../../src/services/units/lifecycle/state-writer.js'
import { WriteBatches } from '../../../src/services/units/lifecycle/write-batches.js'
import { settled } from './scripted-node.js'

/** A store that writes when the test says so. */
function storeOf(batches?: WriteBatches, stopping?: AbortSignal) {
  const written: string[] = []
  const waiting: ((error?: Error) => void)[] = []
  const save = (bytes: Uint8Array) =>
    new Promise<number>((resolve, reject) =>
      waiting.push((error) => (error ? reject(error) : resolve(written.push(`${Buffer.from(bytes)}`)))),
    )
  const claim = { fence: 1, snapshot: undefined, save, discard: async () => {} } satisfies SnapshotClaim
  const next = async (error?: Error) => {
    while (waiting.length === 0) await new Promise(setImmediate)
    waiting.shift()!(error)
  }
  const observer = { watch: vi.fn(), saved: vi.fn(), failed: vi.fn() }
  const writer = new StateWriter(new UnitClaim(claim), batches, stopping, observer)
  return { written, waiting, observer, writer, next }
}

/** One state that changes, as that of a shard does. */
function stateOf() {
  const state = { revision: 0, checkpoint: () => wholeCheckpoint(Buffer.from(`${state.revision}`)) }
  return state
}

test('saves in one turn share one write of the last state', async () => {
  const { written, writer, next } = storeOf()
  const state = stateOf()
  for (const round of [1, 2]) {
    const saves = [1, 2, 3].map(async () => {
      state.revision += 1
      return writer.save(state)
    })
    await next()
    expect(await Promise.all(saves)).toEqual([round, round, round])
  }
  expect(written).toEqual(['3', '6'])
})

test('a save during a write goes into the next write', async () => {
  const { written, writer, next } = storeOf()
  const state = stateOf()
  state.revision = 1
  const first = writer.save(state)
  await new Promise(setImmediate)
  await new Promise(setImmediate)
  state.revision = 2
  const second = writer.save(state)
  await next()
  expect([await first, written]).toEqual([1, ['1']])
  await next()
  expect([await second, written]).toEqual([2, ['1', '2']])
  expect(await writer.save(state)).toBeUndefined()
})

test('a failed write rejects all its saves, and the next write includes their changes', async () => {
  const { written, writer, next } = storeOf()
  const state = stateOf()
  state.revision = 1
  const both = Promise.allSettled([writer.save(state), writer.save(state)])
  await next(new Error('no room'))
  expect((await both).map(({ status }) => status)).toEqual(['rejected', 'rejected'])
  const again = writer.save(state)
  await next()
  expect([await again, written]).toEqual([1, ['1']])
})

test('an unchanged state is written by the first explicit save, and by no other', async () => {
  const { written, writer, next } = storeOf()
  const state = stateOf()
  expect([await writer.save(state, 'automatic'), written]).toEqual([undefined, []])
  const both = Promise.all([writer.save(state, 'automatic'), writer.save(state)])
  await next()
  expect([await both, await writer.save(state), written]).toEqual([[undefined, undefined], undefined, ['0']])
})

test('no write begins during another, and the writer settles after the last', async () => {
  const { writer, next } = storeOf()
  const [state, log] = [stateOf(), [] as string[]]
  const checkpoint = () => {
    log.push('begun')
    return state.checkpoint()
  }
  for (const revision of [1, 2]) {
    void writer.save({ revision, checkpoint }).then(() => log.push('saved'))
    await new Promise(setImmediate)
  }
  const ended = writer.settled.then(() => log.push('settled'))
  await next()
  await next()
  await ended
  expect(log).toEqual(['begun', 'saved', 'begun', 'saved', 'settled'])
})

test('a write does not see the async context of its caller', async () => {
  const [tenant, batches] = [new AsyncLocalStorage<string>(), new WriteBatches(systemClock)]
  const seen = await new Promise((resolve) => {
    const begin = () => {
      resolve(tenant.getStore())
      return false
    }
    tenant.run('a', () => batches.add(begin))
  })
  tenant.disable()
  expect(seen).toBeUndefined()
})

test.each([undefined, new Error('no room')])(
  'a write that ends with %s releases the next batch',
  async (error) => {
    const batches = new WriteBatches(new VirtualClock())
    const [busy, other] = [[1, 2, 3].map(() => storeOf(batches)), storeOf(batches)]
    // These write nothing, so no batch waits for them.
    await Promise.all(busy.map(({ writer }) => writer.save(stateOf(), 'automatic')))
    for (const { writer } of busy) writer.save(stateOf()).catch(() => {})
    await settled()
    void other.writer.save(stateOf())
    await settled()
    expect([busy[0]!.waiting.length, other.waiting.length]).toEqual([1, 0])
    await busy[0]!.next(error)
    await settled()
    await settled()
    expect(other.waiting).toHaveLength(1)
  },
)

test('the observer sees each outcome, and times only automatic saves', async () => {
  const { writer, observer, next } = storeOf()
  const counts = () => [observer.watch, observer.failed, observer.saved].map(({ mock }) => mock.calls.length)
  await Promise.allSettled([writer.saveBytes(Uint8Array.of(1)), next(new Error('no room'))])
  expect(counts()).toEqual([0, 1, 0])
  await Promise.all([writer.saveLastBytes('automatic'), next()])
  expect(counts()).toEqual([1, 1, 1])
})

test.each([false, true])(
  'an automatic save repeats a failed first write, unless the unit stops (%s)',
  async (stops) => {
    const { writer, waiting, next } = storeOf(undefined, stops ? AbortSignal.abort() : undefined)
    await Promise.allSettled([writer.save(stateOf()), next(new Error('no room'))])
    void writer.save(stateOf(), 'automatic')
    await settled()
    expect(waiting).toHaveLength(stops ? 0 : 1)
  },
)
