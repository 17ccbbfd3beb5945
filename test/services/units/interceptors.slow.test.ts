/** Interceptors see a call to a unit, or a publication, under the application's names. */
import { expect, it, onTestFinished } from 'vitest'
import { topicLabel } from '../../../src/messaging/dispatch/subject.js'
import { type Call, type Cluster, dispatch, message, on } from '../../../src/node/index.js'
import { encodeName, join, UNIT_TOPIC } from '../../../src/services/units/delivery/protocol.js'
import { testCluster } from '../../support/test-cluster.js'

const refund = message<void, string>('ride.refund')

function record(node: Cluster): Call[] {
  const calls: Call[] = []
  node.use((call, next) => {
    calls.push(call)
    return next()
  })
  return calls
}

function textOf({ direction, kind, topic, unit, entity }: Call): string {
  return [direction, kind, topic, unit, entity].filter(Boolean).join(' ')
}

async function rides() {
  const test = await testCluster(2)
  onTestFinished(() => test.close())
  const [owner, other] = test.nodes
  const handled: string[] = []
  const handle = () => {
    handled.push('refund')
    return 'refunded'
  }
  const local = owner.sharded('rides', { shards: 1, state: {}, handle: dispatch(on(refund, handle)) })
  owner.singleton('till', { state: {}, handle: dispatch(on(refund, handle)) })
  const proxy = await test.advanceUntil(other.shardedProxy('rides'))
  await test.advance(5000)
  return { test, owner, other, local, proxy, handled }
}

it.each(['local', 'remote'])('names the type, the unit and the entity, with a %s owner', async (place) => {
  const { test, owner, other, local, proxy } = await rides()
  const [caller, sharded] = place === 'local' ? [owner, local] : [other, proxy]
  const seen = [record(other), record(owner)]
  for (const [unit, names] of [
    [sharded.entity('é/#1'), 'ride.refund rides é/#1'],
    [caller.unit('till'), 'ride.refund till'],
  ] as const) {
    await test.advanceUntil(unit.request(refund))
    unit.send(refund)
    await test.advance(100)
    expect(seen.flatMap((calls) => calls.splice(0).map(textOf)).sort()).toEqual(
      ['in message', 'in request', 'out message', 'out request'].map((call) => `${call} ${names}`),
    )
  }
})

it('guards a type that the sender encodes by hand', async () => {
  const { test, owner, other, proxy, handled } = await rides()
  owner.use((call, next) => {
    if (call.topic === refund.topic) throw new Error('not allowed')
    return next()
  })
  const typed = encodeName(refund.topic)
  for (const call of [
    () => proxy.entity('one').request(refund),
    () => proxy.entity('one').request(typed),
    () => other.request(owner.self, UNIT_TOPIC, join(encodeName('till'), typed)),
  ])
    await expect(test.advanceUntil<unknown>(call())).rejects.toThrow('not allowed')
  expect(handled).toEqual([])
})

it('names a type that its entity has yet to declare, but labels no plain bytes', async () => {
  await using test = await testCluster(1)
  const [node] = test.nodes
  const raw = node.sharded('raw', { shards: 1, state: {}, handle: () => {} }).entity('a')
  const calls = record(node)
  for (const bytes of [encodeName('declared.later'), Uint8Array.of(1, 0, 0, 0), 'text'])
    await test.advanceUntil(raw.request(bytes))
  const incoming = calls.filter(({ direction }) => direction === 'in')
  expect(incoming.map(({ topic }) => topic)).toEqual(['declared.later', UNIT_TOPIC, UNIT_TOPIC])
  expect(new Set(calls.map(topicLabel))).toEqual(new Set([UNIT_TOPIC]))
})

it('shows each call during a handover once, on the node that handles it', async () => {
  await using test = await testCluster(3)
  const [first, second, caller] = test.nodes
  const [guarded, handled]: [string[], string[]] = [[], []]
  const [job] = [first, second].map((node) => {
    const { nodeId } = node.self
    node.use(({ direction, unit, headers }, next) => {
      if (direction === 'in' && unit === 'till') guarded.push(`${headers['number']} ${nodeId}`)
      return next()
    })
    const handle = (_: void, _state: object, { headers }: Pick<Call, 'headers'>) =>
      String(handled.push(`${headers['number']} ${nodeId}`))
    return node.singleton('till', { state: {}, handle: dispatch(on(refund, handle)) })
  })
  const call = (number: number) =>
    caller.unit('till').request(refund, undefined, { headers: { number: `${number}` } })
  await test.advanceUntil(call(0))
  const pending: Promise<unknown>[] = [job!.close()]
  for (let number = 1; number < 20; number++) {
    pending.push(call(number))
    await test.advance(1)
  }
  await test.advanceUntil(Promise.all(pending))
  expect(new Set(handled.map((line) => line.split(' ')[1])).size).toBe(2)
  expect(guarded).toEqual(handled)
})

it('names the topic of a publication', async () => {
  await using test = await testCluster(2)
  const [publisher, subscriber] = test.nodes
  subscriber.topic('news').subscribe(() => {})
  subscriber.topic('news').subscribe(() => {}, { group: 'readers' })
  await test.advance(1000)
  const seen = [record(publisher), record(subscriber)]
  publisher.topic('news').publish('')
  await test.advance(100)
  expect(seen.flat().map(textOf)).toEqual(['out', 'out', 'in', 'in'].map((way) => `${way} message news`))
})
