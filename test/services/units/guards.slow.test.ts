/** Each test reaches one narrow window in which a call could show or change state that does not last. */
import { expect, it, onTestFinished } from 'vitest'
import { Deferred } from '../../../src/base/time/deferred.js'
import { dispatch, message, on } from '../../../src/node/index.js'
import { objectSnapshots } from '../../../src/services/snapshots/index.js'
import { BucketInMemory } from '../../support/bucket.js'
import { testCluster } from '../../support/test-cluster.js'

const add = message<void, number>('add')
const read = message<void, number>('read')

it('a finished save does not release a read of a newer change', async () => {
  const store = new BucketInMemory().storeOf({ isCrashed: false })
  let beforePut = async () => {}
  const snapshots = objectSnapshots({
    ...store,
    put: (...given) => beforePut().then(() => store.put(...given)),
  })
  const test = await testCluster({ nodes: 1, snapshots })
  onTestFinished(() => test.close())
  const counter = test.nodes[0]
    .sharded('counters', {
      shards: 1,
      state: { count: 0 },
      handle: dispatch(
        on(add, (_, state) => ++state.count),
        on(read, (_, state) => state.count, { readOnly: true }),
      ),
    })
    .entity('a')
  await test.advanceUntil(counter.request(add))

  beforePut = () => test.sleep(100)
  const first = counter.request(add)
  await test.advance(50)
  const second = counter.request(add)
  await test.advanceUntil(first)
  beforePut = () => Promise.reject(new Error('the store is down'))

  const results = await test.advanceUntil(Promise.allSettled([second, counter.request(read)]))
  const unsaved = { reason: { cause: { code: 'ERR_SKEIN_STORAGE' } } }
  expect(results).toMatchObject([unsaved, unsaved])
})

/**
 * A paused process continues a handler before its timers tell it that its lease has expired. This does
 * that to the first of two requests, while the second waits in the mailbox.
 */
async function pausedBeyondItsLease(finish: () => string) {
  const test = await testCluster({ nodes: 3, failoverAfterMs: 7000 })
  onTestFinished(() => test.close())
  const owner = test.nodes[2]
  const query = new Deferred<void>()
  const fences: number[] = []
  const room = owner
    .sharded('rooms', {
      shards: 1,
      factory: (_, { fence }) => ({
        handle() {
          fences.push(fence)
          return query.promise.then(finish)
        },
      }),
    })
    .entity('a')
  const results = Promise.allSettled([room.request(''), room.request('')])
  await test.advanceUntil(() => fences.length === 1)
  test.pause(owner)
  await test.advance(12_000)
  query.resolve()
  await test.advance(1)
  test.resume(owner)
  return { fences, results: await test.advanceUntil(results) }
}

it('a queued message does not start after the lease has expired', async () => {
  const { fences, results } = await pausedBeyondItsLease(() => 'done')
  expect(fences).toHaveLength(2)
  expect(fences[1]).toBeGreaterThan(fences[0]!)
  expect(results[1].status).toBe('fulfilled')
})

it("a handler's error is withheld after the lease has expired", async () => {
  const { results } = await pausedBeyondItsLease(() => {
    throw new Error('the room is full')
  })
  expect(results[0]).toMatchObject({ reason: { maybeHandled: true, cause: { code: 'ERR_SKEIN_FENCED' } } })
})

it.each(['response', 'error'])(
  'the late %s of a former owner does not settle a resent call',
  async (kind) => {
    const test = await testCluster({ nodes: 3 })
    onTestFinished(() => test.close())
    const [caller, former, next] = test.nodes
    const lateAnswer = new Deferred<void>()
    former.use(async (call, proceed) => {
      try {
        return await proceed()
      } finally {
        if (call.unit !== undefined) await lateAnswer.promise
      }
    })
    const job = former.singleton('job', {
      handle: dispatch(on(read, () => (kind === 'error' ? Promise.reject(new Error('too late')) : 1))),
    })
    await test.advance(5000)
    next.singleton('job', {
      handle: dispatch(
        on(read, async () => {
          test.heal()
          lateAnswer.resolve()
          await test.sleep(5000)
          return 2
        }),
      ),
    })
    const call = caller.unit('job').request(read, undefined, { idempotent: true })
    await test.advance(1000)
    void job.close()
    await test.advance(2000)
    test.cut(former)
    expect(await test.advanceUntil(call)).toBe(2)
  },
)
