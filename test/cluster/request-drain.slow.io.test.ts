/** Requests and streams that are in flight when a member leaves. */

import { afterEach, describe, expect, it } from 'vitest'
import { MemberMessaging } from '../../src/cluster/messaging/member-messaging.js'
import type { ClusterEvent, ClusterState, Member } from '../../src/membership/model/model.js'
import { MESSAGING_LIMITS } from '../../src/messaging/limits.js'
import { drainOnShutdown } from '../../src/messaging/shutdown/request-drain.js'
import { ShutdownSequence } from '../../src/messaging/shutdown/shutdown-sequence.js'
import { silent } from '../../src/transport/network-options.js'
import { addEndpoint, bytesOf, type EndpointNode, endpointsOf, textOf } from '../messaging/endpoint-world.js'
import { LaneWorld } from '../transport/data/lane-world.js'
import { Nodes } from './support.js'

function pair() {
  const world = new LaneWorld()
  const [a, b] = [addEndpoint(world, 0), addEndpoint(world, 1)]
  const answers: ((text: string) => void)[] = []
  b.endpoint.topics.handle('work', () => new Promise((done) => answers.push((text) => done(bytesOf(text)))))
  const ask = (topic = 'work') =>
    a
      .to(b)
      .request(topic, bytesOf('?'))
      .then(textOf, ({ code }) => code as string)
  return { world, a, b, answers, ask }
}

function finish(world: LaneWorld, { endpoint }: EndpointNode, withinMs: number) {
  const unanswered: (readonly string[])[] = []
  const shutdown = new ShutdownSequence(world.clock, silent)
  drainOnShutdown(shutdown, {
    clock: world.clock,
    logger: silent,
    endpoints: () => [endpoint],
    isReachable: () => true,
  })
  void shutdown.run(withinMs).then(() => unanswered.push(endpoint.owed()))
  return unanswered
}

describe('a node that leaves', () => {
  it('delivers pending responses and refuses new requests', async () => {
    const { world, b, answers, ask } = pair()
    const taken = ask()
    await world.pass(100)
    const unanswered = finish(world, b, 10_000)
    const late = ask()
    await world.pass(500)
    expect(unanswered).toEqual([])
    expect(await late).toBe('ERR_SKEIN_NO_HANDLER')
    answers[0]!('done')
    await world.until(() => unanswered.length > 0, 'the end')
    expect(unanswered).toEqual([[]])
    expect(await taken).toBe('done')
    expect(answers).toHaveLength(1)
  })

  it('finishes an open stream and refuses new ones', async () => {
    const { world, a, b } = pair()
    let end = () => {}
    b.endpoint.topics.handleStream('feed', async function* () {
      yield bytesOf('first')
      await new Promise<void>((resolve) => {
        end = resolve
      })
      yield bytesOf('last')
    })
    const read = async () => {
      let all = ''
      for await (const chunk of a.to(b).stream('feed')) all += textOf(chunk)
      return all
    }
    const taken = read()
    await world.pass(100)
    const unanswered = finish(world, b, 10_000)
    const late = read().catch(({ code }) => code)
    await world.pass(500)
    expect(unanswered).toEqual([])
    expect(await late).toBe('ERR_SKEIN_NO_HANDLER')
    end()
    await world.until(() => unanswered.length > 0, 'the end')
    expect(await taken).toBe('firstlast')
  })

  it('exits at the deadline and reports the unanswered topics', async () => {
    const { world, b, ask } = pair()
    void ask()
    await world.pass(100)
    const unanswered = finish(world, b, 1000)
    await world.pass(800)
    expect(unanswered).toEqual([])
    await world.pass(200)
    expect(unanswered).toEqual([['work']])
  })

  it('does not wait when idle, or for unreachable callers', async () => {
    const { world, a, b, ask } = pair()
    const unanswered = finish(world, b, 1000)
    await new Promise(setImmediate)
    expect(unanswered).toEqual([[]])
    void ask()
    b.to(a).send('note', bytesOf('x'))
    await world.pass(10)
    world.cut(a.node, b.node)
    b.to(a).send('note', bytesOf('x'))
    await world.pass(10)
    expect(b.endpoint.arrival()()).toBe(true)
  })
})

describe('a member that has left', () => {
  function members(a: EndpointNode, b: EndpointNode) {
    const state = { members: [] } as unknown as ClusterState
    const messaging = new MemberMessaging(
      endpointsOf(a),
      a.node.uid,
      () => state,
      () => 0.5,
    )
    const member = b.node.hello as unknown as Member
    messaging.onClusterEvent({ type: 'memberRemoved', member, cause: 'left' } as ClusterEvent)
  }

  it('can still deliver responses during a grace period', async () => {
    const { world, a, b, answers, ask } = pair()
    const asked = ask()
    await world.pass(100)
    members(a, b)
    answers[0]!('done')
    expect(await world.settle(asked)).toBe('done')
    await world.pass(MESSAGING_LIMITS.farewellMs)
    expect(a.endpoint.plane.get(b.node.uid)).toBeUndefined()
  })

  it('is not awaited beyond the grace period', async () => {
    const { world, a, b, ask } = pair()
    const asked = ask()
    await world.pass(100)
    members(a, b)
    expect(await world.settle(asked, MESSAGING_LIMITS.farewellMs + 1)).toBe('ERR_SKEIN_UNREACHABLE')
  })

  it('is forgotten at once if no request is pending', async () => {
    const { world, a, b } = pair()
    a.to(b).send('note', bytesOf('x'))
    await world.pass(100)
    members(a, b)
    expect(a.endpoint.plane.get(b.node.uid)).toBeUndefined()
  })
})

describe('requests to a role', () => {
  const nodes = new Nodes('net')
  afterEach(() => nodes.end())

  it('are all answered while its members are replaced one by one', async () => {
    const work = async () => {
      await new Promise((resolve) => setTimeout(resolve, 150))
      return bytesOf('done')
    }
    const worker = (nodeId: string) => ({ nodeId, roles: ['worker'], messaging: { handlers: { work } } })
    const first = await nodes.join({ nodeId: 'first' })
    let old = await nodes.join(worker('w0'), [first])
    const router = first.router('worker')
    const asked: Promise<string>[] = []
    const timer = setInterval(() => {
      if (router.members().length > 0)
        asked.push(router.request('work', bytesOf('?')).then(textOf, ({ code }) => code))
    }, 10)
    try {
      for (const nodeId of ['w1', 'w2']) {
        const next = await nodes.join(worker(nodeId), [first])
        while (router.members().length < 2) await new Promise((resolve) => setTimeout(resolve, 5))
        await old.leave()
        old = next
      }
    } finally {
      clearInterval(timer)
    }
    expect(asked.length).toBeGreaterThan(20)
    expect(new Set(await Promise.all(asked))).toEqual(new Set(['done']))
  })
})
