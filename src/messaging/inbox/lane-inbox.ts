/**
 * Passes the application frames of one lane to their handlers: at once if possible, or else in order from a
 * queue. Waiting frames are not acknowledged, so the lane's send window slows the peer. See `readsAhead` for
 * the exceptions.
 *
 * The lane keeps reading meanwhile, because acks, cancellations and skein's own frames must get through. It
 * pauses only if the queue exceeds a memory limit.
 */
import { isShared } from '../../base/platform/shared-buffers.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { AssociationEnd } from '../../transport/data/association.js'
import type { Frame, Lane, RunReceiver } from '../../transport/data/lane.js'
import { EVENT_READ, EVENT_TIMED_HANDLERS, SPLIT_READ } from '../../transport/data/stage.js'
import type { PeerCertificate } from '../../transport/peer-certificate.js'
import { DataKind, decodeTimeout, FailureCode } from '../../wire/data-frame.js'
import { DeadLetterBox, reportedTopic } from '../dispatch/dead-letters.js'
import { RESERVED_TOPICS, type Topic, waitsForApplication } from '../dispatch/topics.js'
import { TOO_LATE } from '../failures.js'
import type { Backlog, Work } from '../flow/backlog.js'
import type { QueuedWork } from '../flow/load-shedder.js'
import type { MessageHeaders } from '../headers.js'
import { MESSAGING_LIMITS as LIMITS, MESSAGING_LIMITS } from '../limits.js'
import type { Link } from '../ports.js'
import type { InboundRequests } from '../requests/inbound-requests.js'
import type { StreamTable } from '../streams/streams.js'
import { AsyncPace } from './async-pace.js'
import type { InboundMessages } from './inbound-messages.js'
import { SynchronousRun } from './synchronous-run.js'
import { TopicCosts } from './topic-costs.js'

const { message: MESSAGE, request: REQUEST, response: RESPONSE } = DataKind

/** For pacing, the frames that name no topic. */
const STREAM_DATA = {}
const STREAM_END = {}

const RESPONSE_PLACE = { kind: RESPONSE, flags: 0, topic: undefined }

/** Counts the frames that have had to wait. */
let arrivals = 0

/** What the oldest frame waits for, other than time: room for its response, or the end of async handlers. */
type Obstacle = 'responses' | 'handlers'

export interface DispatchingLink extends Link {
  readonly messages: InboundMessages
  readonly inbound: InboundRequests
  readonly streams: StreamTable
  readonly flows: { onQuery(body: Uint8Array): void }
  readonly isDrainAwaited: boolean
  /** The certificate with which the frame being dispatched has arrived. It selects `from`. */
  certificate: PeerCertificate | undefined
}

export class LaneInbox implements Work {
  isListed = false
  private readonly backlog: Backlog
  private readonly pace: AsyncPace
  /** Undefined while nothing waits. Only this class writes it. */
  waiting: WaitingFrames | undefined
  private obstacle: Obstacle | undefined
  private pollDeadline: Deadline | undefined
  private isEnded = false
  /** A barrier has had its turn, and its sender waits for the ack. */
  private isAckDue = false
  /** Created when a request first waits. */
  private costs: TopicCosts | undefined

  constructor(
    private readonly link: DispatchingLink,
    private readonly lane: Lane<Topic>,
    /** The inbox of the peer's other lane. */
    private sibling: LaneInbox | undefined,
  ) {
    if (sibling !== undefined) sibling.sibling = this
    this.backlog = link.endpoint.backlog
    this.pace = new AsyncPace(this.backlog, lane)
  }

  get isEmpty(): boolean {
    return this.waiting === undefined
  }

