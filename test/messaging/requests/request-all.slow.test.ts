/** `requestAll` gives the same results with and without delegates. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { pack, packReplies, unpack, unpackReplies } from '../../../src/messaging/broadcast/protocol.js'
import { ASK_TOPIC, type TopicTable } from '../../../src/messaging/dispatch/topics.js'
import {
  type Answers,
  type Cluster,
  type MessageContext,
  manual,
  message,
  text,
} from '../../../src/node/index.js'
import type { TestCluster, TestClusterOptions } from '../../../src/node/subpaths/testing.js'
import { testCluster } from '../../support/test-cluster.js'

const COUNT = 10
const ALL = Array.from({ length: COUNT }, (_, index) => `node-${index}`)
const without = (...gone: readonly Cluster[]) =>
  ALL.filter((id) => gone.every(({ self }) => self.nodeId !== id))

/** Each node answers `who` with its name, and `slow` a second later. */
async function start(options: TestClusterOptions = {}) {
  const handled: string[] = []
  const contexts: MessageContext[] = []
  const setup = (node: Cluster, test: TestCluster) => {
    const who = (_: unknown, context: MessageContext) => {
      handled.push(node.self.nodeId)
      contexts.push(context)
      return node.self.nodeId
    }
    node.handle('who', who)
    node.handle('slow', async (bytes, context) => {
      const answer = who(bytes, context)
      await test.sleep(1000)
      return answer
    })
  }
  const test = await testCluster(COUNT, { downing: manual(), setup, ...options })
  const outcome = async (asked: Answers) => {
    const { answers, silent } = await test.advanceUntil(asked.collect())
    for (const { member, value } of answers) expect(text(value)).toBe(member.nodeId)
    return {
      answered: answers.map(({ member }) => member.nodeId).sort(),
      silent: Object.fromEntries(silent.map(({ member, reason }) => [member.nodeId, reason])),
    }
  }
  return { test, handled, contexts, outcome, [Symbol.asyncDispose]: () => test.close() }
}

