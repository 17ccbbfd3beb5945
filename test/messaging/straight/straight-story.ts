/**
 * Draws calls and faults from a seed, runs them on three endpoints, and records all that can be observed.
 *
 * The straight path needs fewer microtasks, and sometimes a turn of the event loop less. The record therefore has steps
 * instead of times, and omits the order in which concurrent calls finish or are retried.
 */

import { describe, expect, it } from 'vitest'
import { createRandom, pick, type Random, randomInteger } from '../../../src/base/time/random.js'
import type { Member } from '../../../src/membership/model/model.js'
import { message } from '../../../src/messaging/codecs/message-type.js'
import type { ResolvedMessagingOptions } from '../../../src/messaging/options.js'
import { DISTANCE } from '../../../src/messaging/peers/local-reachability.js'
import { routerPorts } from '../../../src/messaging/routing/ports.js'
import { createRouter, type Router } from '../../../src/messaging/routing/router.js'
import {
  type RouterRequestOptions,
  resolveRouterOptions,
} from '../../../src/messaging/routing/router-options.js'
import type { MessageContext } from '../../../src/messaging/types.js'
import { STAGE_BODY_BYTES, STAGE_HEADERS_BYTES } from '../../../src/transport/data/stage.js'
import { DATA_LIMITS } from '../../../src/transport/limits.js'
import { BODY_AT, CHUNK_HEAD_BYTES, DataKind, FLAGS_AT } from '../../../src/wire/data-frame.js'
import { TEST_SEED } from '../../support/seed.js'
import { type FakeSocket, LaneWorld } from '../../transport/data/lane-world.js'
import { checkOutboxInvariant } from '../../transport/data/outbox-invariant.js'
import { addEndpoint, type EndpointNode, pattern, textOf } from '../endpoint-world.js'
import { makeStaged } from './staged-socket.js'
import {
  framesOf,
  noPasses,
  type Passes,
  summary,
  TestMessenger,
  withStraightPath,
} from './straight-support.js'

const STEPS = 60
/** Ends the value of a routed request. */
const ROUTED = 'R'

function schema(isAsync: boolean) {
  const check = (value: unknown) =>
    String(value).startsWith('!') ? { issues: [{ message: 'starts with !' }] } : { value: `${value}.` }
  return {
    '~standard': { version: 1 as const, validate: isAsync ? async (value: unknown) => check(value) : check },
  }
}

const TYPES = [
  'bytes',
  message('json'),
  message('input', { input: schema(false) }),
  message('output', { output: schema(false) }),
  message('async', { input: schema(true), output: schema(true) }),
  message('structured', { encoding: 'structured' }),
  message('queued'),
  message('missing'),
] as const

const BEHAVIOURS = [
  'sync',
  'async',
  'late',
  'nothing',
  'throws',
  'rejects',
  'hangs',
  'calls',
  'sends',
] as const
const USUAL_BEHAVIOURS = ['sync', 'async', 'async', 'late'] as const

/** The sizes at which one of the paths changes. */
const LIMITS = [
  DATA_LIMITS.segmentBytes[0],
  STAGE_BODY_BYTES / 3,
  STAGE_BODY_BYTES,
  DATA_LIMITS.ackCarrierBytesMax,
  DATA_LIMITS.frameBodyBytesMax,
]

const OPTIONS: Partial<ResolvedMessagingOptions>[] = [
  {},
  {},
  { largeMessageBytes: 1024 },
  { outboxBytesMax: 16 * 1024, highWaterBytes: 2048, lowWaterBytes: 512 },
  { outboxMessagesMax: 8 },
]

interface Actor extends EndpointNode {
  readonly api: TestMessenger<EndpointNode>
  readonly router: Router
  /** What its handlers, interceptors and listeners have seen. */
  readonly seen: unknown[]
  /** The messages and direct requests among that, whose order is guaranteed within each lane. */
  readonly ordered: Record<MessageContext['lane'], unknown[]>
}

