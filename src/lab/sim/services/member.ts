/** The cluster API that services see in a simulated process: state, events, a clock and messaging. */
import type { Uid } from '../../../core/model/address.js'
import type { ClusterEvent, ClusterState, Member } from '../../../core/model/model.js'
import { SkeinError, type SkeinErrorCode } from '../../../errors.js'
import type { ShellClock } from '../../../time/clock.js'
import type { SimNode, Simulation } from '../simulation.js'
import type { ServiceNetwork } from './network.js'

type Chunks = AsyncIterable<Uint8Array>
type Handler = (bytes: Uint8Array, context: { readonly from: SimNode }) => unknown
type Emitted = { readonly type: string; readonly [field: string]: unknown }
type Outcome = Uint8Array | SkeinErrorCode
type Target = { readonly uid: Uid }
type RequestOptions = { readonly timeoutMs?: number; readonly signal?: AbortSignal }

/** A message is lost only when its connection breaks. The caller learns of that after this time. */
const BROKEN_MS = 5000
const NOTHING = new Uint8Array()

export class SimulatedMember {
  readonly clock: ShellClock = {
    nowMs: () => Math.round(this.node.clock.nowMs() + this.aheadMs),
    schedule: (delayMs, task) => this.schedule(Math.max(1, delayMs), task),
    loop: { idleMs: () => 0, nextTurn: (task) => void this.schedule(0, task) },
  }
  /** The process has exited. */
  isOver = false
  /** The offset that keeps the process's clock continuous across incarnations. */
  private aheadMs = 0
  private readonly listeners = new Map<string, Set<(event: Emitted) => void>>()
  private readonly handlers = new Map<string, Handler>()
  /** Pending events of the node. They are delivered before any other task. */
  private readonly pendingEvents: (() => void)[] = []
  /** Messages that arrived while the node was fenced. */
  private readonly held: (() => void)[] = []
  private readonly requests = new Map<(outcome: Outcome) => void, Uid>()
  private readonly removed = new Set<Uid>()

  constructor(
    public node: SimNode,
    private readonly sim: Simulation,
    private readonly network: ServiceNetwork,
    private readonly memberOf: (uid: Uid) => SimulatedMember | undefined,
  ) {}

  get state(): ClusterState {
    return this.node.state
  }

  get self(): Member {
    return this.state.self
  }

  on(type: string, listener: (event: Emitted) => void): void {
    this.listeners.set(type, (this.listeners.get(type) ?? new Set()).add(listener))
  }

  once(type: string, listener: (event: Emitted) => void): void {
    const first = (event: Emitted) => {
      this.listeners.get(type)?.delete(first)
      listener(event)
    }
    this.on(type, first)
  }

  handle(topic: string, handler: Handler): void {
    this.handlers.set(topic, handler)
  }

  /** Each direction of a stream is sent as one message. */
  handleStream(topic: string, handler: (incoming: Chunks) => Chunks): void {
    this.handle(topic, (bytes) => whole(handler(chunksOf(bytes))))
  }

  stream(to: Target, topic: string, source: Chunks, options: RequestOptions): Chunks {
    const sent = whole(source).then((bytes) => this.request(to, topic, bytes, options))
    return Object.assign(chunksOf(sent), { sent })
  }

  send({ uid }: Target, topic: string, bytes: Uint8Array): void {
    const from = this.node
    this.carry(from, uid, topic, (other) => other.handlers.get(topic)?.(bytes, { from }))
  }