describe.each([
  ['directly', 64],
  ['by delegates', 0],
])('%s', (_, directMax) => {
  it('reaches each selected member once, with the caller as sender', async () => {
    const each = (index: number) => ({ roles: index < 6 ? ['web'] : [], zone: `z${index % 2}` })
    await using world = await start({ each })
    const [a] = world.test.nodes
    const seen: string[] = []
    a.use((call, next) => {
      if (call.direction === 'out') call.headers['to'] = call.peer.nodeId
      if (call.direction === 'out') seen.push(call.topic)
      return next()
    })
    const ask = (options: object) => world.outcome(a.requestAll('who', '', { directMax, ...options }))
    expect(await ask({ headers: { tenant: 'geese' } })).toEqual({ answered: ALL, silent: {} })
    expect(world.handled.toSorted()).toEqual(ALL)
    expect(seen).toEqual(ALL.map(() => 'who'))
    expect(world.contexts.map(({ from, topic, headers }) => [from.nodeId, topic, { ...headers }])).toEqual(
      world.handled.map((to) => ['node-0', 'who', { tenant: 'geese', to }]),
    )
    expect((await ask({ role: 'web', zone: 'z0', includeSelf: false })).answered).toEqual([
      'node-2',
      'node-4',
    ])
    expect((await ask({ where: ({ nodeId }: { nodeId: string }) => nodeId > 'node-7' })).answered).toEqual(
      ALL.slice(8),
    )
    expect(await ask({ role: 'nobody' })).toEqual({ answered: [], silent: {} })
  })

  it('lists silent members with reasons, without delaying other responses', async () => {
    await using test = await testCluster(COUNT, { downing: manual() })
    const [a, dead, deaf, slow, broken, picky, blocked, ...rest] = test.nodes
    const double = message<number, number>('double')
    for (const node of [a, dead, blocked, ...rest]) node.handle(double, (n) => 2 * n)
    slow.handle(double, () => new Promise<number>(() => {}))
    broken.handle(double, () => Promise.reject(new Error('no disk')))
    picky.handle(message('double', { input: z.string() }), () => 0)
    test.crash(dead)
    test.network.blockLoop(blocked.self.address)
    const startedMs = test.nowMs
    const answers = a.requestAll(double, 21, { directMax, timeoutMs: 6000 })
    const came: [number, boolean][] = []
    const read = async () => {
      for await (const { value } of answers) came.push([value, test.nowMs - startedMs < 2000])
    }
    await expect(test.advanceUntil(read())).rejects.toMatchObject({
      silent: answers.silent,
      maybeHandled: true,
    })
    expect(came).toEqual([a, ...rest].map(() => [42, true]))
    const of = (node: Cluster) => answers.silent.find(({ member }) => member.uid === node.self.uid)
    expect(answers.silent).toHaveLength(6)
    expect(of(dead)).toMatchObject({ reason: 'unreachable', error: { topic: 'double' } })
    expect(of(deaf)).toMatchObject({ reason: 'noHandler', maybeHandled: false })
    expect(of(slow)).toMatchObject({ reason: 'timedOut', maybeHandled: true, error: { topic: 'double' } })
    expect(of(broken)).toMatchObject({
      reason: 'failed',
      error: { message: expect.stringContaining('no disk') },
    })
    expect(of(picky)).toMatchObject({
      reason: 'failed',
      maybeHandled: false,
      error: { issues: [{ path: [] }] },
    })
    expect(of(blocked)).toMatchObject({ reason: 'busy' })
    test.network.unblockLoop(blocked.self.address)
  })

  it('ends once crashed members are unreachable, and skips them afterwards', async () => {
    await using world = await start()
    const [a, b] = world.test.nodes
    world.test.crash(b)
    const startedMs = world.test.nowMs
    const expected = { answered: without(b), silent: { 'node-1': 'unreachable' } }
    expect(await world.outcome(a.requestAll('who', '', { directMax }))).toEqual(expected)
    expect(world.test.nowMs - startedMs).toBeLessThan(1000)
    const again = a.requestAll('who', '', { directMax })
    expect(again.silent).toMatchObject([{ reason: 'unreachable', maybeHandled: false }])
    expect(await world.outcome(again)).toEqual(expected)
  })

  it('cancels the remaining requests on break, abort or close', async () => {
    await using world = await start()
    const { test, contexts } = world
    const [a] = test.nodes
    const aborted = () => contexts.splice(0).filter(({ signal }) => signal.aborted).length
    for (const node of test.nodes)
      node.handle('first', async (_, context) => {
        if (node === a) return
        contexts.push(context)
        await test.sleep(5000)
      })
    const left = a.requestAll('first', '', { directMax })
    await test.advance(100)
    for await (const _ of left) break
    await test.advance(100)
    expect(aborted()).toBe(COUNT - 1)

    const controller = new AbortController()
    const given = a.requestAll('slow', '', { directMax, signal: controller.signal })
    await test.advance(100)
    controller.abort()
    await expect(given.collect()).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
    await test.advance(100)
    expect(aborted()).toBe(COUNT)

    const ended = a.requestAll('first', '', { directMax }).collect()
    ended.catch(() => {})
    await test.advance(100)
    await test.advanceUntil(a.close())
    await expect(ended).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
  })

  it('gets large responses, and the response of a leaving member', async () => {
    await using world = await start()
    const { test } = world
    const [a, b] = test.nodes
    for (const node of test.nodes) node.handle('echo', (bytes) => bytes)
    const large = Uint8Array.from({ length: 200_000 }, (_, index) => index)
    const { answers } = await test.advanceUntil(a.requestAll('echo', large, { directMax }).collect())
    expect(answers.map(({ value }) => Buffer.compare(value, large))).toEqual(ALL.map(() => 0))
    const asked = a.requestAll('slow', '', { directMax })
    await test.advance(50)
    const left = b.leave()
    expect(await world.outcome(asked)).toEqual({ answered: ALL, silent: {} })
    await test.advanceUntil(left)
  })
})

