/** Calls follow the owner of their unit, and the owner's own failures are delivery failures. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { reportedTopic } from '../../../src/messaging/dispatch/dead-letters.js'
import { type Cluster, type DeadLetter, dispatch, message, on } from '../../../src/node/index.js'
import { encodeName, UNIT_TOPIC } from '../../../src/services/units/delivery/protocol.js'
import { addressOf } from '../../../src/services/units/unit-names.js'
import { testCluster } from '../../support/test-cluster.js'

const set = message<number, void>('set')
const outcome = (call: Promise<unknown>) =>
  call.then(
    () => 'answered',
    (error) => error,
  )

/** The job runs on `owner`, moves to `standby` at a fast failover, and returns. A negative value is slow. */
async function failover() {
  const test = await testCluster({
    nodes: 3,
    snapshots: 'replicated',
    failoverAfterMs: 2500,
    detection: { detectWithinMs: 1000 },
  })
  onTestFinished(() => test.close())
  const [standby, owner, caller] = test.nodes
  const handled: number[] = []
  const [job] = [owner, standby].map((node) =>
    node.host('flag', {
      state: { value: 0 },
      ...(node === standby && { standBy: { afterMs: 1000 } }),
      handle: dispatch(
        on(set, async (value, state) => {
          if (value < 0 && node === owner) await test.sleep(6000)
          state.value = value
          handled.push(value)
        }),
      ),
    }),
  )
  await test.advance(20_000)
  const flag = caller.unit('flag')
  await test.advanceUntil(flag.request(set, 0))
  return { test, owner, job: job!, caller, flag, handled }
}

function lettersOf(node: Cluster): DeadLetter[] {
  const letters: DeadLetter[] = []
  node.on('deadLetter', (letter) => void (letter.topic?.startsWith('skein:unit/') && letters.push(letter)))
  return letters
}

describe('at a fast failover', () => {
  it('calls in flight are resent or failed before later ones leave', async () => {
    const { test, owner, caller, flag, handled } = await failover()
    const letters = lettersOf(caller)
    test.cut(owner)
    const calls = [flag.request(set, 1, { idempotent: true }), flag.request(set, 2)].map(outcome)
    flag.send(set, 3)
    await test.advance(2000)
    await test.advanceUntil(flag.request(set, 4), { timeoutMs: 5000 })
    expect(handled).toEqual([0, 1, 4])
    expect(await Promise.all(calls)).toMatchObject([
      'answered',
      { code: 'ERR_SKEIN_UNREACHABLE', maybeHandled: true },
    ])
    expect(letters).toMatchObject([{ maybeDelivered: true }])
  })

  it('a call whose type is idempotent is resent, unless the call forbids it', async () => {
    const { test, owner, flag, handled } = await failover()
    const repeatable = message<number, void>('set', { idempotent: true })
    test.cut(owner)
    const calls = [flag.request(repeatable, 1), flag.request(repeatable, 2, { idempotent: false })].map(
      outcome,
    )
    flag.send(repeatable, 3)
    flag.send(repeatable, 4, { idempotent: false })
    await test.advanceUntil(Promise.all(calls))
    await test.advanceUntil(flag.request(set, 5))
    expect(handled).toEqual([0, 1, 3, 5])
    expect(await Promise.all(calls)).toMatchObject(['answered', { maybeHandled: true }])
  })

  it('a delayed call is not handled after the unit has returned', async () => {
    const { test, owner, flag, handled } = await failover()
    let delayMs = 30_000
    owner.use(async (call, next) => {
      if (call.unit !== undefined && delayMs > 0) await test.sleep(delayMs)
      return next()
    })
    const first = flag.request(set, 1, { idempotent: true })
    await test.advance(10)
    delayMs = 0
    test.cut(owner)
    await test.advanceUntil(first.then(() => flag.request(set, 2)))
    test.heal()
    await test.advanceUntil(new Promise((resolve) => owner.once('unitStarted', resolve)), {
      timeoutMs: 20_000,
    })
    await test.advance(30_000)
    expect(handled).toEqual([0, 1, 2])
  })

  it.each([true, false])('a lost lease is a delivery failure (idempotent: %s)', async (idempotent) => {
    const { test, owner, handled } = await failover()
    const letters = lettersOf(owner)
    owner.unit('flag').send(set, -1, { idempotent, timeoutMs: 7000 })
    await test.advance(10)
    test.cut(owner)
    await test.advance(6500)
    expect(handled).toEqual([0, -1])
    // An idempotent message waits for the next owner until its deadline.
    expect(letters).toHaveLength(idempotent ? 0 : 1)
    await test.advance(1000)
    expect(letters).toMatchObject([{ maybeDelivered: true }])
  })
})

it('a handover fails no call and keeps their order, although the former owner responds late', async () => {
  const { test, owner, job, flag, handled } = await failover()
  owner.use(async (_call, next) => {
    try {
      return await next()
    } finally {
      await test.sleep(12_000)
    }
  })
  const calls = [flag.request(set, 1)]
  await test.advance(100)
  void job.close()
  for (let value = 2; value < 20; value++) {
    await test.advance(200)
    calls.push(flag.request(set, value))
  }
  await test.advanceUntil(Promise.all(calls))
  expect(handled).toEqual(Array.from({ length: 20 }, (_, value) => value))
})

it('a call waits for a former owner whose event loop blocks after the handover', async () => {
  const { test, owner, job, flag, handled } = await failover()
  owner.use(async (_call, next) => {
    const response = await next()
    await test.sleep(4000)
    return response
  })
  const call = outcome(flag.request(set, 1))
  await test.advance(100)
  void job.close()
  await test.advance(3000)
  test.network.blockLoop(owner.self.address)
  await test.advance(10_000)
  test.network.unblockLoop(owner.self.address)
  expect([await test.advanceUntil(call), handled]).toEqual(['answered', [0, 1]])
})

