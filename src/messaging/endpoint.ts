/**
 * This node's end of all messaging: the pool of lanes, the topics, counters and options that its peers share, and whatever is asked of them
 * all together.
 */
import { SkeinError } from '../errors.js'
import type { EventLoop } from '../time/clock.js'
import type { Association } from '../transport/data/association.js'
import {
  DataPlane,
  type DataPlanePorts,
  type DataPlaneUser,
  type LaneDialler,
} from '../transport/data/data-plane.js'
import type { Lane, LaneFault } from '../transport/data/lane.js'
import type { DataLane, PeerHello } from '../transport/transport.js'
import { FailureCode } from '../wire/data-frame.js'
import { bytesFor, type Payload } from './bytes.js'
import { timeoutCheck } from './check-options.js'
import { refusedIssues } from './codecs/invalid-message.js'
import type { InboundContext } from './dispatch/message-context.js'
import { checkTopic, type Topic, TopicTable } from './dispatch/topics.js'
import { GivenUp, NotTaken } from './failures.js'
import { MESSAGING_LIMITS } from './limits.js'
import type { DeadLetter, MessageContext, Sender } from './messaging.js'
import type { ResolvedMessagingOptions } from './options.js'
import { PeerLink } from './peers/peer-link.js'
import { Backlog } from './requests/backlog.js'
import { ExpiredRequests } from './requests/expired-requests.js'
import { Slab } from './requests/slab.js'
import { ViewMaker } from './view-maker.js'

/** What the messaging layer tells of itself. */
export type MessagingEvent =
  | DeadLetter
  /** A handler threw. Whoever waits for an answer was told. */
  | { readonly type: 'handlerFailed'; readonly topic: string; readonly from: Sender; readonly error: unknown }
  /** A data lane was closed because of what came in on it; it is opened again when it is needed. */
  | {
      readonly type: 'laneRejected'
      readonly peer: Sender
      readonly lane: DataLane
      readonly reason: LaneFault
    }

/** Odd, and near 2^16 times the golden ratio: origins come close to an earlier one as late as can be. */
const REQUEST_ORIGIN_STEP = 40_503

export interface EndpointPorts extends DataPlanePorts {
  /** Undefined where time is simulated. */
  readonly loop?: EventLoop | undefined
}

export class MessagingEndpoint implements DataPlaneUser<Topic, PeerLink> {
  readonly plane: DataPlane<Topic, PeerLink>
  readonly slab = new Slab()
  readonly views = new ViewMaker()
  readonly counters = {
    messagesOut: 0,
    messagesIn: 0,
    requestsOut: 0,
    requestsIn: 0,
    requestsTimedOut: 0,
    requestsFailedIn: 0,
    requestsRepeated: 0,
    requestsExpired: 0,
    answersLate: 0,
    outboxFull: 0,
    deadLetters: 0,
    handlersFailed: 0,
    headersRefused: 0,
    transfersRefused: 0,
    streamsOpened: 0,
    streamsReset: 0,
    lanesRelayed: 0,
    lanesCarried: 0,
  }
  /** This node, from when it listens: nothing is sent before. */
  self: PeerHello | undefined
  /** It leaves, and begins nothing more for others. */
  isParting = false
  readonly backlog: Backlog
  private readonly expired: ExpiredRequests
  private lookedAtMs = Number.NEGATIVE_INFINITY
  private lastStreamId = 0
  private lastRequestOrigin = 0

  constructor(
    readonly options: ResolvedMessagingOptions,
    private readonly ports: EndpointPorts,
    transport: LaneDialler,
    private readonly emit: (event: MessagingEvent) => void,
    readonly topics = new TopicTable(options.handlers, false, options.lendBytes),
  ) {
    this.plane = new DataPlane(options, ports, transport, this)
    this.backlog = new Backlog(() => ports.nowMs(), ports.loop)
    this.expired = new ExpiredRequests({
      nowMs: () => this.plane.nowMs(),
      set: (deadline, atMs) => this.plane.set(deadline, atMs),
      deadLetter: (letter) => this.deadLetter(letter),
    })
  }

  /** Its bytes. Throws for what no peer could be sent. */
  checkMessage(topic: string, payload: Payload): Uint8Array {
    checkTopic(topic)
    const bytes = bytesFor(topic, payload)
    this.checkLength(bytes.length)
    return bytes
  }

  checkLength(bytes: number): void {
    const { messageBytesMax } = this.options
    if (bytes <= messageBytesMax) return
    throw new SkeinError(
      'ERR_SKEIN_FRAME_TOO_LARGE',
      `a message of ${bytes} bytes is longer than messageBytesMax (${messageBytesMax}); nothing was sent. Use a stream`,
    )
  }

  /** Milliseconds of a request's `timeoutMs`, checked. */
  timeoutOf(timeoutMs: number | undefined): number {
    return timeoutMs === undefined ? this.options.requestTimeoutMs : timeoutCheck(timeoutMs, 'timeoutMs')
  }

  /**
   * Number of a new stream: not used again for 2^32 streams, whoever they go to, since an association that begins anew
   * may yet hear of those of its predecessor.
   */
  takeStreamId(): number {
    this.lastStreamId = this.lastStreamId === 0xffff_ffff ? 1 : this.lastStreamId + 1
    return this.lastStreamId
  }

  /** For the requests to one association, far from those of the one before; see `RequestTable`. */
  takeRequestOrigin(): number {
    this.lastRequestOrigin = (this.lastRequestOrigin + REQUEST_ORIGIN_STEP) >>> 0
    return this.lastRequestOrigin
  }

  deadLetter(letter: DeadLetter): void {
    this.counters.deadLetters += letter.count
    this.emit(letter)
  }

