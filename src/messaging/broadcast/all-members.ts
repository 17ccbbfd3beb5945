/**
 * Implements `requestAll`. On a member, it also answers and forwards the `requestAll` calls of other members.
 * Up to `directMax` recipients get direct requests. With more, some of them act as delegates and forward the
 * request to the others (delegation.ts), which limits the caller's connections.
 */
import type { Uid } from '../../base/address.js'
import { isSkeinError, SkeinError, type SkeinErrorCode } from '../../base/errors.js'
import { flag, integer, text } from '../../base/options/checks.js'
import { synchronous } from '../../base/options/predicate.js'
import { Cancellation, forgetAbort, whenAborted } from '../../base/options/signals.js'
import { ShortLivedMap } from '../../base/platform/short-lived-map.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'
import type { Member } from '../../membership/model/model.js'
import { isInService } from '../../membership/model/serving.js'
import { bytesFor, type Payload } from '../bytes.js'
import { callCheck, copyOptions } from '../call-options.js'
import { readAnswer, typeOf } from '../codecs/message-type.js'
import { callOf } from '../dispatch/interceptors.js'
import { ASK_TOPIC, RESERVED_TOPICS } from '../dispatch/topics.js'
import { abortedError, about, peerText, UnsentError, unreachableError } from '../failures.js'
import { encodeHeaders, type MessageHeaders } from '../headers.js'
import type { AnyTopic } from '../messenger.js'
import { CALL_TRACERS } from '../metering/outgoing-call.js'
import { resolveCall } from '../requests/parent.js'
import { type RequestTrace, requestChannel } from '../requests/request-tracing.js'
import { requestingTurn } from '../turns/running-turn.js'
import { isUserTopic } from '../turns/turn-calls.js'
import type { Handler } from '../types.js'
import type { Answer, Answers, RequestAllOptions, Silence, SilenceReason } from './answers.js'
import { Delegate } from './delegate.js'
import { type Asked, Delegation, Numbering } from './delegation.js'
import { REQUEST_ALL_LIMITS } from './limits.js'
import { linkTo, memberOf, type RequestAllPorts } from './ports.js'
import { unpack } from './protocol.js'
import { Responder } from './responder.js'

const checkOptions = callCheck<RequestAllOptions>({
  role: true,
  zone: true,
  where: true,
  includeSelf: true,
  timeoutMs: true,
  signal: true,
  parent: true,
  headers: true,
  directMax: true,
})

export class AllMembers {
  private readonly collectors = new ShortLivedMap<Cancellation, Collector<unknown>>()
  private readonly numbering = new Numbering()
  private readonly responder: Responder
  private readonly delegate: Delegate
  private readonly unregister: (() => void) | undefined

  /** A node that is not a member sends every request directly, because delegates act only for members. */
  constructor(
    private readonly ports: RequestAllPorts,
    private readonly isMember: boolean,
  ) {
    this.responder = new Responder(ports)
    this.delegate = new Delegate(ports)
    this.unregister = isMember ? ports.endpoint.topics.handle(ASK_TOPIC, this.onMessage) : undefined
  }

  /** Removes the handler, because the topic table outlives this incarnation. */
  close(): void {
    this.unregister?.()
  }

  /** Aborts the running handlers when this node's membership ends. */
  stop(): void {
    this.responder.close()
  }

  onUnreachable(members: readonly Member[]): void {
    for (const collector of [...this.collectors.values()])
      for (const { uid } of members) collector.giveUp(uid)
  }

  /** Clears the state of a removed member. */
  forget(uid: Uid): void {
    this.numbering.withoutDelegation.delete(uid)
    this.responder.forget(uid)
    this.delegate.forget(uid)
  }

