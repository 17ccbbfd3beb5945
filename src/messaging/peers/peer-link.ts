/**
 * One peer, as the messaging layer sees it: what is sent to it, and what comes from it, handed to whoever it is for.
 * It lives as long as its association.
 */
import { SkeinError } from '../../errors.js'
import type { Association, AssociationEnd } from '../../transport/data/association.js'
import type { AssociationClient } from '../../transport/data/data-plane.js'
import type { UnackedFrame } from '../../transport/data/kept-frames.js'
import type { Lane, LaneFault } from '../../transport/data/lane.js'
import type { DataLane } from '../../transport/transport.js'
import { DataKind, FailureCode } from '../../wire/data-frame.js'
import { bytesFor, type Payload } from '../bytes.js'
import { InboundMessages } from '../dispatch/inbound-messages.js'
import { interceptRequest, interceptSend, interceptStream } from '../dispatch/intercepted.js'
import { checkTopic, isOfUsers, type Topic } from '../dispatch/topics.js'
import type { MessagingEndpoint } from '../endpoint.js'
import {
  about,
  CutOffError,
  endError,
  failureBody,
  peerText,
  textOf,
  UnsentError,
  unreachableError,
  unsentAtEnd,
} from '../failures.js'
import { decodeHeaders, encodeHeaders, type MessageHeaders } from '../headers.js'
import type { MessageStream, RequestOptions, Sender, SendOptions, StreamOptions } from '../messaging.js'
import { InboundRequests } from '../requests/inbound-requests.js'
import { OutboundRequests } from '../requests/outbound-requests.js'
import { StreamTable } from '../streams/streams.js'
import { DeadLetterBox } from './dead-letters.js'
import { type Refusal, Transfers } from './transfers.js'

const {
  message: MESSAGE,
  request: REQUEST,
  response: RESPONSE,
  failure: FAILURE,
  cancel: CANCEL,
  headers: HEADERS,
} = DataKind
const NO_BYTES = new Uint8Array(0)

export class PeerLink implements AssociationClient<Topic> {
  readonly requests: OutboundRequests
  /** It answers other members and not this node, and there is no way around. */
  isCutOff = false
  private readonly messages = new InboundMessages(this)
  private inboundMade: InboundRequests | undefined
  private transfersMade: Transfers | undefined
  private streamsMade: StreamTable | undefined
  private drainWaiters: (() => void)[] = []
  private letters: DeadLetterBox | undefined
  /** What handlers are told of the peer. */
  private known: Sender | undefined
  /** Of the frame that comes next on each lane; undefined until a peer has sent any. */
  private announced: Partial<Record<DataLane, MessageHeaders | undefined>> | undefined

  constructor(
    readonly endpoint: MessagingEndpoint,
    readonly association: Association<Topic, PeerLink>,
  ) {
    this.requests = new OutboundRequests(this, endpoint.takeRequestOrigin())
  }

  /** What most peers never need is made on first use. */
  private get inbound(): InboundRequests {
    this.inboundMade ??= new InboundRequests(this)
    return this.inboundMade
  }

  get sender(): Sender {
    const { uid, nodeId, address } = this.association
    if (this.known?.uid !== uid || this.known.nodeId !== nodeId) this.known = { uid, nodeId, address }
    return this.known
  }

  get transfers(): Transfers {
    this.transfersMade ??= new Transfers(this)
    return this.transfersMade
  }

  get streams(): StreamTable {
    this.streamsMade ??= new StreamTable(this)
    return this.streamsMade
  }

  lane(name: DataLane): Lane<Topic> {
    return this.association.laneOf(name) ?? this.endpoint.plane.lane(this.association, name)
  }

  /** Something was appended to a lane. */
  queued(lane: Lane<Topic>): void {
    this.endpoint.plane.queued(this.association, lane)
  }

  // ---- out

  send(topic: string, bytes: Payload, options?: SendOptions): boolean {
    const { endpoint } = this
    const isPlain = options === undefined && !endpoint.topics.interceptors.isOn && !endpoint.plane.isClosing
    if (!isPlain || !this.postAgain(MESSAGE, topic, 0, bytes, 0)) return this.sendAny(topic, bytes, options)
    endpoint.counters.messagesOut += 1
    return !this.writableNeedDrain
  }