describe('delegates', () => {
  /** Returns the members that acted as delegates for `a`. */
  async function delegatesOf({ test, outcome, handled }: Awaited<ReturnType<typeof start>>) {
    const [a, ...others] = test.nodes
    const requests = (node: Cluster) => node.counters()['requestsOut']!
    const before = others.map(requests)
    await outcome(a.requestAll('who', '', { directMax: 0 }))
    handled.length = 0
    const found = others.filter((node, index) => requests(node) > before[index]!)
    expect(found.length).toBeGreaterThan(0)
    expect(found.length).toBeLessThanOrEqual(4)
    return found
  }

  it.each(['crash', 'pause'] as const)(
    'that %s are replaced, and no handler is called twice',
    async (fault) => {
      await using world = await start()
      const { test, handled } = world
      const [delegate] = (await delegatesOf(world)) as [Cluster]
      const asked = test.nodes[0].requestAll('slow', '', { directMax: 0 })
      await test.advance(100)
      test[fault](delegate)
      expect(await world.outcome(asked)).toEqual({
        answered: without(delegate),
        silent: { [delegate.self.nodeId]: 'unreachable' },
      })
      expect(handled.toSorted()).toEqual(ALL)
    },
  )

  it('that resume after the call has ended cause no duplicate handling', async () => {
    await using world = await start()
    const { test, handled } = world
    const [delegate] = (await delegatesOf(world)) as [Cluster]
    test.pause(delegate)
    const { answered } = await world.outcome(
      test.nodes[0].requestAll('who', '', { directMax: 0, timeoutMs: 1000 }),
    )
    expect(answered).toEqual(without(delegate))
    await test.advance(500)
    test.resume(delegate)
    await test.advance(5000)
    expect(handled.filter((id) => id !== delegate.self.nodeId).sort()).toEqual(without(delegate))
  })

  it('are bypassed for members with relay disabled, or without the handler', async () => {
    const each = (index: number) => ({ messaging: { relay: index % 3 !== 1 } })
    await using world = await start({ each })
    const { nodes } = world.test
    for (const node of nodes.filter((_, index) => index % 3 === 2))
      (node as unknown as { topics: TopicTable }).topics.named(ASK_TOPIC).handler = undefined
    for (const asker of [nodes[0], nodes[0], nodes[1]]) {
      expect(await world.outcome(asker.requestAll('who', '', { directMax: 0 }))).toEqual({
        answered: ALL,
        silent: {},
      })
      expect(world.handled.splice(0).sort()).toEqual(ALL)
      expect(world.contexts.splice(0).map(({ from }) => from.uid)).toEqual(ALL.map(() => asker.self.uid))
    }
  })
})

it('rejects invalid arguments before sending', async () => {
  await using test = await testCluster(1)
  const [a] = test.nodes
  const wrong = {
    timeoutMs: -1,
    role: '',
    zone: 7,
    where: 'web',
    includeSelf: 1,
    signal: {},
    directMax: -1,
    timeout: 5,
  }
  for (const [path, value] of Object.entries(wrong))
    expect(() => a.requestAll('who', '', { [path]: value })).toThrow(expect.objectContaining({ path }))
  expect(() => a.requestAll('who', 7 as never)).toThrow('Uint8Array')
  expect(a.counters()['requestsOut']).toBe(0)
})

it('rejects malformed protocol messages', () => {
  const question = {
    kind: 'question',
    asker: '0000000000000001',
    number: 1,
    floor: 0,
    topic: 't',
    timeoutMs: 5,
    headers: '{}',
  } as const
  expect(unpack(pack(question, Uint8Array.of(7)))).toEqual({ head: question, bytes: Buffer.of(7) })
  for (const fault of [
    { kind: 'other' },
    { asker: 5 },
    { number: -1 },
    { timeoutMs: 0 },
    { kind: 'pass', id: 1, to: [[]], headers: [] },
    { kind: 'pass', id: 1, to: [[question.asker, 1, 1]], headers: ['{}'] },
  ]) {
    const head = Buffer.from(JSON.stringify({ ...question, ...fault }))
    expect(() => unpack(Buffer.of(head.length, 0, 0, 0, ...head))).toThrow('malformed')
  }
  expect(() => unpack(pack(question).subarray(0, 20))).toThrow('malformed')
  expect(() => [...unpackReplies(packReplies([[1, Uint8Array.of(1, 2)]]).subarray(0, 7))]).toThrow(
    'truncated',
  )
})