  request(
    { uid }: Target,
    topic: string,
    bytes: Uint8Array,
    { timeoutMs, signal }: RequestOptions,
  ): Promise<Uint8Array> {
    const from = this.node
    return new Promise((resolve, reject) => {
      const settle = (outcome: Outcome) => {
        if (!this.requests.delete(settle)) return
        timer?.cancel()
        if (typeof outcome === 'string')
          reject(new SkeinError(outcome, `${topic} was not answered by ${uid}`))
        else resolve(outcome)
      }
      const timer =
        timeoutMs === undefined ? undefined : this.schedule(timeoutMs, () => settle('ERR_SKEIN_TIMEOUT'))
      this.requests.set(settle, uid)
      signal?.addEventListener('abort', () => settle('ERR_SKEIN_ABORTED'))
      if (!this.state.members.some((member) => member.uid === uid)) return settle('ERR_SKEIN_NOT_MEMBER')
      const lost = () => void this.schedule(BROKEN_MS, () => settle('ERR_SKEIN_UNREACHABLE'))
      const take = async (other: SimulatedMember) => {
        const { node } = other
        const outcome = await other.answer(from, topic, bytes)
        other.carry(node, from.uid, topic, () => settle(outcome), lost)
      }
      this.carry(from, uid, topic, take, lost)
    })
  }

  /** Runs the task after the current machine step. */
  soon(task: () => void): void {
    if (this.pendingEvents.push(task) === 1) this.schedule(0, () => {})
  }

  emit(event: Emitted): void {
    for (const listener of this.listeners.get(event.type) ?? []) listener(event)
  }

  deliver(event: ClusterEvent): void {
    if (event.type === 'selfConfirmed') for (const task of this.held.splice(0)) this.schedule(0, task)
    if (event.type === 'memberRemoved') {
      this.removed.add(event.member.uid)
      for (const [settle, uid] of this.requests) if (uid === event.member.uid) settle('ERR_SKEIN_QUARANTINED')
    }
    this.emit({ ...event })
  }

  /** Continues the process as a new incarnation. */
  moveTo(node: SimNode): void {
    this.aheadMs += this.node.clock.nowMs() - node.clock.nowMs()
    const reason = this.node.ended
    this.node = node
    this.removed.clear()
    this.held.length = 0
    this.soon(() => {
      for (const settle of this.requests.keys()) settle('ERR_SKEIN_CLOSED')
      this.emit({ type: 'rejoining', uid: node.uid, reason })
    })
  }

  private async answer(from: SimNode, topic: string, bytes: Uint8Array): Promise<Outcome> {
    const handler = this.handlers.get(topic)
    if (handler === undefined) return 'ERR_SKEIN_NO_HANDLER'
    try {
      return ((await handler(bytes, { from })) as Uint8Array | undefined) ?? NOTHING
    } catch (error) {
      if (!(error instanceof SkeinError)) this.sim.runner.fail(error)
      return 'ERR_SKEIN_REMOTE_ERROR'
    }
  }

  private carry(
    from: SimNode,
    uid: Uid,
    topic: string,
    take: (other: SimulatedMember) => unknown,
    lost = () => {},
  ): void {
    const other = this.memberOf(uid)
    if (other?.node.uid !== uid || from.ended !== undefined) return
    const to = other.node
    const arrive = () => {
      if (to.ended !== undefined || other.removed.has(from.uid)) return
      if (to.state.fenced) other.held.push(arrive)
      else take(other)
    }
    this.network.carry(from, to, topic, () => other.turn(arrive), lost)
  }

  private schedule(delayMs: number, task: () => void): { cancel(): void } {
    let isWanted = true
    const timer = this.node.clock.schedule(delayMs, () => this.turn(() => isWanted && task()))
    return {
      cancel: () => {
        isWanted = false
        timer.cancel()
      },
    }
  }

  /** Runs a task on the process's event loop, or defers it while that is paused or blocked. */
  private turn(task: () => void): void {
    const { node, sim } = this
    if (this.isOver || node.ended === 'crashed') return
    const later = () => void sim.clock.schedule(0, () => this.turn(task))
    if (node.frozen) return void node.deferred.push(later)
    sim.runner.notePromises()
    if (this.pendingEvents.length === 0) return task()
    for (const tell of this.pendingEvents.splice(0)) tell()
    later()
  }
}

async function* chunksOf(bytes: Uint8Array | Promise<Uint8Array>): Chunks {
  yield await bytes
}

async function whole(chunks: Chunks): Promise<Uint8Array> {
  const all: Uint8Array[] = []
  for await (const chunk of chunks) all.push(chunk)
  return Buffer.concat(all)
}
