/** One endpoint whose peer is played by the test, frame by frame. It logs all that the endpoint does. */
import { expect, it } from 'vitest'
import type { Member } from '../../../src/membership/model/model.js'
import type { InternalRequestOptions } from '../../../src/messaging/call-options.js'
import { message } from '../../../src/messaging/codecs/message-type.js'
import type { ResolvedMessagingOptions } from '../../../src/messaging/options.js'
import { DISTANCE } from '../../../src/messaging/peers/local-reachability.js'
import { routerPorts } from '../../../src/messaging/routing/ports.js'
import { createRouter, type Router } from '../../../src/messaging/routing/router.js'
import { resolveRouterOptions } from '../../../src/messaging/routing/router-options.js'
import { OutboxBudget } from '../../../src/transport/data/outbox-budget.js'
import type { LaneSocket, LaneSocketHandler } from '../../../src/transport/lane-socket.js'
import type { DataLane } from '../../../src/transport/transport.js'
import {
  BODY_AT,
  CORRELATION_AT,
  DataFlag,
  DataKind,
  encodeAck,
  encodeResume,
  encodeTimeout,
  FLAGS_AT,
  KIND_AT,
  LANE_AT,
  Lane,
  SEQUENCE_AT,
  TOPIC_AT,
} from '../../../src/wire/data-frame.js'
import { LaneWorld } from '../../transport/data/lane-world.js'
import { addEndpoint, type EndpointNode } from '../endpoint-world.js'
import { makeStaged } from './staged-socket.js'
import {
  framesOf,
  noPasses,
  type Passes,
  summary,
  TestMessenger,
  withStraightPath,
} from './straight-support.js'

/** The peer's numbers for the endpoint's topics. `hold` responds at `release`, and `slow` takes 20 ms. */
export const TOPIC = { echo: 1, sync: 2, hold: 3, slow: 4, typed: 5 }
export const TYPED = message('typed')

export interface Setup {
  readonly isStaged?: boolean
  readonly options?: Partial<ResolvedMessagingOptions>
}

export interface Fields {
  readonly topic?: number
  readonly flags?: number
  readonly correlation?: number
  readonly body?: string | Uint8Array
  readonly lane?: Lane
  readonly sequence?: number
  readonly length?: number
}

class ScriptedSocket implements LaneSocket {
  readonly hasUnwritten = false
  handler!: LaneSocketHandler
  /** How many more bytes it takes. */
  room = Number.POSITIVE_INFINITY

  constructor(private readonly onWrite: (bytes: Buffer) => void) {}

  attach(handler: LaneSocketHandler): void {
    this.handler = handler
  }

  write(bytes: Uint8Array, from: number, to: number): number {
    const taken = Math.min(to - from, this.room)
    this.room -= taken
    if (taken > 0) this.onWrite(Buffer.from(bytes.subarray(from, from + taken)))
    return taken
  }

  setReading(): void {}
  shutdown(): void {}
  destroy(): void {}
}

export class Rig {
  readonly world = new LaneWorld()
  readonly budget = new OutboxBudget(3 * 2 ** 20)
  readonly self: EndpointNode
  readonly peer = this.world.addNode(1)
  readonly api: TestMessenger<void>
  readonly router: Router
  readonly log: unknown[] = []
  readonly sockets = {} as Record<DataLane, ScriptedSocket>
  /** While this is set, the router gets it instead of a link. */
  linkError: Error | undefined
  /** The correlation ids of the endpoint's requests that the peer has not answered. */
  readonly asked: number[] = []
  onWrite: ((bytes: Buffer) => void) | undefined
  /** Runs in the handler of `sync`. */
  duringSync: (() => void) | undefined
  private readonly held: ((response: string | Uint8Array) => void)[] = []
  /** The frames that were made since the last read. */
  private made = 0
  private correlation = 0
  private dial = 0