class Story {
  private readonly random: Random
  private readonly world: LaneWorld
  private readonly actors: Actor[]
  private readonly outcomes: unknown[] = []
  private readonly wires: Buffer[][] = []
  private readonly controllers: AbortController[] = []
  private readonly stops: (() => void)[] = []
  /** A story keeps to a few types, so that most calls find their topic known. */
  private readonly types: (typeof TYPES)[number][]
  private readonly hasSmallOutbox: boolean
  private step = 0
  private behaviour: (typeof BEHAVIOURS)[number] = 'sync'

  constructor(seed: number, isStaged: boolean) {
    const random = createRandom(seed)
    this.random = random
    this.world = new LaneWorld(seed)
    this.types = [1, 2, 3].map(() => pick(random, TYPES))
    const capacityBytes = pick(random, [2 ** 20, 2 ** 20, 2 ** 20, 4000, 700])
    this.world.prepare = (socket) => {
      socket.capacityBytes = capacityBytes
      this.tap(socket)
      if (isStaged) makeStaged(socket, this.world.clock)
    }
    const options = pick(random, OPTIONS)
    this.hasSmallOutbox = 'outboxBytesMax' in options || 'outboxMessagesMax' in options
    const nodes = [0, 1, 2].map((index) => addEndpoint(this.world, index, options))
    this.actors = nodes.map((node) => this.actorOf(node, nodes))
  }

  async run() {
    const { random, world } = this
    for (; this.step < STEPS; this.step += 1) {
      this.behaviour = pick(random, this.chance(0.75) ? USUAL_BEHAVIOURS : BEHAVIOURS)
      const from = this.chance(0.8) ? this.actors[0]! : pick(random, this.actors)
      do this.chance(0.9) ? this.call(from) : this.send(from)
      while (this.chance(0.15))
      // A fault meets a request in flight, its response, or an idle lane.
      await world.pass(pick(random, [0.05, 0.15, 1]))
      if (this.chance(0.2)) this.disturb()
      // The room in a small outbox depends on which write has carried an ack, until the delayed ones have arrived.
      await world.pass(
        this.hasSmallOutbox ? 3 * DATA_LIMITS.ackDelayMs : pick(random, [0.5, 5, 5, 5, 70, 500]),
      )
    }
    await world.pass(DATA_LIMITS.ackTimeoutMs + 1000)
    const nodes = this.actors.map(({ seen, ordered, endpoint, router }) => ({
      seen: unordered(seen),
      ordered,
      // After a lost socket, each end that still awaits an ack dials. That depends on which write has carried the ack.
      counters: { ...endpoint.allCounters(), lanesReopened: undefined },
      queued: endpoint.queuedBytes(),
      owed: endpoint.owed(),
      metrics: unordered(
        endpoint.topics.meter
          .counts()
          .map(({ totalMs, buckets, errors, ...counts }) => [counts, unordered(Object.entries(errors))]),
      ),
      router: { ...router.counters(), avoided: summary(router.avoided()) },
    }))
    for (const { endpoint } of this.actors) endpoint.plane.stop()
    await world.pass(1)
    const usedBytes = this.actors.map(({ endpoint }) => endpoint.budget.usedBytes)
    return { outcomes: this.outcomes, nodes, usedBytes, wires: this.wires.map(contentOf) }
  }

  private chance(probability: number): boolean {
    return this.random() < probability
  }

  private tap(socket: FakeSocket): void {
    const parts: Buffer[] = []
    const write = socket.write.bind(socket)
    this.wires.push(parts)
    socket.write = (bytes, from, to) => {
      const taken = write(bytes, from, to)
      parts.push(Buffer.from(bytes.subarray(from, from + taken)))
      return taken
    }
  }

