/** The calls of one topic keep their order across both lanes. */
import { describe, expect, it } from 'vitest'
import { sleep } from '../../../src/base/time/delays.js'
import { createRandom } from '../../../src/base/time/random.js'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import { TEST_SEED } from '../../support/seed.js'
import { LaneWorld, raggedSockets } from '../../transport/data/lane-world.js'
import { addEndpoint, eventsOf } from '../endpoint-world.js'

const LIMIT = MESSAGING_LIMITS.largeMessageBytes
const HUGE = 8 * 1024 * 1024
type Options = Parameters<typeof addEndpoint>[2]

function pair(sender: Options = {}, receiver: Options = {}, seed = TEST_SEED) {
  const world = new LaneWorld(seed)
  const [a, b] = [addEndpoint(world, 0, sender), addEndpoint(world, 1, receiver)]
  const seen: string[] = []
  for (const topic of ['t', 'u'])
    b.endpoint.topics.handle(topic, ({ length }, { lane }) => void seen.push(`${topic} ${length} ${lane}`))
  const send = (topic: string, length: number, lane?: 'large') =>
    a.to(b).send(topic, new Uint8Array(length), lane && { lane })
  const heard = async (count: number) => {
    await world.until(() => seen.length >= count, 'the messages')
    return seen
  }
  return { world, a, b, send, heard }
}

describe('behind a large message', () => {
  it('the calls of its topic wait, and then return to the ordinary lane', async () => {
    const { world, a, b, send, heard } = pair()
    send('t', HUGE)
    send('t', 0)
    await world.settle(a.to(b).request('t', 'abc'))
    expect(await heard(3)).toEqual([`t ${HUGE} large`, 't 0 ordinary', 't 3 ordinary'])
    expect(a.to(b)).toMatchObject({ isOrdering: false, waitingBytes: 0 })
  })

  it('the calls of other topics do not wait', async () => {
    const { world, a, b, send, heard } = pair()
    send('t', HUGE)
    send('u', 1)
    await world.settle(a.to(b).request('u', 'ab'))
    expect(await heard(3)).toEqual(['u 1 ordinary', 'u 2 ordinary', `t ${HUGE} large`])
  })

  it("with `lane: 'large'`, nothing waits", async () => {
    const { send, heard } = pair()
    send('t', HUGE, 'large')
    send('t', 1)
    expect(await heard(2)).toEqual(['t 1 ordinary', `t ${HUGE} large`])
  })

  it('that the receiver refuses, the others still arrive', async () => {
    const { b, send, heard } = pair({}, { messageBytesMax: 2 * LIMIT })
    for (const length of [HUGE, 1, LIMIT + 1, 2]) send('t', length)
    expect(await heard(3)).toEqual(['t 1 large', `t ${LIMIT + 1} large`, 't 2 ordinary'])
    expect(eventsOf(b, 'deadLetter')).toMatchObject([{ reason: 'refused', bytes: HUGE }])
  })

  it('a canceled request is never sent', async () => {
    const { a, b, send, heard } = pair()
    const controller = new AbortController()
    send('t', HUGE)
    const asked = a.to(b).request('t', 'abc', { signal: controller.signal })
    send('t', 1)
    controller.abort()
    await expect(asked).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
    expect(await heard(2)).toEqual([`t ${HUGE} large`, 't 1 ordinary'])
  })

  it('the waiting messages count against the outbox, and become dead letters with it', async () => {
    const { world, a, b, send } = pair({ outboxMessagesMax: 10 })
    world.cut(a.node, b.node)
    send('t', LIMIT + 1)
    for (let count = 0; count < 10; count += 1) send('t', 0)
    expect(() => send('t', 0)).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_OUTBOX_FULL' }))
    await world.pass(2 * MESSAGING_LIMITS.unreachableTimeoutMs)
    expect(eventsOf(a, 'deadLetter').reduce((sum, { count }) => sum + count, 0)).toBe(11)
  })

  it.each([[[HUGE, 1]], [[1, HUGE, 2]]])('a close delivers the waiting messages: %j', async (lengths) => {
    const { world, a, send, heard } = pair()
    for (const length of lengths) send('t', length)
    await world.settle(a.endpoint.close((ms, task) => world.clock.schedule(ms, task), 5000))
    expect((await heard(lengths.length)).map((line) => Number(line.split(' ')[1]))).toEqual(lengths)
    expect(eventsOf(a, 'deadLetter')).toEqual([])
  })
})

it('a large message follows the small ones that a blocked receiver has acknowledged early', async () => {
  const { world, a, b } = pair()
  const lengths: number[] = []
  const opened = sleep(world.clock, 3000)
  b.endpoint.topics.handle('slow', ({ length }) => {
    lengths.push(length)
    return opened
  })
  a.endpoint.topics.handle('never', () => new Promise(() => {}))
  // A blocked receiver with a pending request reads ahead.
  b.to(a)
    .request('never', '', { timeoutMs: 60_000 })
    .catch(() => {})
  const small = Array<number>(MESSAGING_LIMITS.runningMessagesMax + 5000).fill(1)
  for (const length of [...small, LIMIT + 1, 2]) a.to(b).send('slow', new Uint8Array(length))
  await world.until(() => lengths.length === small.length + 2, 'the messages')
  expect(lengths.slice(-2)).toEqual([LIMIT + 1, 2])
})

it.each([0, 1, 2, 3, 4, 5])('mixed sizes keep their order while connections break (%i)', async (round) => {
  const { world, a, b } = pair({}, {}, TEST_SEED + round)
  const random = createRandom(TEST_SEED + round)
  const pick = <T>(items: readonly T[]) => items[Math.floor(random() * items.length)]!
  world.prepare = raggedSockets(random, 100_000)
  const topics = ['x', 'y', 'z'].map((name) => ({ name, sent: [] as number[], seen: [] as number[] }))
  for (const { name, seen } of topics)
    b.endpoint.topics.handle(
      name,
      (bytes) => void seen.push(Buffer.from(bytes.subarray(0, 4)).readUInt32LE()),
    )
  for (let number = 0; number < 300; number += 1) {
    const { name, sent } = pick(topics)
    const bytes = Buffer.alloc(pick([4, 4, 4, 100, LIMIT - 1, LIMIT, LIMIT + 1, 3 * LIMIT]))
    bytes.writeUInt32LE(number)
    sent.push(number)
    a.to(b).send(name, bytes)
    if (random() < 0.4) await world.pass(pick([0.1, 1, 5, 100]))
    if (random() < 0.04) world.killLanes()
  }
  await world.until(() => topics.every(({ sent, seen }) => seen.length >= sent.length), 'the messages')
  expect(topics.map(({ seen }) => seen)).toEqual(topics.map(({ sent }) => sent))
})
