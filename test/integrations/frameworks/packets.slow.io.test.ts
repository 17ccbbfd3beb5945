import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, test } from 'vitest'
import { FRAMEWORK_LIMITS } from '../../../src/integrations/frameworks/limits.js'
import { receivePackets, sendPacket } from '../../../src/integrations/frameworks/packets.js'
import { MESSAGING_LIMITS } from '../../../src/messaging/limits.js'
import type { TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { nodesOf, SOON } from './support.js'

async function pair(options?: TestClusterOptions) {
  const nodes = await nodesOf(2, options)
  const [a, b] = nodes.nodes
  const heard: string[] = []
  const errors: unknown[] = []
  receivePackets(b, 'line', {
    deliver(bytes) {
      if (bytes[0] === 255) throw new Error('no')
      heard.push(`${bytes.at(-1)}x${bytes.length}`)
    },
    onError: (error) => errors.push(error),
  })
  const send = (fill: number, length: number) => sendPacket(a, b.self.uid, 'line', Buffer.alloc(length, fill))
  return { nodes, a, b, heard, errors, send }
}

test('the limits of the adapters match those of messaging', () => {
  expect(FRAMEWORK_LIMITS.timeoutMsMax).toBe(MESSAGING_LIMITS.timeoutMsMax)
})

test('messages of all sizes keep their order, even if a handler throws', async () => {
  const { nodes, heard, errors, send } = await pair()
  const lengths = [1, 3_000_000, 5, 65_536, 65_537, 200_000, 70_000, 9]
  for (const round of [1, 2]) {
    heard.length = 0
    for (const [index, length] of lengths.entries()) {
      send(index, length)
      if (index === 2) send(255, 1)
    }
    await nodes.advanceUntil(() => heard.length === lengths.length)
    expect(heard).toEqual(lengths.map((length, index) => `${index}x${length}`))
    expect(errors).toHaveLength(round)
  }
})

test('a message that is too large is refused, and the next does not wait for it', async () => {
  const { nodes, heard, send } = await pair({ messaging: { messageBytesMax: 100_000 } })
  expect(() => send(1, 200_000)).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_FRAME_TOO_LARGE' }))
  send(2, 1)
  await nodes.advance(100)
  expect(heard).toEqual(['2x1'])
})

test('a burst above the outbox limit arrives in order, each message in its own async context', async () => {
  const nodes = await nodesOf(2, { messaging: { outboxBytesMax: 400_000, highWaterBytes: 100_000 } })
  const [a, b] = nodes.nodes
  const tenant = new AsyncLocalStorage<string>()
  a.use(({ headers }, next) => {
    headers['tenant'] = tenant.getStore()!
    return next()
  })
  b.use(({ headers }, next) => tenant.run(headers['tenant']!, next))
  const heard: unknown[] = []
  receivePackets(b, 'line', {
    deliver: ([n]) => heard.push([n, tenant.getStore()]),
    onError: (error) => heard.push(error),
  })
  const sent = Array.from({ length: 40 }, (_, n) => [n, `tenant-${n}`] as const)
  for (const [n, name] of sent)
    tenant.run(name, sendPacket, a, b.self.uid, 'line', Buffer.alloc(n % 5 === 0 ? 90_000 : 50_000, n))
  await expect.poll(() => heard, SOON).toEqual(sent)
})

test('the queue is bounded, and its messages are rejected when the node closes', async () => {
  const { nodes, a, b } = await pair()
  nodes.cut(b)
  const bytes = Buffer.alloc(FRAMEWORK_LIMITS.queuedBytesMax / 128)
  const send = () => sendPacket(a, b.self.uid, 'line', bytes)
  send()
  const queued = Promise.allSettled(Array.from({ length: 128 }, send))
  expect(send).toThrow(expect.objectContaining({ code: 'ERR_SKEIN_OUTBOX_FULL' }))
  await nodes.advanceUntil(a.close())
  expect(new Set((await queued).map(({ status }) => status))).toEqual(new Set(['rejected']))
})