  constructor(
    private readonly setup: Setup,
    private readonly passes: Passes,
  ) {
    this.self = addEndpoint(this.world, 0, setup.options, 0, undefined, this.budget)
    this.self.onEmitted = (event) => this.note('event', event)
    this.world.refuseLanes = true
    this.world.link(this.self.node, this.peer)
    this.api = new TestMessenger(this.endpoint.topics, () => this.link)
    const member = { ...this.peer.hello, status: 'up', reachability: 'reachable' } as unknown as Member
    const state = { self: this.self.node.hello as unknown as Member, members: [member] }
    const ports = routerPorts({
      endpoint: () => this.endpoint,
      linkTo: () => {
        if (this.linkError !== undefined) throw this.linkError
        return this.link
      },
      isSettled: () => this.linkError === undefined,
      state: () => state,
      random: () => 0.5,
      reach: { version: 0, isClear: true, distanceOf: () => DISTANCE.direct },
    })
    this.router = createRouter(resolveRouterOptions(undefined, {}), ports)
    this.handle('echo', async (bytes) => bytes)
    this.handle('sync', (bytes) => {
      this.duringSync?.()
      return bytes
    })
    this.handle('hold', () => new Promise((resolve) => this.held.push(resolve)))
    this.handle('slow', () => {
      this.self.node.busyMs += 20
    })
  }

  get endpoint() {
    return this.self.endpoint
  }

  get link() {
    const { uid, address, nodeId } = this.peer.hello
    return this.endpoint.plane.ensure(uid, address, nodeId).client
  }

  get lane() {
    return this.link.lane('ordinary')
  }

  /** Opens the lane, exchanges all topics, and leaves both ends as after a lone call, with nothing unacknowledged. */
  async warmUp(): Promise<void> {
    this.connect()
    this.resume()
    this.read(...Object.entries(TOPIC).map(([body, topic]) => this.frame(DataKind.topic, { topic, body })))
    for (const topic of Object.keys(TOPIC)) this.link.send(topic, '')
    // On a staged socket, a task with several requests affects the gathering of eight more tasks.
    for (const count of [3, ...Array(this.setup.isStaged === true ? 8 : 2).fill(1)]) {
      for (let index = 0; index < count; index += 1) void this.router.request('echo', '')
      await this.pass(1)
      while (this.asked.length > 0) this.read(this.response(), this.ack())
      await this.pass(100)
    }
    this.log.length = 0
    this.begin()
  }

  /** Only the guards that pass from now on count. */
  begin(): void {
    Object.assign(this.passes, noPasses())
  }

  connect(lane: DataLane = 'ordinary'): void {
    const socket = new ScriptedSocket((bytes) => {
      this.onWrite?.(bytes)
      const frames = framesOf(bytes)
      for (const frame of frames)
        if (frame.kind === DataKind.request) this.asked.push(frame.bytes.readUInt32LE(CORRELATION_AT))
      this.note(`write ${frames.map(({ kind, bytes }) => `${kind}/${bytes[FLAGS_AT]}`).join(' ')}`, bytes)
    })
    if (this.setup.isStaged === true) makeStaged(socket, this.world.clock, () => this.self.node.ports.nowMs())
    this.sockets[lane] = socket
    this.dial += 1
    const { hello: peer } = this.peer
    this.self.node.onEvent({ type: 'laneOpened', peer, lane, dial: this.dial, dialler: peer.uid, socket })
  }

  resume(lane: DataLane = 'ordinary'): void {
    const { outbox } = this.link.lane(lane)
    const position = { received: outbox.ackedPosition, frames: outbox.frames - outbox.unackedFrames }
    const resume = { epoch: 1, seenEpoch: outbox.epoch, ...position }
    this.readOn(lane, encodeResume(Lane[lane], resume))
  }

  /** Makes the peer's next frame. */
  frame(kind: number, { body = '', lane = Lane.ordinary, ...fields }: Fields = {}): Buffer {
    const bytes = Buffer.concat([Buffer.alloc(BODY_AT), Buffer.from(body)])
    const { expected } = this.link.lane(
      lane === Lane.large && 'large' in this.sockets ? 'large' : 'ordinary',
    ).incoming
    bytes.writeUInt32LE(fields.length ?? bytes.length - 4, 0)
    bytes.writeUInt32LE(fields.topic ?? 0, TOPIC_AT)
    bytes[KIND_AT] = kind
    bytes[FLAGS_AT] = fields.flags ?? 0
    bytes[LANE_AT] = lane
    bytes.writeUInt32LE(fields.correlation ?? 0, CORRELATION_AT)
    bytes.writeUInt32LE(fields.sequence ?? expected + this.made, SEQUENCE_AT)
    this.made += 1
    return bytes
  }

  request(fields: Fields = {}): Buffer {
    const usual = {
      topic: TOPIC.echo,
      flags: encodeTimeout(1000),
      correlation: ++this.correlation,
      body: '1',
    }
    return this.frame(DataKind.request, { ...usual, ...fields })
  }