  private sendAny(topic: string, bytes: Payload, options: SendOptions | undefined): boolean {
    if (this.isIntercepted(topic)) return interceptSend(this, topic, bytes, options)
    return this.sendNow(topic, bytes, options)
  }

  /** Behind all interceptors. */
  sendNow(topic: string, bytes: Payload, options: SendOptions | undefined): boolean {
    try {
      this.refuseIfClosing('send')
      this.post(MESSAGE, topic, 0, bytes, options)
    } catch (error) {
      throw about(error, this.sender, topic, false)
    }
    this.endpoint.counters.messagesOut += 1
    return !this.writableNeedDrain
  }

  request(topic: string, bytes: Payload, options?: RequestOptions): Promise<Uint8Array> {
    if (this.isIntercepted(topic)) return interceptRequest(this, topic, bytes, options)
    return this.requests.ask(topic, bytes, options)
  }

  stream(topic: string, source?: AsyncIterable<Payload>, options?: StreamOptions): MessageStream {
    if (this.isIntercepted(topic)) return interceptStream(this, topic, source, options)
    return this.streamNow(topic, source, options)
  }

  /** Behind all interceptors. */
  streamNow(topic: string, source?: AsyncIterable<Payload>, options?: StreamOptions): MessageStream {
    try {
      this.refuseIfClosing('stream')
      checkTopic(topic)
      return this.streams.open(topic, source, options)
    } catch (error) {
      throw about(error, this.sender, topic, false)
    }
  }

  private isIntercepted(topic: string): boolean {
    return this.endpoint.topics.interceptors.isOn && typeof topic === 'string' && isOfUsers(topic)
  }

  get writableNeedDrain(): boolean {
    const { highWaterBytes } = this.endpoint.options
    const { ordinary } = this.association
    if (ordinary !== undefined && ordinary.outbox.unsentBytes > highWaterBytes) return true
    return this.waitingBytes > highWaterBytes
  }

  /** Something here waits for a word of the peer. */
  get isWaiting(): boolean {
    return this.requests.size > 0 || (this.association.large?.held ?? 0) > 0
  }

  /** Topics of what the peer has asked and still waits for. */
  *owed(): Generator<string> {
    if (this.inboundMade !== undefined) yield* this.inboundMade.owed()
    if (this.streamsMade !== undefined) yield* this.streamsMade.owed()
  }

  /** Of large messages that are not cut into chunks yet. */
  get waitingBytes(): number {
    return this.transfersMade?.waitingBytes ?? 0
  }

  drain(): Promise<void> {
    if (!this.writableNeedDrain) return Promise.resolve()
    return new Promise((resolve) => this.drainWaiters.push(resolve))
  }

  /** Queues a message, request or response on the lane it belongs to, and returns which. Throws; then nothing was queued. */
  post(
    kind: number,
    topic: string,
    correlation: number,
    payload: Payload,
    given: SendOptions | undefined,
    patience = 0,
  ): DataLane {
    if (given === undefined && this.postAgain(kind, topic, correlation, payload, patience)) return 'ordinary'
    return this.postAny(kind, topic, correlation, payload, given, patience)
  }

  /**
   * The usual case, short enough for V8 to compile it into its callers: bytes that fit, to a topic that the ordinary lane has carried before.
   * False: nothing was queued, and `postAny` has to see why.
   */
  private postAgain(
    kind: number,
    topic: string,
    correlation: number,
    bytes: Payload,
    patience: number,
  ): boolean {
    const { association, endpoint } = this
    const lane = association.ordinary
    if (lane === undefined || association.ended !== undefined || !(bytes instanceof Uint8Array)) return false
    const number = lane.knownTopic(topic)
    const { length } = bytes
    if (number === undefined || length > endpoint.options.largeMessageBytes || this.isFull(lane, length))
      return false
    lane.outbox.appendWhole(kind, patience, number, correlation, bytes, length)
    endpoint.plane.queued(association, lane)
    return true
  }