it('a call waits for a former owner whose event loop blocks before the next owner starts', async () => {
  const { test, owner, job, flag, handled } = await failover()
  void job.close()
  await test.advanceUntil(new Promise((resolve) => owner.once('unitStopped', resolve)))
  test.network.blockLoop(owner.self.address)
  const call = outcome(flag.request(set, 1))
  await test.advance(15_000)
  test.network.unblockLoop(owner.self.address)
  expect([await test.advanceUntil(call), handled]).toEqual(['answered', [0, 1]])
})

it.each(['the callee', 'its own node'])(
  'a moving shard waits for a handler while %s is blocked',
  async (who) => {
    await using test = await testCluster({ nodes: 3 })
    const [former, next, callee] = test.nodes
    callee.handle('price', () => test.sleep(2000))
    const handle = async () => {
      for (const _ of [1, 2]) await former.request(callee.self, 'price', '', { timeoutMs: 60_000 })
    }
    const declare = (node: Cluster) => node.sharded('rooms', { shards: 1, factory: () => ({ handle }) })
    const rooms = declare(former)
    await test.advanceUntil(rooms.entity('idle').request(''))
    declare(next)
    const call = outcome(rooms.entity('a').request(''))
    await test.advance(100)
    void rooms.close()
    const { address } = (who === 'the callee' ? callee : former).self
    await test.advance(who === 'the callee' ? 100 : 1000)
    test.network.blockLoop(address)
    await test.advance(19_000)
    test.network.unblockLoop(address)
    expect(await test.advanceUntil(call)).toBe('answered')
  },
)

it('a failure to start or to save is a delivery failure, unlike the error of a handler', async () => {
  const test = await testCluster({ nodes: 1, snapshots: 'replicated' })
  onTestFinished(() => test.close())
  const [node] = test.nodes
  const letters = lettersOf(node)
  const meters = node.sharded('meters', {
    shards: 1,
    state: async (id: string) => (id === 'broken' ? Promise.reject(new Error('no database')) : { value: 0 }),
    handle: dispatch(
      on(set, async (value, state, { id }): Promise<void> => {
        if (id === 'nested') await meters.entity('broken').request(set, value)
        state.value = value
      }),
    ),
  })
  const call = (id: string) => {
    meters.entity(id).send(set, 1)
    return test.advanceUntil(outcome(meters.entity(id).request(set, 2)))
  }
  expect(await call('broken')).toMatchObject({ maybeHandled: false, cause: { message: 'no database' } })
  expect(await call('nested')).toMatchObject({ maybeHandled: true })
  test.failDisk(node, 'full')
  expect(await call('unsaved')).toMatchObject({ maybeHandled: true, cause: { code: 'ERR_SKEIN_STORAGE' } })
  expect(letters).toMatchObject([
    { topic: 'skein:unit/meters#0/broken', reason: 'refused', maybeDelivered: false },
    { topic: 'skein:unit/meters#0/unsaved', reason: 'refused', maybeDelivered: true },
  ])
})

it.each([
  ['never ends', 600_000],
  ['ends after the move', 3000],
])('a call follows its shard if its abandoned handler %s', async (_, handlerMs) => {
  const test = await testCluster({ nodes: 2 })
  onTestFinished(() => test.close())
  const declare = (node: Cluster, ms: number) =>
    node.sharded('rooms', {
      shards: 1,
      abandonAfterMs: 1000,
      factory: () => ({ handle: () => test.sleep(ms) }),
    })
  const former = declare(test.nodes[0], handlerMs)
  const call = outcome(former.entity('a').request('', { idempotent: true }))
  await test.advanceUntil(() => former.shardsHere === 1)
  declare(test.nodes[1], 1)
  await test.advance(100)
  void former.close()
  expect(await test.advanceUntil(call, { timeoutMs: 10_000 })).toBe('answered')
})

it.each([
  ['an entity', 'closes its handle'],
  ['an entity', 'loses its lease'],
  ['a singleton', 'loses its lease'],
])('a call does not wait behind a send that hangs in %s whose owner %s', async (kind, event) => {
  const test = await testCluster({ nodes: 3 })
  onTestFinished(() => test.close())
  const [next, owner] = test.nodes
  const closes = event === 'closes its handle'
  const declare = (node: Cluster) => {
    const handle = () => test.sleep(node === owner ? 600_000 : 1)
    if (kind === 'a singleton') return { ...node.singleton('room', { handle }), unit: node.unit('room') }
    const abandonAfterMs = closes ? 1000 : undefined
    const rooms = node.sharded('rooms', { shards: 1, abandonAfterMs, factory: () => ({ handle }) })
    return { close: () => rooms.close(), unit: rooms.entity('a') }
  }
  const former = declare(owner)
  former.unit.send('')
  await test.advance(15_000)
  declare(next)
  await test.advance(1000)
  if (closes) void former.close()
  else test.cut(owner)
  await test.advanceUntil(new Promise((resolve) => next.once('unitStarted', resolve)))
  test.heal()
  await test.advance(2000)
  expect(await test.advanceUntil(outcome(former.unit.request('', { timeoutMs: 12_000 })))).toBe('answered')
})

it.each([undefined, 12])('the dead letter of an expired call names only its unit (tenure: %s)', (tenure) => {
  const frame = Buffer.from(encodeName(addressOf('carts#3', tenure)))
  expect(reportedTopic(UNIT_TOPIC, frame)).toBe('skein:unit/carts#3')
})