  /** Takes a message, a request or a stream frame. */
  take(frame: Frame<Topic>, headers: MessageHeaders | undefined): void {
    const { kind, flags, correlation, bytes } = frame
    const { endpoint } = this.link
    const deadlineMs = kind === REQUEST ? endpoint.plane.nowMs() + decodeTimeout(flags) : 0
    this.link.certificate = this.lane.certificate
    const canRunNow = this.waiting === undefined && this.obstacleOf(kind) === undefined && this.hasTime
    const isNext = canRunNow && (this.sibling?.waiting === undefined || !this.yields(kind, arrivals))
    if (isNext || this.skipsQueue(frame)) return this.dispatch(frame, headers, deadlineMs, false)
    if (kind === REQUEST && this.waiting?.requests.has(correlation) === true) {
      endpoint.counters.requestsRepeated += 1
      return
    }
    if (kind === REQUEST) {
      this.costs ??= new TopicCosts(this.backlog.clock)
      this.backlog.shedder.onRequest(decodeTimeout(flags))
    }
    // A reassembled message owns its memory.
    const ownsMemory = this.lane.name === 'large' && (kind === MESSAGE || kind === REQUEST)
    const kept = ownsMemory ? bytes : endpoint.waitingSlab.copy(bytes, frame.from, frame.to)
    this.push(frame, correlation, kept, headers, deadlineMs)
  }

  /** Like `take`, for a request on the straight path. No frame waits. */
  takeStraight(
    frame: Frame<Topic>,
    headers: MessageHeaders | undefined,
    text: string | undefined,
    idleMs: number | undefined,
  ): void {
    const { inbound, endpoint } = this.link
    const words = this.lane.staged?.stage.words
    const isSplit = words?.[EVENT_READ] === SPLIT_READ
    const readMs = endpoint.plane.writes.turnMs
    // Earlier handlers of a split read may have spent the turn's time.
    const nowMs = isSplit ? this.backlog.clock.nowMs() : readMs
    if (!this.backlog.hasTimeAt(nowMs, idleMs) || !this.pace.hasRoom || !inbound.responses.hasRoom)
      return this.take(frame, headers)
    const topic = frame.topic!
    const deadlineMs = readMs + decodeTimeout(frame.flags)
    this.link.certificate = this.lane.certificate
    if (!inbound.onRequest('ordinary', frame, headers, deadlineMs, false, text)) return
    if (words === undefined) this.pace.onStarted(topic)
    else this.pace.onStartedStraight(topic, readMs, words[EVENT_TIMED_HANDLERS]!++, isSplit)
  }

  onLongRead(): void {
    this.pace.onLongRead()
  }

  onSplitCutShort(): void {
    this.pace.measureStraight()
  }

  /** Returns undefined unless only the time limit can delay further messages of this topic. */
  receiverOfRun(topic: Topic): RunReceiver | undefined {
    const { link, pace } = this
    if (this.waiting !== undefined || topic.handler === undefined) return undefined
    if (this.sibling?.waiting !== undefined && this.yields(MESSAGE, arrivals)) return undefined
    if (!pace.hasRoom || pace.isLatest(topic) || !link.messages.hasRoom) return undefined
    link.certificate = this.lane.certificate
    return new SynchronousRun(link.endpoint, link.messages, this, pace, topic, this.lane.name)
  }

  /** Whether a response must wait, so that it does not overtake the messages that were sent before it. */
  get delaysResponses(): boolean {
    const { waiting } = this
    if (waiting === undefined || this.obstacle !== undefined) return false
    return waiting.messages > 0 || waiting.responses.size > 0
  }

  /** Marks the place of a response that the request table keeps. */
  delayResponse(correlation: number): void {
    this.push(RESPONSE_PLACE, correlation, NO_BYTES, undefined, 0)
  }

  /** Skips a waiting request. Returns false if it does not wait here. */
  cancel(correlation: number): boolean {
    const request = this.waiting?.requests.get(correlation)
    if (request === undefined) return false
    this.skip(request)
    this.regulate()
    return true
  }

