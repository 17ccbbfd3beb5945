/** The cluster API that services see in a simulated process: state, events, a clock and messaging. */
import { EventEmitter } from 'node:events'
import type { Uid } from '../../../base/address.js'
import { SkeinError, type SkeinErrorCode } from '../../../base/errors.js'
import { forgetAbort, whenAborted } from '../../../base/options/signals.js'
import type { ShellClock } from '../../../base/time/clock.js'
import type { Closed, ShellEvent, ShellEventType } from '../../../cluster/events/events.js'
import type { Listener } from '../../../cluster/events/hub.js'
import type { Recipient, ServiceCluster } from '../../../cluster/service-runtime.js'
import type { ClusterEvent, ClusterState, Member } from '../../../membership/model/model.js'
import { bytesFor, type Payload } from '../../../messaging/bytes.js'
import { TopicTable } from '../../../messaging/dispatch/topics.js'
import { RequestDeclined } from '../../../messaging/failures.js'
import type {
  BorrowedBytes,
  Handler,
  MessageStream,
  RequestOptions,
  StreamHandler,
  StreamOptions,
} from '../../../messaging/messaging.js'
import { type ListenOptions, registered } from '../../../messaging/registration.js'
import type { SimNode, Simulation } from '../simulation.js'
import type { ServiceNetwork } from './network.js'

type Chunks = AsyncIterable<Uint8Array>
type Outcome = Uint8Array | SkeinErrorCode

/** A message is lost only when its connection breaks. The caller learns of that after this time. */
const LOSS_NOTICED_AFTER_MS = 5000
const NOTHING = new Uint8Array()
/** A handler is not told that its caller has given up. */
const NEVER_ABORTED = new AbortController().signal

export class SimulatedMember implements ServiceCluster {
  readonly clock: ShellClock = {
    nowMs: () => Math.round(this.node.clock.nowMs() + this.aheadMs),
    schedule: (delayMs, task) => this.schedule(Math.max(1, delayMs), task),
    loop: { nextTurn: (task) => void this.schedule(0, task) },
  }
  /** The process has exited. */
  isOver = false
  /** The offset that keeps the process's clock continuous across incarnations. */
  private aheadMs = 0
  private readonly events = new EventEmitter().setMaxListeners(0)
  private readonly topics = new TopicTable()
  readonly closed = new Promise((resolve) => this.once('closed', resolve))
  /** Pending events of the node. They are delivered before any other task. */
  private readonly pendingEvents: (() => void)[] = []
  /** Messages that arrived while the node was fenced. */
  private readonly heldWhileFenced: (() => void)[] = []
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

  on<T extends ShellEventType>(type: T, listener: Listener<T>, options?: ListenOptions): () => void {
    return registered(() => {
      this.events.on(type, listener)
      return () => this.off(type, listener)
    }, options?.signal)
  }

  once<T extends ShellEventType>(type: T, listener: Listener<T>): void {
    this.events.once(type, listener)
  }

  off<T extends ShellEventType>(type: T, listener: Listener<T>): void {
    this.events.off(type, listener)
  }

  handle(topic: string, handler: Handler, options?: ListenOptions): () => void {
    return registered(() => this.topics.handle(topic, handler), options?.signal)
  }

  /** Each direction of a stream is sent as one message. */
  handleStream(topic: string, handler: StreamHandler): void {
    this.handle(topic, async (bytes, context) =>
      concatChunks((await handler(chunksOf(bytes), context)) ?? []),
    )
  }

  /** Sends never report back-pressure here. */
  peer(): { drain(): Promise<void> } {
    return { drain: () => Promise.resolve() }
  }

  stream(
    to: Recipient,
    topic: string,
    source: AsyncIterable<Payload>,
    options?: StreamOptions,
  ): MessageStream {
    const cancelled = new AbortController()
    const cancel = () => cancelled.abort()
    whenAborted(options?.signal, cancel)
    const answer = concatChunks(source).then((bytes) =>
      this.request(to, topic, bytes, { signal: cancelled.signal }),
    )
    const sent = answer.then(() => {})
    // A caller may read only the answer.
    void sent.catch(() => {}).then(() => forgetAbort(options?.signal, cancel))
    return Object.assign(chunksOf(answer), { sent, cancel })
  }

  send({ uid }: Recipient, topic: string, payload: Payload): boolean {
    const from = this.node
    this.transmit(from, uid, topic, (other) => other.invokeHandler(from, topic, bytesFor(topic, payload)))
    return true
  }

  request(
    { uid }: Recipient,
    topic: string,
    payload: Payload,
    { timeoutMs, signal }: RequestOptions = {},
  ): Promise<Uint8Array> {
    // As on a real network, the receiver must not share the caller's buffer.
    const [from, bytes] = [this.node, new Uint8Array(bytesFor(topic, payload))]
    return new Promise((resolve, reject) => {
      const abort = () => settle('ERR_SKEIN_ABORTED')
      const settle = (outcome: Outcome) => {
        forgetAbort(signal, abort)
        if (!this.requests.delete(settle)) return
        timer?.cancel()
        if (typeof outcome === 'string')
          reject(new SkeinError(outcome, `${topic} was not answered by ${uid}`))
        else resolve(outcome)
      }
      const timer =
        timeoutMs === undefined ? undefined : this.schedule(timeoutMs, () => settle('ERR_SKEIN_TIMEOUT'))
      this.requests.set(settle, uid)
      whenAborted(signal, abort)
      if (!this.state.members.some((member) => member.uid === uid)) return settle('ERR_SKEIN_NOT_MEMBER')
      if (this.isCutOff(uid)) return void this.schedule(0, () => settle('ERR_SKEIN_UNREACHABLE'))
      const onLost = () => void this.schedule(LOSS_NOTICED_AFTER_MS, () => settle('ERR_SKEIN_UNREACHABLE'))
      const onArrival = async (other: SimulatedMember) => {
        const { node } = other
        const outcome = await other.answer(from, topic, bytes)
        other.transmit(node, from.uid, topic, () => settle(outcome), onLost)
      }
      this.transmit(from, uid, topic, onArrival, onLost)
    })
  }