  /** Sends the request to all selected members. Throws for invalid arguments, before anything is sent. */
  ask(given: AnyTopic, value: unknown, options: RequestAllOptions): Answers<unknown> {
    const { endpoint } = this.ports
    const type = typeof given === 'string' ? undefined : typeOf(given)
    const topic = type?.topic ?? (given as string)
    const turn = isUserTopic(topic) ? requestingTurn() : undefined
    const encoded = endpoint.checkMessage(topic, type?.input.encode(value) ?? (value as Payload))
    const bytes = turn === undefined ? encoded : new Uint8Array(encoded)
    options = checkOptions(options, topic)
    const { headers, signal, timeoutMs: givenMs } = copyOptions(resolveCall(options, given))
    const { directMax = REQUEST_ALL_LIMITS.directMax } = options
    // Only validates the headers.
    encodeHeaders(headers)
    integer(0, CORE_LIMITS.membersMax)(directMax, 'directMax')
    const timeoutMs = endpoint.timeoutOf(givenMs)
    const members = this.selectMembers(options)
    const cancellation = new Cancellation()
    const collector = new Collector<unknown>(members, {
      topic,
      signal: signal ?? undefined,
      isStalled: (uid) => memberOf(this.ports, uid)?.reachability === 'stalled',
      unsent: (error) =>
        void endpoint.topics.meter.request(topic, () => Promise.reject(error)).catch(() => {}),
      ended: () => {
        this.collectors.delete(cancellation)
        cancellation.abort()
      },
    })
    const untilMs = endpoint.plane.nowMs() + timeoutMs
    const asked = { topic, bytes, untilMs, signal: cancellation.signal }
    const delegation = members.length > directMax ? this.delegationOf(asked, members.length) : undefined
    const direct = { timeoutMs, headers, signal: cancellation.signal }
    this.collectors.set(cancellation, collector)
    turn?.awaitsUntilEnd()
    const saved = turn?.request({
      topic,
      limits: () => direct,
      start: async (leftMs) => {
        direct.timeoutMs = leftMs ?? timeoutMs
      },
    })
    // There may be no member to ask.
    saved?.catch(() => {})
    const ask = async (member: Member) => {
      endpoint.topics.meter.addressed(topic, member)
      if (saved !== undefined) await saved
      const answer = await (delegation !== undefined && this.mayDelegate(member.uid)
        ? this.askByDelegate(delegation, member, asked, headers)
        : linkTo(this.ports, member).request(topic, bytes, direct))
      return type === undefined ? answer : readAnswer(type, answer)
    }
    const { meter } = endpoint.topics
    const isMeasured = meter.isOn || CALL_TRACERS.size > 0
    collector.begin(isMeasured ? (member) => meter.request(topic, () => ask(member)) : ask)
    return collector
  }

  private selectMembers({ role, zone, where, includeSelf = true }: RequestAllOptions): readonly Member[] {
    if (role !== undefined) text(CORE_LIMITS.roleBytesMax)(role, 'role')
    if (zone !== undefined) text(CORE_LIMITS.siteNameBytesMax)(zone, 'zone')
    const isSelected = where === undefined ? () => true : synchronous(where, 'where')
    const excludedUid = flag(includeSelf, 'includeSelf') ? undefined : this.ports.endpoint.self?.uid
    return this.ports.state().members.filter((member) => {
      // An unreachable member is included, so that the caller learns that its answer is missing.
      if (!isInService(member) || member.uid === excludedUid) return false
      if (zone !== undefined && member.zone !== zone) return false
      return (role === undefined || member.roles.includes(role)) && isSelected(member)
    })
  }

  /** Returns undefined if this request cannot be delegated. */
  private delegationOf(asked: Asked, count: number): Delegation | undefined {
    const { relay, messageBytesMax } = this.ports.endpoint.options
    const fits = asked.bytes.length <= messageBytesMax / 2
    if (!this.isMember || !relay || !fits || asked.topic.startsWith(RESERVED_TOPICS)) return undefined
    return new Delegation(this.ports, this.numbering, { ...asked, bytes: new Uint8Array(asked.bytes) }, count)
  }

  private mayDelegate(uid: Uid): boolean {
    if (uid === this.ports.endpoint.self?.uid || this.numbering.withoutDelegation.has(uid)) return false
    return this.ports.state().quarantined.every((node) => node.uid !== uid)
  }