  /** Skips the waiting requests of a caller that has closed, except for one-way messages to units. */
  cancelAwaited(): void {
    for (const [correlation, { topic }] of [...(this.waiting?.requests ?? [])])
      if (!this.link.inbound.carriesOneWay(topic!.name, correlation)) this.cancel(correlation)
  }

  /** Continues if the obstacle is gone. */
  wake(): void {
    if (this.obstacle !== undefined && this.obstacleOf(this.waiting!.first!.kind) === undefined)
      this.backlog.add(this)
  }

  run(): void {
    this.obstacle = undefined
    if (this.lane.isMuted) return this.end('closed')
    const { waiting } = this
    if (waiting === undefined) return
    try {
      while (waiting.first !== undefined && !this.isFenced && this.step(waiting, waiting.first));
    } finally {
      this.regulate()
      if (this.isAckDue && !this.isEnded) this.lane.acknowledge()
      this.isAckDue = false
    }
  }

  onShareEnd(nowMs: number): void {
    this.costs?.endSample(nowMs)
  }

  get hasRequests(): boolean {
    return this.waiting !== undefined && this.waiting.requests.size > 0
  }

  *queued(nowMs: number): Generator<QueuedWork> {
    for (const frame of this.waiting ?? []) {
      const { kind, flags, topic } = frame
      if (kind === REQUEST && frame.deadlineMs <= nowMs) continue
      const isSheddable = kind === REQUEST && !this.link.inbound.carriesOneWay(topic!.name, frame.correlation)
      const deadlineMs = isSheddable ? frame.deadlineMs : Number.POSITIVE_INFINITY
      yield {
        arrivedAtMs: Number.isFinite(deadlineMs) ? deadlineMs - decodeTimeout(flags) : nowMs,
        deadlineMs,
        costMs: this.costs?.estimateMs(topic, nowMs) ?? 0,
        refuse: () => {
          this.skip(frame)
          this.link.inbound.responses.refuse(frame.correlation, FailureCode.busy, TOO_LATE)
          this.regulate()
        },
      }
    }
  }

  /**
   * Yields the topic of each waiting request, and of the oldest message if any must be handled before exit.
   */
  *owed(): Generator<string> {
    const { waiting } = this
    if (waiting === undefined) return
    for (const { topic } of waiting.requests.values()) yield topic!.name
    if (waiting.owedMessages === 0) return
    for (const { kind, topic } of waiting) if (kind === MESSAGE) return yield topic!.name
  }

  /** The peer has lost the state of `lane`. Its one-way messages remain to be handled. */
  onPeerReset(lane: Lane<Topic>): void {
    if (lane === this.lane) for (const frame of this.waiting ?? []) frame.position = 0
    this.discardCalls(lane === this.lane)
  }

  /**
   * The messages of a peer that has left are still handled, unless this node is closing or its backlog is
   * full. In all other cases, they become dead letters.
   */
  end(reason: AssociationEnd): void {
    const { link, backlog } = this
    this.isEnded = true
    this.discardCalls(true)
    const { waiting } = this
    if (waiting === undefined) return
    const { plane, departed } = link.endpoint
    if (reason === 'left' && !plane.isClosing && backlog.bytes <= LIMITS.backlogBytesMax)
      return void departed.add(this)
    const letters = new DeadLetterBox(link.endpoint, link.sender, reason)
    for (const frame of waiting) {
      const { kind, topic, bytes, correlation } = frame
      waiting.withdraw(frame)
      if (kind === MESSAGE) letters.add(reportedTopic(topic!.name, bytes), bytes.length, false)
      else link.requests.resume(correlation)
    }
    letters.close()
    // The lane acknowledges nothing more, so that the sender reports these messages too.
    this.becomeIdle()
  }

  /** Discards the waiting requests, and with `hasStreams` the stream frames. Their sender fails them. */
  private discardCalls(hasStreams: boolean): void {
    const { waiting } = this
    if (waiting === undefined) return
    for (const frame of waiting) {
      const { kind } = frame
      if (kind === REQUEST || (hasStreams && kind !== MESSAGE && kind !== RESPONSE)) waiting.withdraw(frame)
    }
    this.regulate()
  }