  /** Runs the task after the current machine step. */
  soon(task: () => void): void {
    // The empty task forces an event loop turn, which delivers the pending events first.
    if (this.pendingEvents.push(task) === 1) this.schedule(0, () => {})
  }

  emit(event: ShellEvent): void {
    this.events.emit(event.type, event)
  }

  deliver(event: ClusterEvent): void {
    if (event.type === 'selfConfirmed')
      for (const task of this.heldWhileFenced.splice(0)) this.schedule(0, task)
    if (event.type === 'unreachable')
      for (const [settle, uid] of this.requests)
        if (event.members.some((member) => member.uid === uid)) settle('ERR_SKEIN_UNREACHABLE')
    if (event.type === 'memberRemoved') {
      this.removed.add(event.member.uid)
      for (const [settle, uid] of this.requests) if (uid === event.member.uid) settle('ERR_SKEIN_QUARANTINED')
    }
    this.emit(event)
  }

  /** Continues the process as a new incarnation. */
  moveTo(node: SimNode): void {
    this.aheadMs += this.node.clock.nowMs() - node.clock.nowMs()
    const reason = this.node.ended as Closed['reason']
    this.node = node
    this.removed.clear()
    this.heldWhileFenced.length = 0
    this.soon(() => {
      for (const settle of this.requests.keys()) settle('ERR_SKEIN_CLOSED')
      this.emit({ type: 'rejoining', uid: node.uid, reason, detail: '', delayMs: 0 })
    })
  }

  /** A live node fails a request at once if the member is unreachable, and it has no link to it. */
  private isCutOff(uid: Uid): boolean {
    const to = this.memberOf(uid)?.node
    const hasLink =
      to?.uid === uid && to.ended === undefined && !to.frozen && this.network.isOpen(this.node, to)
    return !hasLink && this.state.unreachable.some((member) => member.uid === uid)
  }

  private invokeHandler(from: SimNode, topic: string, bytes: Uint8Array): ReturnType<Handler> {
    const context = { from, topic, lane: 'ordinary', headers: {}, signal: NEVER_ABORTED } as const
    return this.topics.named(topic).handler?.(bytes as BorrowedBytes, context)
  }

  private async answer(from: SimNode, topic: string, bytes: Uint8Array): Promise<Outcome> {
    if (this.topics.named(topic).handler === undefined) return 'ERR_SKEIN_NO_HANDLER'
    try {
      return bytesFor(topic, (await this.invokeHandler(from, topic, bytes)) ?? NOTHING)
    } catch (error) {
      if (error instanceof RequestDeclined) return 'ERR_SKEIN_NO_HANDLER'
      if (!(error instanceof SkeinError)) this.sim.runner.fail(error)
      return 'ERR_SKEIN_REMOTE_ERROR'
    }
  }

  private transmit(
    from: SimNode,
    uid: Uid,
    topic: string,
    onArrival: (other: SimulatedMember) => unknown,
    onLost = () => {},
  ): void {
    const other = this.memberOf(uid)
    if (other?.node.uid !== uid || from.ended !== undefined) return
    const to = other.node
    const arrive = () => {
      if (to.ended !== undefined || other.removed.has(from.uid)) return
      if (to.state.fenced) other.heldWhileFenced.push(arrive)
      else onArrival(other)
    }
    this.network.carry(from, to, topic, () => other.runOnEventLoop(arrive), onLost)
  }

  private schedule(delayMs: number, task: () => void): { cancel(): void } {
    let isWanted = true
    const timer = this.node.clock.schedule(delayMs, () => this.runOnEventLoop(() => isWanted && task()))
    return {
      cancel: () => {
        isWanted = false
        timer.cancel()
      },
    }
  }

  /** Runs a task on the process's event loop, or defers it while that is paused or blocked. */
  private runOnEventLoop(task: () => void): void {
    const { node, sim } = this
    if (this.isOver || node.ended === 'crashed') return
    const later = () => void sim.clock.schedule(0, () => this.runOnEventLoop(task))
    if (node.frozen) return void node.deferred.push(later)
    sim.runner.notePromises()
    if (this.pendingEvents.length === 0) return task()
    for (const deliver of this.pendingEvents.splice(0)) deliver()
    later()
  }
}

async function* chunksOf(bytes: Uint8Array | Promise<Uint8Array>): Chunks {
  yield await bytes
}

async function concatChunks(chunks: AsyncIterable<Payload> | readonly []): Promise<Uint8Array> {
  const all: Uint8Array[] = []
  for await (const chunk of chunks) all.push(Buffer.from(chunk))
  return Buffer.concat(all)
}
