/** No queue sheds a one-way message, even if it predicts that the message will be late. */

import { expect, it } from 'vitest'
import { IS_ONE_WAY } from '../../../src/messaging/call-options.js'
import { UNIT_TOPIC } from '../../../src/messaging/dispatch/topics.js'
import { deadlineOf, sheddingDeadlineOf } from '../../../src/messaging/message-context.js'
import { LaneWorld } from '../../transport/data/lane-world.js'
import { addEndpoint } from '../endpoint-world.js'
import { range, trio } from './support.js'

const COUNT = 100

/** The first 40 messages take 20 ms each, which predicts 2 s for all. The others take no time. */
async function slowSpell() {
  const { test, a, b } = await trio()
  const handled: number[] = []
  const handle = async (bytes: Uint8Array) => {
    if (bytes.length > 0 && handled.push(bytes[0]!) <= 40) await test.sleep(20)
  }
  b.singleton('job', { handle })
  b.sharded('things', { shards: 1, factory: () => ({ handle }) })
  const entity = (await test.advanceUntil(a.shardedProxy('things'))).entity('hot')
  await test.advanceUntil(Promise.all([entity.request(''), a.unit('job').request('')]))
  return { test, a, b, handle, handled, entity }
}

it.each(['remote', 'local', 'relayed', 'intercepted', 'large'])(
  '%s sends to a unit outlast a slow spell',
  async (kind) => {
    const { test, a, b, handled, entity } = await slowSpell()
    if (kind === 'intercepted') for (const node of [a, b]) node.use((_, next) => next())
    if (kind === 'relayed') {
      test.cut(a, b)
      await test.advanceUntil(entity.request('', { idempotent: true }))
    }
    const unit = kind === 'local' ? b.unit('job') : entity
    for (const id of range(COUNT))
      unit.send(Buffer.alloc(kind === 'large' ? 150_000 : 1, id), { timeoutMs: 1000 })
    await test.advance(1000)
    expect(handled).toEqual(range(COUNT))
  },
)

it.each(['send', 'publish', 'session'])('a handler queue that sheds requests keeps each %s', async (kind) => {
  const { test, a, b, handle, handled } = await slowSpell()
  b.handle('work', handle, { concurrency: 1 })
  b.topic('news').subscribe(handle, { concurrency: 1 })
  await test.advance(2000)
  const session = await test.advanceUntil(a.session(b.self.nodeId))
  for (const bytes of range(COUNT).map((id) => Uint8Array.of(id))) {
    if (kind === 'send') a.send(b.self, 'work', bytes)
    else if (kind === 'publish') a.topic('news').publish(bytes)
    else void session.send('work', bytes)
    a.request(b.self, 'work', '', { timeoutMs: 200 }).catch(() => {})
  }
  await test.advance(5000)
  expect(handled).toEqual(range(COUNT))
})

it('behind sends, a request is still shed, and a send still expires', async () => {
  const { test, a, handled, entity } = await slowSpell()
  let letters = 0
  a.on('deadLetter', () => void letters++)
  for (const id of range(COUNT)) entity.send(Uint8Array.of(id))
  entity.send(Uint8Array.of(COUNT), { timeoutMs: 500 })
  await expect(test.advanceUntil(entity.request('', { timeoutMs: 500 }))).rejects.toMatchObject({
    code: 'ERR_SKEIN_BUSY',
  })
  await test.advance(2000)
  expect([handled, letters]).toEqual([range(COUNT), 1])
})

it.each([
  ['requests', true],
  ['sends', false],
])('on the topic of units, a lane sheds %s: %s', async (kind, isShed) => {
  const world = new LaneWorld()
  const [a, b] = [addEndpoint(world, 0), addEndpoint(world, 1)]
  let isTimed = false
  const deadlines: number[] = []
  b.endpoint.topics.handle(UNIT_TOPIC, (_, context) => {
    isTimed = Number.isFinite(deadlineOf(context))
    if (deadlines.push(sheddingDeadlineOf(context)) <= 40) b.node.busyMs += 20
  })
  await world.settle(
    a
      .to(b)
      .request('connect', '')
      .catch(() => {}),
  )
  const options = { timeoutMs: 1000, [IS_ONE_WAY]: kind === 'sends' }
  await world.settle(Promise.allSettled(range(COUNT).map(() => a.to(b).request(UNIT_TOPIC, 'x', options))))
  expect([deadlines.length < COUNT, deadlines.some(Number.isFinite)]).toEqual([isShed, isShed])
  expect(isTimed).toBe(true)
})