  private becomeIdle(): void {
    this.waiting = undefined
    this.obstacle = undefined
    if (this.pollDeadline !== undefined) this.link.endpoint.plane.clear(this.pollDeadline)
    if (this.isEnded) this.link.endpoint.departed.delete(this)
  }

  private get hasTime(): boolean {
    return this.pace.hasRoom && this.backlog.hasTime(this)
  }

  private get isFenced(): boolean {
    return this.link.endpoint.plane.isHeld
  }

  private obstacleOf(kind: number): Obstacle | undefined {
    if (kind === REQUEST) return this.link.inbound.responses.hasRoom ? undefined : 'responses'
    return kind !== MESSAGE || this.link.messages.hasRoom ? undefined : 'handlers'
  }

  /**
   * Whether a message must wait for older ones on the other lane. Their sender has seen the ack of `readsAhead`, and
   * assumes that they have reached their handlers.
   */
  private yields(kind: number, arrival: number): boolean {
    const { sibling } = this
    if (kind !== MESSAGE || sibling?.waiting === undefined || sibling.obstacle === 'responses') return false
    const { first, messages } = sibling.waiting
    if (messages === 0 || first!.arrival >= arrival) return false
    sibling.wake()
    return first!.position < sibling.lane.incoming.acknowledged
  }

  /** An empty query is a barrier. See `Sequences`. */
  private onQuery(body: Uint8Array, hasWaited: boolean): void {
    if (body.length > 0) this.link.flows.onQuery(body)
    else if (hasWaited) this.isAckDue = true
    else this.lane.acknowledge()
  }

  /**
   * True for frames that skip the queue: internal ones (see `waitsForApplication`), and requests that a leaving
   * node refuses.
   */
  private skipsQueue(frame: Frame<Topic>): boolean {
    const { kind, topic } = frame
    const { link } = this
    if (kind === DataKind.flowQuery) return false
    const hasTopic = kind === MESSAGE || kind === REQUEST || kind === DataKind.streamOpen
    if (!hasTopic) return link.streams.topicOf(frame)?.startsWith(RESERVED_TOPICS) === true
    if (topic === undefined || !waitsForApplication(topic.name)) return true
    return (
      kind === REQUEST && link.endpoint.refusesWhileLeaving(link) && !topic.name.startsWith(RESERVED_TOPICS)
    )
  }

  private dispatch(
    frame: Frame<Topic>,
    headers: MessageHeaders | undefined,
    deadlineMs: number,
    hasWaited: boolean,
  ): void {
    const { link } = this
    const { name } = this.lane
    const { kind, topic, bytes, from, to } = frame
    // A stream's reader always continues in a promise.
    let isAsync = true
    if (kind === REQUEST) isAsync = link.inbound.onRequest(name, frame, headers, deadlineMs, hasWaited)
    else if (kind === MESSAGE) isAsync = link.messages.onMessage(name, topic, bytes, from, to, headers)
    else if (kind === DataKind.flowQuery) return this.onQuery(bytes.subarray(from, to), hasWaited)
    else link.streams.onFrame(frame, headers)
    if (isAsync) this.pace.onStarted(topic ?? (kind === DataKind.streamData ? STREAM_DATA : STREAM_END))
  }

  private push(
    { kind, flags, topic }: Pick<Frame<Topic>, 'kind' | 'flags' | 'topic'>,
    correlation: number,
    bytes: Uint8Array,
    headers: MessageHeaders | undefined,
    deadlineMs: number,
  ): void {
    const { lane, link } = this
    this.waiting ??= new WaitingFrames(this.backlog)
    this.waiting.push({
      kind,
      flags,
      topic,
      correlation,
      bytes,
      from: 0,
      to: bytes.length,
      isWithdrawn: false,
      headers,
      deadlineMs,
      certificate: lane.certificate,
      isOwed: link.endpoint.refuses === 'none',
      arrival: arrivals++,
      position: lane.incoming.bytesBeforeFrame,
      frames: lane.incoming.frames - 1,
      next: undefined,
    })
    this.regulate()
  }