  private isFull({ outbox }: Lane<Topic>, bytes: number): boolean {
    const { options } = this.endpoint
    return !outbox.hasRoom(bytes, options.outboxBytesMax, options.outboxMessagesMax)
  }

  private postAny(
    kind: number,
    topic: string,
    correlation: number,
    payload: Payload,
    given: SendOptions | undefined,
    patience: number,
  ): DataLane {
    this.refuseIfEnded('send')
    const bytes = bytesFor(topic, payload)
    const headers = encodeHeaders(given?.headers)
    const { options } = this.endpoint
    if (bytes.length > options.largeMessageBytes || given?.lane === 'large') {
      this.transfers.send(kind, topic, correlation, bytes, patience, headers)
      return 'large'
    }
    const lane = this.association.ordinary ?? this.lane('ordinary')
    if (this.isFull(lane, bytes.length)) throw this.outboxFull(lane)
    const number = this.numberOf(lane, topic)
    if (headers !== undefined) this.announce(lane, headers)
    lane.outbox.appendWhole(kind, patience, number, correlation, bytes, bytes.length)
    this.endpoint.plane.queued(this.association, lane)
    return 'ordinary'
  }

  /** The frame that they belong to must follow at once. */
  announce(lane: Lane<Topic>, headers: Uint8Array): void {
    lane.outbox.append(HEADERS, 0, 0, 0, headers, 0, headers.length)
  }

  /** Number of a topic on a lane. Throws for what is no topic, and for one topic too many. */
  numberOf(lane: Lane<Topic>, topic: string): number {
    const known = lane.knownTopic(topic)
    if (known !== undefined) return known
    checkTopic(topic)
    const number = lane.topicNumber(topic)
    if (number !== undefined) return number
    throw new SkeinError(
      'ERR_SKEIN_INVALID_OPTION',
      `${peerText(this.sender)} was sent the most topics there may be; ${JSON.stringify(topic)} was not sent. Topics are names of few things: put ids into the message`,
    )
  }

  outboxFull(lane: Lane<Topic>): SkeinError {
    this.endpoint.counters.outboxFull += 1
    const { unackedBytes, unackedFrames } = lane.outbox
    return new SkeinError(
      'ERR_SKEIN_OUTBOX_FULL',
      `the ${lane.name} outbox to ${peerText(this.sender)} is full (${unackedBytes} bytes, ${unackedFrames} frames); nothing was queued. Await drain(), or send less`,
      { retryable: true },
    )
  }

  /** Behind the request, on the same lane: it would mean nothing before it. */
  writeCancel(lane: Lane<Topic>, correlation: number): void {
    const { outboxBytesMax, largeOutboxBytesMax } = this.endpoint.options
    const bytesMax = lane.name === 'large' ? largeOutboxBytesMax : outboxBytesMax
    const { unackedBytes } = lane.outbox
    // Not worth a connection that is not made for the request as well, nor more room than there is.
    if ((lane.socket === undefined && unackedBytes === 0) || unackedBytes > bytesMax) return
    lane.outbox.append(CANCEL, 0, 0, correlation, NO_BYTES, 0, 0)
    this.queued(lane)
  }

  private refuseIfEnded(what: string): void {
    const { ended } = this.association
    if (ended !== undefined) throw endError(this.sender, ended, what)
  }

  /** Of what begins here; what was begun before `close` may still be answered. */
  refuseIfClosing(what: string): void {
    this.refuseIfEnded(what)
    if (this.endpoint.plane.isClosing) throw endError(this.sender, 'closed', what)
  }

  // ---- in

  onFrame(
    lane: Lane<Topic>,
    kind: number,
    flags: number,
    topic: Topic | undefined,
    correlation: number,
    bytes: Uint8Array,
    from: number,
    to: number,
  ): void {
    const headers = this.announced === undefined ? undefined : this.takeAnnounced(lane.name)
    switch (kind) {
      case MESSAGE:
        return this.messages.onMessage(lane.name, topic, bytes, from, to, true, headers)
      case REQUEST:
        return this.inbound.onRequest(lane.name, topic, correlation, flags, bytes, from, to, true, headers)
      case RESPONSE:
        return this.requests.onResponse(correlation, bytes, from, to)
      case FAILURE:
        return this.requests.onFailure(correlation, bytes, from, to)
      case CANCEL:
        return this.inboundMade?.onCancel(correlation)
      case DataKind.chunk:
        return this.onChunk(lane, flags, topic, correlation, bytes, from, to, headers)
      case HEADERS:
        return this.onHeaders(lane.name, bytes.subarray(from, to))
      default:
        return this.streams.onFrame(kind, flags, topic, correlation, bytes, from, to, headers)
    }
  }