  /** Responds to the oldest request. */
  response(fields: Fields = {}): Buffer {
    const usual = { topic: TOPIC.echo, correlation: this.asked.shift() ?? 0, body: '2' }
    return this.frame(DataKind.response, { ...usual, ...fields })
  }

  message(fields: Fields = {}): Buffer {
    return this.frame(DataKind.message, { topic: TOPIC.sync, ...fields })
  }

  headers(fields: Fields = {}): Buffer {
    return this.frame(DataKind.headers, { body: '{"name":"value"}', ...fields })
  }

  /** Acknowledges all frames, or a position behind them. */
  ack(flags: DataFlag = DataFlag.none, excess = 0): Buffer {
    const { endPosition, frames } = this.lane.outbox
    return Buffer.from(encodeAck(Lane.ordinary, { received: endPosition + excess, frames }, flags))
  }

  read(...parts: Uint8Array[]): void {
    this.readOn('ordinary', ...parts)
  }

  /** The buffer ends with the data, so that a read beyond it throws. */
  readOn(lane: DataLane, ...parts: Uint8Array[]): void {
    const bytes = new Uint8Array(Buffer.concat(parts))
    this.made = 0
    const consumed = this.sockets[lane].handler.onData(bytes, 0, bytes.length)
    if (consumed < bytes.length) this.note('left', bytes.length - consumed)
  }

  ask(payload: unknown = 'x', options?: InternalRequestOptions, topic = 'echo'): void {
    this.track(this.link.request(topic, payload as string, options))
  }

  /** Makes the oldest `hold` handler respond. */
  release(response: string | Uint8Array = 'late'): void {
    this.held.shift()!(response)
  }

  track(outcome: Promise<unknown>): void {
    outcome.then(
      (value) => this.note('resolved', value),
      (error) => this.note('rejected', error),
    )
  }

  close(): void {
    this.endpoint.plane.close(() => this.note('closed'))
  }

  pass(ms: number): Promise<void> {
    return this.world.pass(ms)
  }

  note(what: string, value?: unknown): void {
    this.log.push([this.world.clock.nowMs(), what, summary(value)])
  }

  /** Logs the state that the peer or the application can see later. */
  noteState(): void {
    const { endpoint, router } = this
    this.note('counters', [endpoint.allCounters(), router.counters(), endpoint.topics.meter.counts()])
    for (const { ordinary, client } of endpoint.plane.associations()) {
      if (ordinary === undefined) continue
      const { incoming, outbox, isBlocked, isWatched, isPeerClosing, arrivals } = ordinary
      const { endPosition, ackedPosition, unawaitedEnd, unsentBytes } = outbox
      const needsDrain = client.writableNeedDrain
      this.note('lane', { incoming, isBlocked, isWatched, isPeerClosing, arrivals, needsDrain })
      this.note('outbox', { endPosition, ackedPosition, unawaitedEnd, unsentBytes })
    }
  }

  private handle(topic: string, handler: (bytes: Uint8Array) => unknown): void {
    this.api.handle(topic, (bytes: Uint8Array, { headers }) => {
      this.note(`handle ${topic}`, [bytes, headers])
      return handler(bytes)
    })
  }
}

type Script = (rig: Rig) => unknown

/** Defines a test: the script has the same effects with the straight path on and off, and `guard` passes so often. */
function compare(guard: keyof Passes, count: number, name: string, script: Script, setup: Setup): void {
  const run = (isOn: boolean) =>
    withStraightPath(isOn, async (passes) => {
      const rig = new Rig(setup, passes)
      await rig.warmUp()
      await script(rig)
      for (const ms of [1, 100]) {
        await rig.pass(ms)
        rig.noteState()
      }
      return { log: rig.log, passes }
    })
  it(name, async () => {
    const general = await run(false)
    const straight = await run(true)
    expect(straight.log).toEqual(general.log)
    expect(general.passes, 'passes while off').toEqual(noPasses())
    expect(straight.passes[guard], 'passes while on').toBe(count)
  })
}

export function testsOf(guard: keyof Passes) {
  return {
    takes: (what: string, script: Script, setup: Setup = {}, count = 1) =>
      compare(guard, count, `takes ${what}`, script, setup),
    declines: (what: string, script: Script, setup: Setup = {}) =>
      compare(guard, 0, `declines ${what}`, script, setup),
  }
}