  private actorOf(self: EndpointNode, all: readonly EndpointNode[]): Actor {
    const { endpoint } = self
    const memberOf = ({ node }: EndpointNode) =>
      ({ ...node.hello, status: 'up', reachability: 'reachable' }) as unknown as Member
    const state = { self: memberOf(self), members: all.filter((one) => one !== self).map(memberOf) }
    const ports = routerPorts({
      endpoint: () => endpoint,
      linkTo: ({ uid, address, nodeId }) => endpoint.plane.ensure(uid, address, nodeId).client,
      state: () => state,
      random: createRandom(1),
      reach: { version: 0, isClear: true, distanceOf: () => DISTANCE.direct },
    })
    const router = createRouter(resolveRouterOptions(undefined, {}), ports)
    const actor: Actor = {
      ...self,
      api: new TestMessenger(endpoint.topics, self.to),
      router,
      seen: [],
      ordered: { ordinary: [], large: [] },
    }
    self.onEmitted = (event) => actor.seen.push(summary(event))
    for (const type of TYPES) {
      const topic = typeof type === 'string' ? type : type.topic
      const handler = (input: unknown, context: MessageContext) => this.handle(actor, input, context)
      if (topic !== 'missing') actor.api.handle(type, handler, topic === 'queued' ? { concurrency: 1 } : {})
    }
    actor.api.handle('inner', async () => 'inner')
    return actor
  }

  private handle(actor: Actor, input: unknown, context: MessageContext): unknown {
    const { topic, lane, headers, from } = context
    const caller = this.actors.find(({ node }) => node.uid === from.uid)!
    const entry = summary([this.step, from.nodeId, topic, lane, headers, input])
    const text = input instanceof Uint8Array ? textOf(input) : String(input)
    actor.seen.push(entry)
    if (topic !== 'queued' && !text.includes(ROUTED)) actor.ordered[lane].push(entry)
    switch (this.behaviour) {
      case 'sync':
        return input
      case 'async':
        return Promise.resolve(input)
      case 'late':
        return new Promise((resolve) => this.world.clock.schedule(2.03, () => resolve(input)))
      case 'nothing':
        return undefined
      case 'throws':
        throw new RangeError('thrown')
      case 'rejects':
        return Promise.reject(new RangeError('rejected'))
      case 'hangs':
        return new Promise((_, reject) =>
          context.signal.addEventListener('abort', () => reject(new Error('aborted'))),
        )
      case 'calls':
        return actor.api.request(caller, 'inner', 'question').then(() => input)
      case 'sends':
        actor.api.send(caller, 'inner', 'news')
        return input
    }
  }

  private valueFor(type: unknown): string | Uint8Array {
    const { random } = this
    const length = this.chance(0.8)
      ? randomInteger(random, 0, 40)
      : pick(random, LIMITS) + pick(random, [-22, -20, -2, -1, 0, 1])
    if (type === 'bytes' && this.chance(0.5)) return pattern(length, this.outcomes.length)
    return pick(random, ['a', 'a', 'a', 'a', '!', 'ü', '€', '\ud800']).repeat(length)
  }

  private optionsOfCall(): RouterRequestOptions {
    const { random } = this
    const controller = new AbortController()
    const headerLength = this.chance(0.8) ? 5 : STAGE_HEADERS_BYTES / 3 + pick(random, [-12, -11, -10, 500])
    const options = {
      ...(this.chance(0.6) && { timeoutMs: pick(random, [1, 30, 1000]) }),
      ...(this.chance(0.25) && { headers: { name: pick(random, ['h', '€']).repeat(headerLength) } }),
      ...(this.chance(0.25) && { signal: controller.signal }),
      ...(this.chance(0.05) && { lane: 'large' as const }),
    }
    if (this.chance(0.1)) controller.abort()
    if (options.signal !== undefined) this.controllers.push(controller)
    return options
  }

  private otherThan(actor: Actor): Actor {
    const others = this.actors.filter((one) => one !== actor)
    return others[this.chance(0.8) ? 0 : 1]!
  }

  private call(from: Actor): void {
    const type = pick(this.random, this.types) as string
    const value = this.valueFor(type)
    const options = this.optionsOfCall()
    if (this.chance(0.5))
      return this.record(() => from.api.request(this.otherThan(from), type, value, options))
    const marked =
      typeof value === 'string'
        ? value.slice(1) + ROUTED
        : Buffer.concat([value.subarray(1), Buffer.from(ROUTED)])
    const routed = {
      ...options,
      ...(this.chance(0.2) && { key: pick(this.random, ['one', 'two', 'three']) }),
      ...(this.chance(0.3) && { idempotent: true, attemptTimeoutMs: 10 }),
    }
    this.record(() => from.router.request(type, marked, routed))
  }