  /** What this node sends by way of the peer as it closes needs credit and acks. What it only carries for others ends here. */
  onMutedFrame(
    kind: number,
    flags: number,
    correlation: number,
    bytes: Uint8Array,
    from: number,
    to: number,
  ): void {
    if (this.streamsMade?.isOfTunnel(kind, flags, correlation) !== true) return
    const { uid } = this.association
    const lanes = [...this.endpoint.plane.associations()].flatMap((other) => other.lanes())
    if (lanes.some(({ socket }) => socket?.via === uid))
      this.streamsMade.onFrame(kind, flags, undefined, correlation, bytes, from, to)
  }

  private onHeaders(lane: DataLane, bytes: Uint8Array): void {
    const headers = decodeHeaders(bytes)
    if (headers === undefined) this.endpoint.counters.headersRefused += 1
    this.announced = { ...this.announced, [lane]: headers }
  }

  /** Whatever frame comes takes them: a request that was given up before it left has become a `cancel`. */
  private takeAnnounced(lane: DataLane): MessageHeaders | undefined {
    const headers = this.announced?.[lane]
    if (headers !== undefined) this.announced![lane] = undefined
    return headers
  }

  /** Requests that wait for a less busy loop go before a message that has come behind them. */
  beginWaiting(): void {
    this.inboundMade?.beginWaiting()
  }

  answer(correlation: number, topic: string, bytes: Payload): void {
    if (this.association.ended !== undefined) return
    try {
      this.post(RESPONSE, topic, correlation, bytes, undefined)
    } catch (error) {
      // Too long, too many, or not bytes at all: the one who waits is told. It was handled, so this is not `busy`.
      this.fail(correlation, FailureCode.remoteError, `handled, but not answered: ${textOf(error)}`)
    }
  }

  /** Small, and sent though an outbox is full, so that nobody waits in vain; not to a peer that asks on and takes no answer. */
  fail(correlation: number, code: FailureCode, why: string): void {
    if (this.association.ended !== undefined) return
    this.endpoint.counters.requestsFailedIn += 1
    const lane = this.lane('ordinary')
    const { outboxMessagesMax, outboxBytesMax } = this.endpoint.options
    const { unackedFrames, unackedBytes } = lane.outbox
    if (unackedFrames >= 2 * outboxMessagesMax || unackedBytes >= 2 * outboxBytesMax) return
    const body = failureBody(code, why)
    lane.outbox.append(FAILURE, 0, 0, correlation, body, 0, body.length)
    this.queued(lane)
  }

  private onChunk(
    lane: Lane<Topic>,
    flags: number,
    topic: Topic | undefined,
    transfer: number,
    bytes: Uint8Array,
    from: number,
    to: number,
    headers: MessageHeaders | undefined,
  ): void {
    const whole = this.transfers.onChunk(flags, topic, transfer, bytes, from, to, headers)
    if (whole === undefined) return
    const { length } = whole.bytes
    if (whole.kind === MESSAGE)
      this.messages.onMessage(lane.name, whole.topic, whole.bytes, 0, length, false, whole.headers)
    else if (whole.kind === REQUEST)
      this.inbound.onRequest(
        lane.name,
        whole.topic,
        whole.correlation,
        whole.patience,
        whole.bytes,
        0,
        length,
        false,
        whole.headers,
      )
    else if (whole.kind === RESPONSE) this.requests.onWholeResponse(whole.correlation, whole.bytes)
  }

  /** What came in parts and is not taken: whoever waits for it is told, and of a message this side. */
  onRefusedTransfer(
    kind: number,
    topic: Topic | undefined,
    correlation: number,
    bytes: number,
    { code, text }: Refusal,
  ): void {
    if (kind === MESSAGE) this.endpoint.notTaken('refused', this.sender, topic?.name ?? '', bytes)
    if (kind === REQUEST) this.fail(correlation, code, text)
    if (kind === RESPONSE) this.requests.onRefused(correlation, code, text)
  }