  /** Handles the oldest frame. Returns false if it must wait. */
  private step(waiting: WaitingFrames, frame: WaitingFrame): boolean {
    const { link } = this
    const { kind, topic, correlation, bytes, headers, deadlineMs } = frame
    if (kind === REQUEST && this.backlog.clock.nowMs() >= deadlineMs) {
      this.skip(frame)
      return true
    }
    const obstacle = this.obstacleOf(kind)
    if (obstacle === 'responses' && this.isOverfull(waiting)) {
      waiting.withdraw(frame)
      link.endpoint.counters.requestsIn += 1
      link.inbound.responses.refuse(
        correlation,
        FailureCode.busy,
        'the caller reads its responses too slowly',
      )
      return true
    }
    this.obstacle = obstacle
    if (obstacle !== undefined || this.lane.isMuted || !this.hasTime) return false
    if (this.yields(kind, frame.arrival)) return false
    waiting.withdraw(frame)
    if (kind === RESPONSE) link.requests.resume(correlation)
    else {
      this.costs?.onDispatch(topic)
      link.certificate = frame.certificate
      frame.bytes = isShared(bytes.buffer) ? link.endpoint.slab.copyOf(bytes) : bytes
      this.dispatch(frame, headers, deadlineMs, true)
      frame.bytes = NO_BYTES
    }
    return true
  }

  private skip(request: WaitingFrame): void {
    const { endpoint, sender } = this.link
    endpoint.counters.requestsIn += 1
    endpoint.requestExpired(sender, reportedTopic(request.topic!.name, request.bytes), request.bytes.length)
    this.waiting!.withdraw(request)
  }

  private isOverfull({ bytes }: WaitingFrames): boolean {
    return bytes > LIMITS.waitingBytesMax[this.lane.name]
  }

  /** Decides when to continue, what to acknowledge, and whether to read. Call it after each change. */
  private regulate(): void {
    const { lane, backlog, waiting } = this
    const first = waiting?.first
    if (waiting === undefined || first === undefined) {
      this.becomeIdle()
      if (this.isEnded || lane.isMuted) return
      lane.setPaused(false)
      return lane.acknowledgeAll()
    }
    // The frame that met the obstacle may have been withdrawn.
    if (this.obstacle !== this.obstacleOf(first.kind)) this.obstacle = undefined
    const isOverfull = this.isOverfull(waiting)
    const isBlocked = this.obstacle !== undefined && !(isOverfull && this.obstacle === 'responses')
    if (isBlocked || this.isFenced) this.checkLater()
    else backlog.add(this)
    if (this.isEnded || lane.isMuted) return
    // Running handlers may wait for these responses.
    if (isBlocked && waiting.responses.size > 0) this.releaseResponses(waiting)
    const exceedsShareOfFullBacklog =
      backlog.bytes > LIMITS.backlogBytesMax && waiting.bytes > LIMITS.waitingShareBytes
    // Only acks make room for responses, so a lane that waits for room must keep reading.
    lane.setPaused((isOverfull || exceedsShareOfFullBacklog) && this.obstacle !== 'responses')
    if (this.readsAhead(waiting)) lane.acknowledgeAll()
    else lane.acknowledgeUpTo(first.position, first.frames)
  }

  /** Whether to acknowledge frames that still wait, which lets the peer send more. */
  private readsAhead({ unanswered }: WaitingFrames): boolean {
    // The peer may in turn wait for this node, and its responses are behind its other frames.
    if (this.obstacle !== undefined && this.link.requests.size > 0) return true
    // Or the handlers of both nodes wait in `drain`, for each other's acks.
    if (this.obstacle === 'handlers' && this.link.isDrainAwaited && this.link.messages.isStalled) return true
    // The sooner a request is read, the sooner this node notices that its caller has given up.
    return unanswered === 0 && this.backlog.bytes <= LIMITS.backlogRequestBytesMax
  }