  private send(from: Actor): void {
    const type = pick(this.random, this.types)
    const to = this.otherThan(from)
    const value = this.valueFor(type)
    this.record(async () => from.api.send(to, type, value) || from.to(to).drain())
  }

  private record(start: () => Promise<unknown>): void {
    const index = this.outcomes.push('pending') - 1
    const settle = (outcome: unknown) => {
      this.outcomes[index] = [index, this.step, summary(outcome)]
    }
    start().then(settle, settle)
  }

  private disturb(): void {
    const { random, world } = this
    const one = pick(random, this.actors)
    const other = this.otherThan(one)
    const changes = [
      () => this.controllers.pop()?.abort(),
      () => this.controllers.pop()?.abort(),
      () => world.killLanes(one.node, other.node),
      () => {
        world.cut(one.node, other.node)
        world.clock.schedule(pick(random, [20, 300]), () => world.heal(one.node, other.node))
      },
      () => one.endpoint.plane.end(one.to(other).association, 'peerReset'),
      () => this.stops.push(one.endpoint.topics.meter.start(world.clock)),
      () =>
        this.stops.push(
          one.api.use((call, next) => {
            one.seen.push(summary(call))
            return next()
          }),
        ),
      () => this.stops.pop()?.(),
      () => {
        if (this.step < 0.7 * STEPS || one.endpoint.plane.isClosing) return
        const closed = one.endpoint.close((ms, task) => world.clock.schedule(ms, task), 1000)
        this.record(() =>
          closed.then(() => world.clock.schedule(1, () => world.crash(one.node))).then(() => 'closed'),
        )
      },
    ]
    pick(random, changes)()
  }
}

function unordered(entries: readonly unknown[]): string[] {
  return entries.map((entry) => JSON.stringify(entry)).sort()
}

/**
 * The kind, flags and body of each frame. Their numbers follow from the order, and the acks from the segments of the
 * outbox. The tests of the single conditions compare all bytes.
 */
function contentOf(parts: Buffer[]): string[] {
  const frames = framesOf(Buffer.concat(parts)).filter(({ kind }) => kind > DataKind.ack)
  return unordered(
    frames.map(({ kind, bytes }) => [
      kind,
      bytes[FLAGS_AT],
      summary(bytes.subarray(kind === DataKind.chunk ? BODY_AT + CHUNK_HEAD_BYTES : BODY_AT)),
    ]),
  )
}

/** Runs the story of a seed with the straight path off and on. Adds the passes of its guards to `total`. */
export async function compareStory(seed: number, isStaged: boolean, total: Passes): Promise<void> {
  const run = (isOn: boolean) =>
    withStraightPath(isOn, async (passes) => ({ ...(await new Story(seed, isStaged).run()), passes }))
  const general = await run(false)
  const straight = await run(true)
  const story = `seed ${seed}`
  expect(general.passes, story).toEqual(noPasses())
  expect(straight.outcomes, story).toEqual(general.outcomes)
  expect(straight.nodes, story).toEqual(general.nodes)
  expect(straight.usedBytes, story).toEqual([0, 0, 0])
  expect(straight.wires, story).toEqual(general.wires)
  for (const guard of Object.keys(total) as (keyof Passes)[]) total[guard] += straight.passes[guard]
}

/** Defines the tests of `count` seeds, from the `first` of this run's. */
export function describeStories(first: number, count: number): void {
  describe('drawn calls and faults', () => {
    checkOutboxInvariant()
    for (const isStaged of [false, true])
      it(`have the same results on both paths, on ${isStaged ? 'staged' : 'plain'} sockets`, async () => {
        const passes = noPasses()
        for (let index = first; index < first + count; index += 1)
          await compareStory(100 * (TEST_SEED - 1) + index + 1, isStaged, passes)
        for (const [guard, total] of Object.entries(passes)) expect(total, guard).toBeGreaterThan(count)
      })
  })
}