  // ---- what happens to the association

  onRoom(lane: Lane<Topic>): void {
    if (lane.name === 'large') {
      this.transfersMade?.pump()
      this.streamsMade?.pump()
    }
    this.releaseIfLow()
  }

  /** Whoever awaits `drain` goes on. */
  releaseIfLow(): void {
    if (this.drainWaiters.length === 0) return
    const { lowWaterBytes } = this.endpoint.options
    if ((this.association.ordinary?.outbox.unsentBytes ?? 0) > lowWaterBytes) return
    if (this.waitingBytes > lowWaterBytes) return
    this.releaseDrain()
  }

  onPeerReset(lane: Lane<Topic>): void {
    this.takeAnnounced(lane.name)
    if (lane.name === 'large') {
      this.transfersMade?.onPeerReset()
      this.streamsMade?.onPeerReset()
    }
    // Whatever this side is busy with for it, it does not know any more.
    this.inboundMade?.abortAll()
    this.requests.rejectAll((what) => endError(this.sender, 'peerReset', what))
  }

  onUnreachable(): void {
    const why = (what: string) => `${what}: dials to ${peerText(this.sender)} fail`
    this.withdrawUnsent((what) => new UnsentError(this.sender, why(what)))
    this.requests.rejectAll((what) => unreachableError(this.sender, why(what)))
  }

  /** What is on the link waits on: it is answered if that heals. */
  onCutOff(): void {
    this.isCutOff = true
    this.withdrawUnsent((what) => new CutOffError(this.sender, what))
  }

  /** What has not left never will: whoever asks can ask elsewhere. */
  private withdrawUnsent(error: (what: string) => SkeinError): void {
    this.association.ordinary?.outbox.turnUnsent(REQUEST, CANCEL, (correlation) =>
      this.requests.reject(correlation, error),
    )
  }

  onUnacked(frame: UnackedFrame, topic: string, reason: AssociationEnd): void {
    // One that never left can be asked elsewhere, whatever it does.
    if (frame.kind === REQUEST && !frame.sent && reason !== 'closed' && reason !== 'quarantined')
      return this.requests.reject(frame.correlation, (what) => unsentAtEnd(this.sender, reason, what))
    // Requests are told by their promise, chunks and streams by their own.
    if (frame.kind !== MESSAGE) return
    this.deadLetters(reason).add(topic, frame.to - frame.from, frame.sent)
  }

  deadLetters(reason: AssociationEnd): DeadLetterBox {
    this.letters ??= new DeadLetterBox(this.endpoint, this.sender, reason)
    return this.letters
  }

  /** The dead letters of one incident are complete. */
  closeLetters(): void {
    this.letters?.close()
    this.letters = undefined
  }

  /** Our stream on a lane starts over, without what was in it. */
  onAbandoned(lane: Lane<Topic>, reason: AssociationEnd): void {
    if (lane.name === 'large') {
      this.transfersMade?.onAbandoned(reason)
      this.streamsMade?.end(() => endError(this.sender, reason, 'stream'))
    }
    this.requests.rejectAll((what) => endError(this.sender, reason, what))
    this.closeLetters()
    // Those of which nothing had left go with the new stream.
    if (this.association.ended === undefined && lane.name === 'large') this.transfersMade?.pump()
    this.releaseIfLow()
  }

  onEnded(reason: AssociationEnd): void {
    this.transfersMade?.end(reason)
    this.streamsMade?.end(() => endError(this.sender, reason, 'stream'))
    this.inboundMade?.abortAll()
    this.requests.end((what) => endError(this.sender, reason, what))
    this.releaseDrain()
    this.closeLetters()
  }

  onFault(lane: Lane<Topic>, reason: LaneFault): void {
    this.endpoint.laneRejected(this.sender, lane.name, reason)
  }

  private releaseDrain(): void {
    const waiters = this.drainWaiters
    this.drainWaiters = []
    for (const resolve of waiters) resolve()
  }
}