  /**
   * Sends one member's request through a delegate. To interceptors and tracers it looks like a direct
   * request.
   */
  private async askByDelegate(
    delegation: Delegation,
    member: Member,
    { topic, bytes }: Asked,
    given: MessageHeaders | undefined,
  ): Promise<Uint8Array> {
    const { self, topics } = this.ports.endpoint
    const to = { uid: member.uid, nodeId: member.nodeId, address: member.address }
    const ask = (headers: MessageHeaders | undefined) => {
      if (!requestChannel.hasSubscribers) return delegation.ask(member, headers)
      const trace: RequestTrace = { from: self!, to, topic, headers }
      return requestChannel.tracePromise(() => delegation.ask(member, trace.headers), trace)
    }
    if (!topics.interceptors.isOn) return ask(given)
    const call = callOf('out', 'request', { topic }, to, given)
    return bytesFor(topic, await topics.interceptors.request(call, bytes, () => ask(call.headers)))
  }

  private readonly onMessage: Handler = (whole, context) => {
    const { head, bytes } = unpack(whole)
    const { from } = context
    switch (head.kind) {
      case 'question':
        return this.responder.answer(head, bytes, context)
      case 'cancel':
        return this.responder.cancel(head.asker, head.number, from)
      case 'pass':
        return this.delegate.pass(from.uid, head, bytes)
      case 'more':
        return this.delegate.more(from.uid, head.id)
      case 'end':
        return this.delegate.end(from.uid, head.id)
    }
  }
}

const REASONS: Partial<Record<SkeinErrorCode, SilenceReason>> = {
  ERR_SKEIN_UNREACHABLE: 'unreachable',
  ERR_SKEIN_QUARANTINED: 'unreachable',
  ERR_SKEIN_BUSY: 'busy',
  ERR_SKEIN_OUTBOX_FULL: 'busy',
  ERR_SKEIN_NO_HANDLER: 'noHandler',
  ERR_SKEIN_TIMEOUT: 'timedOut',
}

const CODES: Record<SilenceReason, SkeinErrorCode> = {
  unreachable: 'ERR_SKEIN_UNREACHABLE',
  busy: 'ERR_SKEIN_BUSY',
  noHandler: 'ERR_SKEIN_NO_HANDLER',
  timedOut: 'ERR_SKEIN_TIMEOUT',
  failed: 'ERR_SKEIN_REMOTE_ERROR',
}

interface CollectorPorts {
  readonly topic: string
  readonly signal: AbortSignal | undefined
  /** Reports a member that was not asked, because it is unreachable. */
  unsent?(error: SkeinError): void
  isStalled(uid: Uid): boolean
  /** Called once, when no more responses are awaited. */
  ended(): void
}

/**
 * Collects the results of one `requestAll`. Each selected member yields one `Answer` or `Silence`, unless the
 * call is canceled or this node closes first.
 */
class Collector<T> implements Answers<T> {
  readonly members: readonly Member[]
  readonly silent: Silence[] = []
  readonly #ports: CollectorPorts
  readonly #awaited = new Map<Uid, Member>()
  #unread: Answer<T>[] = []
  #end: { readonly error?: unknown } | undefined
  #wake: (() => void) | undefined
  #iterator: AsyncGenerator<Answer<T>, void> | undefined
  /** The error with which the loop has reported silent members. */
  #incomplete: SkeinError | undefined
  readonly #onAbort = () => this.#finish({ error: abortedError(this.#ports.topic) })

  constructor(members: readonly Member[], ports: CollectorPorts) {
    this.members = members
    this.#ports = ports
  }