  private releaseResponses(waiting: WaitingFrames): void {
    for (const response of waiting.responses) {
      waiting.withdraw(response)
      this.link.requests.resume(response.correlation)
    }
  }

  /** Polls, because the oldest request may expire, and nothing signals when this node stops being fenced. */
  private checkLater(): void {
    const { plane } = this.link.endpoint
    this.pollDeadline ??= new Deadline(() => this.backlog.add(this))
    if (this.pollDeadline.index < 0) plane.set(this.pollDeadline, plane.nowMs() + LIMITS.blockedCheckMs)
  }
}

const NO_BYTES = new Uint8Array(0)

/** A frame, or a reassembled large message. For a response, it marks only the place in the order. */
interface WaitingFrame extends Frame<Topic> {
  isWithdrawn: boolean
  readonly headers: MessageHeaders | undefined
  readonly certificate: PeerCertificate | undefined
  /** When the caller of a request will have timed out. */
  readonly deadlineMs: number
  /** True if it arrived before this node began to leave. */
  readonly isOwed: boolean
  /** Orders the waiting frames of both lanes. */
  readonly arrival: number
  /** The bytes and frames of the lane that precede it. */
  position: number
  frames: number
  next: WaitingFrame | undefined
}

/** The frames of one lane that wait for their handlers, in the order of their arrival. */
class WaitingFrames {
  /** The oldest frame. It is never a withdrawn one. */
  first: WaitingFrame | undefined
  /** The memory in use. */
  bytes = 0
  /** One-way messages and stream frames. Their senders learn of a loss only from the missing ack. */
  unanswered = 0
  /** One-way messages, and those of them that arrived before this node began to leave. */
  messages = 0
  owedMessages = 0
  /** By correlation id. */
  readonly requests = new Map<number, WaitingFrame>()
  readonly responses = new Set<WaitingFrame>()
  private last: WaitingFrame | undefined

  /** `total` sums the memory of all lanes. */
  constructor(private readonly total: { bytes: number }) {}

  push(frame: WaitingFrame): void {
    if (this.last === undefined) this.first = frame
    else this.last.next = frame
    this.last = frame
    this.resize(frame.bytes.length + MESSAGING_LIMITS.waitingFrameBytes)
    if (frame.kind === DataKind.request) this.requests.set(frame.correlation, frame)
    else if (frame.kind === DataKind.response) this.responses.add(frame)
    else this.count(frame, 1)
  }

  /** Removes a frame from any position. Read its bytes first. */
  withdraw(frame: WaitingFrame): void {
    if (frame.isWithdrawn) return
    if (frame.kind === DataKind.request) this.requests.delete(frame.correlation)
    else if (frame.kind === DataKind.response) this.responses.delete(frame)
    else this.count(frame, -1)
    this.resize(-frame.bytes.length)
    frame.isWithdrawn = true
    frame.bytes = NO_BYTES
    while (this.first?.isWithdrawn === true) {
      this.first = this.first.next
      this.resize(-MESSAGING_LIMITS.waitingFrameBytes)
    }
    if (this.first === undefined) this.last = undefined
  }

  *[Symbol.iterator](): Generator<WaitingFrame> {
    for (let frame = this.first; frame !== undefined; frame = frame.next) if (!frame.isWithdrawn) yield frame
  }

  private count({ kind, isOwed }: WaitingFrame, step: number): void {
    this.unanswered += step
    if (kind !== DataKind.message) return
    this.messages += step
    if (isOwed) this.owedMessages += step
  }

  private resize(bytes: number): void {
    this.bytes += bytes
    this.total.bytes += bytes
  }
}