  /** A message that came, and that nobody here gets. */
  notTaken(reason: 'noHandler' | 'refused', peer: Sender, topic: string, bytes: number): void {
    this.deadLetter({ type: 'deadLetter', reason, peer, topic, bytes, count: 1, maybeDelivered: false })
  }

  /** By a time that is looked up now and then: what has arrived together may take long to handle. */
  isPast(deadlineMs: number): boolean {
    const { requestsIn } = this.counters
    if ((requestsIn & (MESSAGING_LIMITS.requestsPerLook - 1)) === 0) {
      this.lookedAtMs = this.ports.nowMs()
      this.backlog.look(this.lookedAtMs, requestsIn)
    }
    return this.lookedAtMs >= deadlineMs
  }

  /** By the time itself. */
  isGivenUp(context: InboundContext): boolean {
    return context.isGivenUp(this.ports.nowMs())
  }

  /** A request that nobody waits for any more was not handled. */
  requestExpired(peer: Sender, topic: string, bytes: number): void {
    this.counters.requestsExpired += 1
    this.expired.add(peer, topic, bytes)
  }

  /** Returns what whoever waits is told. */
  handlerFailed(error: unknown, context: MessageContext): FailureCode {
    if (error instanceof GivenUp) this.requestExpired(context.from, error.topic, error.bytes)
    if (error instanceof NotTaken) return FailureCode.noHandler
    this.counters.handlersFailed += 1
    this.emit({ type: 'handlerFailed', topic: context.topic, from: context.from, error })
    return refusedIssues(error) === undefined ? FailureCode.remoteError : FailureCode.invalid
  }

  /** An asynchronous interceptor has failed after its message, or its stream, was taken: there is nobody to throw to. */
  interceptorFailed(error: unknown, topic: string): void {
    this.counters.handlersFailed += 1
    const { uid, nodeId, address } = this.self!
    this.emit({ type: 'handlerFailed', topic, from: { uid, nodeId, address }, error })
  }

  /** Of a message that nobody waits for. */
  messageFailed(error: unknown, context: MessageContext, bytes: number): void {
    if (error instanceof NotTaken) this.notTaken('noHandler', context.from, context.topic, bytes)
    else this.handlerFailed(error, context)
  }

  // ---- for the data plane

  topicOf(name: string): Topic {
    return this.topics.named(name)
  }

  clientOf(association: Association<Topic, PeerLink>): PeerLink {
    return new PeerLink(this, association)
  }

  /** A data lane was closed because of what came in on it. */
  laneRejected(peer: Sender, lane: DataLane, reason: LaneFault): void {
    this.emit({ type: 'laneRejected', peer, lane, reason })
  }

  /** Of this layer and of the lanes below it; monotonic. */
  allCounters(): Record<string, number> {
    return { ...this.counters, ...this.plane.counters }
  }

  /** Bytes that wait on each lane, to all peers together: not written yet, or not acknowledged. */
  queuedBytes(): Record<DataLane, number> {
    const bytes = { ordinary: 0, large: 0 }
    for (const { client, ordinary, large } of this.plane.associations()) {
      bytes.ordinary += ordinary?.outbox.unackedBytes ?? 0
      bytes.large += (large?.outbox.unackedBytes ?? 0) + client.waitingBytes
    }
    return bytes
  }

  /** Topics of the requests and streams of others that users' code has not answered yet; one for each. */
  owed(): readonly string[] {
    return [...this.plane.associations()].flatMap(({ client }) => [...client.owed()])
  }

  /** Whether it begins nothing more for this one. Handlers that still answer others may ask their own node: what they ask can go nowhere else. */
  isPartingFrom(link: PeerLink): boolean {
    if (!this.isParting) return false
    if (link.sender.uid !== this.self?.uid) return true
    return [...this.plane.associations()].every(({ client }) => client === link || client.owed().next().done)
  }

  /** What tells whether all that was queued until now has been taken; whoever cannot be reached does not count. */
  arrival(endOf = (lane: Lane<Topic>) => lane.wordsEnd, isExcused = (_: PeerLink) => false): () => boolean {
    const marks = [...this.plane.associations()].flatMap((association) =>
      association.lanes().map((lane) => ({ association, lane, epoch: lane.outbox.epoch, end: endOf(lane) })),
    )
    return () =>
      marks.every(
        ({ association, lane: { outbox, socket }, epoch, end }) =>
          (socket === undefined && !association.isBetweenWays) ||
          isExcused(association.client) ||
          outbox.epoch !== epoch ||
          outbox.ackedPosition >= end,
      )
  }

  /**
   * Makes each peer with an open lane owe a word, and returns what tells whether all have given it. Where a link has just been cut, its lanes
   * go around it for that, and with them what was on it. One to which no way is found is not waited for.
   */
  lastCall(): () => boolean {
    const { keeper } = this.plane
    if (keeper === undefined || !this.options.relay) return () => true
    for (const association of this.plane.associations()) {
      if (association.uid === this.self?.uid) continue
      for (const lane of association.lanes().filter(({ isOpen }) => isOpen)) {
        lane.probe()
        this.plane.queued(association, lane)
      }
    }
    return this.arrival(
      ({ outbox }) => outbox.endPosition,
      (link) => keeper.isHopeless(link),
    )
  }

  /** Sends what is queued, for at most `timeoutMs`; what is left then is given up. */
  close(
    schedule: (delayMs: number, task: () => void) => { cancel(): void },
    timeoutMs: number,
  ): Promise<void> {
    this.expired.tell()
    return new Promise((resolve) => {
      const timer = schedule(timeoutMs, () => this.plane.stop())
      this.plane.close(() => {
        timer.cancel()
        resolve()
      })
    })
  }
}