  /** Calls `ask` for each member that is not unreachable. */
  begin(ask: (member: Member) => Promise<T>): void {
    const { signal, topic } = this.#ports
    if (signal?.aborted === true) return this.#onAbort()
    if (this.members.length === 0) return this.#finish({})
    whenAborted(signal, this.#onAbort)
    for (const member of this.members) this.#awaited.set(member.uid, member)
    for (const member of this.members) {
      if (member.reachability !== 'unreachable')
        ask(member).then(
          (value) => this.#answered(member, value),
          (error) => this.#failed(member, error),
        )
      else {
        const error = new UnsentError(member, unreachableText(topic, member))
        this.#ports.unsent?.(error)
        this.#failAsUnreachable(member, error, false)
      }
    }
  }

  /** Fails a member that has become unreachable, without waiting for the timeout. */
  giveUp(uid: Uid): void {
    const member = this.#awaited.get(uid)
    if (member !== undefined)
      this.#failAsUnreachable(
        member,
        unreachableError(member, unreachableText(this.#ports.topic, member)),
        true,
      )
  }

  [Symbol.asyncIterator](): AsyncGenerator<Answer<T>, void> {
    this.#iterator ??= this.#read()
    return this.#iterator
  }

  async collect(): Promise<{ answers: Answer<T>[]; silent: readonly Silence[] }> {
    const answers: Answer<T>[] = []
    try {
      for await (const answer of this) answers.push(answer)
    } catch (error) {
      if (error !== this.#incomplete) throw error
    }
    return { answers, silent: this.silent }
  }

  async *#read(): AsyncGenerator<Answer<T>, void> {
    try {
      while (this.#unread.length > 0 || this.#end === undefined) {
        const batch = this.#unread
        this.#unread = []
        // Speed: `yield*` would wrap each answer in further promises.
        for (const answer of batch) yield answer
        if (batch.length === 0)
          await new Promise<void>((resolve) => {
            this.#wake = resolve
          })
      }
      if ('error' in this.#end) throw this.#end.error
      this.#throwIfIncomplete()
    } finally {
      this.#finish({})
    }
  }

  /** A member without the handler has no answer to give. The first other silent member determines the code. */
  #throwIfIncomplete(): void {
    const { silent, members } = this
    const { topic } = this.#ports
    const missing = silent.filter(({ reason }) => reason !== 'noHandler')
    if (missing.length === 0) return
    const { member, reason, error: cause } = missing[0]!
    const text = `requestAll ${JSON.stringify(topic)} lacks the answers of ${missing.length} of ${members.length} members, first of ${peerText(member)} (${reason}). See error.silent, or use collect() to accept a partial result`
    const maybeHandled = silent.length < members.length || silent.some((one) => one.maybeHandled)
    this.#incomplete = Object.assign(new SkeinError(CODES[reason], text, { cause }), {
      topic,
      maybeHandled,
      silent,
    })
    throw this.#incomplete
  }

  #failAsUnreachable(member: Member, error: unknown, maybeHandled: boolean): void {
    const { uid, nodeId, address } = member
    this.#failed(member, about(error, { uid, nodeId, address }, this.#ports.topic, maybeHandled))
  }

  #answered(member: Member, value: T): void {
    if (!this.#awaited.delete(member.uid)) return
    this.#unread.push({ member, value })
    this.#advance()
  }

  #failed(member: Member, error: unknown): void {
    if (!this.#awaited.delete(member.uid)) return
    const known = isSkeinError(error) ? error : undefined
    if (known?.code === 'ERR_SKEIN_CLOSED') return this.#finish({ error })
    const reported = (known && REASONS[known.code]) ?? 'failed'
    const reason = reported === 'timedOut' && this.#ports.isStalled(member.uid) ? 'busy' : reported
    this.silent.push({ member, reason, maybeHandled: known?.maybeHandled ?? true, error })
    this.#advance()
  }

  #advance(): void {
    if (this.#awaited.size === 0) this.#finish({})
    else this.#wake?.()
  }

  #finish(end: { readonly error?: unknown }): void {
    if (this.#end !== undefined) return
    this.#end = end
    this.#awaited.clear()
    forgetAbort(this.#ports.signal, this.#onAbort)
    this.#ports.ended()
    this.#wake?.()
  }
}

function unreachableText(topic: string, member: Member): string {
  return `request ${JSON.stringify(topic)}: ${peerText(member)} is unreachable`
}
