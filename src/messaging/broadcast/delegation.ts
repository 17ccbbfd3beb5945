/**
 * The caller's side of a delegated `requestAll`. It hashes n members into about sqrt(n) groups by nodeId. One
 * member of each group, its delegate, forwards the request. Each node therefore needs a stable set of about
 * sqrt(n) connections.
 *
 * If a delegate fails or stays silent, another is tried in parallel. Members that no delegate reaches get a
 * direct request.
 */
import type { Uid } from '../../base/address.js'
import { isSkeinError } from '../../base/errors.js'
import { Deadline } from '../../base/time/deadlines.js'
import { queueMicrotask } from '../../base/time/unfaked.js'
import type { Member } from '../../membership/model/model.js'
import { ASK_TOPIC } from '../dispatch/topics.js'
import { abortedError, about, isRefusal, remoteFailure, timeoutError } from '../failures.js'
import { encodeHeaders, type MessageHeaders } from '../headers.js'
import type { PeerLink } from '../peers/peer-link.js'
import { afterReading } from '../requests/after-reading.js'
import { hashText } from '../routing/hash.js'
import type { Sender } from '../types.js'
import { sendCancel } from './delegate.js'
import { REQUEST_ALL_LIMITS as LIMITS } from './limits.js'
import { linkTo, memberOf, type RequestAllPorts } from './ports.js'
import { type Pass, pack, REPLY, readFailureReply, unpackReplies } from './protocol.js'

/** State shared by all delegated requests of one node: sequence numbers and peer capabilities. */
export class Numbering {
  /** Members whose release does not support delegation. */
  readonly withoutDelegation = new Set<Uid>()
  /** A lower bound on the sequence numbers of each delegation in progress, in ascending order. */
  readonly open = new Set<number>()
  private last = 0

  next(): number {
    this.last += 1
    return this.last
  }

  /** The caller waits for no request below this number, so responders may drop those from their caches. */
  get floor(): number {
    return this.open.values().next().value ?? this.last
  }
}

export interface Asked {
  readonly topic: string
  /** Must not be modified while the request is pending. */
  readonly bytes: Uint8Array
  readonly untilMs: number
  /** Aborts when the `requestAll` ends, for any reason. */
  readonly signal: AbortSignal
}

interface MemberRequest {
  readonly member: Member
  readonly number: number
  readonly headers: MessageHeaders | undefined
  readonly resolve: (bytes: Uint8Array) => void
  readonly reject: (error: unknown) => void
  /** Set once the request has been sent directly. */
  link?: PeerLink
}

/** The requests assigned to one delegate. */
interface Assignment {
  readonly id: number
  readonly link: PeerLink
  readonly requests: readonly MemberRequest[]
  /** This delegate and those tried before it. */
  readonly tried: readonly Uid[]
  /** The number of outstanding replies. */
  pendingReplies: number
  quietTicks: number
  hasReplied: boolean
  isReplaced: boolean
}

const senderOf = ({ uid, nodeId, address }: Member): Sender => ({ uid, nodeId, address })
const isNoHandlerError = (error: unknown) => isSkeinError(error) && error.code === 'ERR_SKEIN_NO_HANDLER'
const headersJsonOf = ({ headers }: MemberRequest) => JSON.stringify({ ...headers })

export class Delegation {
  private readonly open = new Set<MemberRequest>()
  private readonly assignments: Assignment[] = []
  private unsent: MemberRequest[] = []
  private readonly groups: number
  /** The upper limit of `silenceThreshold`: a third of the timeout, but more than `holdMs`. */
  private readonly silentTicksMax: number
  /** The longest that a delegate has taken to reply. */
  private slowestTicks = 0
  private readonly ticker = new Deadline(() => this.tick())

  /** `count` is the number of recipients. */
  constructor(
    private readonly ports: RequestAllPorts,
    private readonly numbering: Numbering,
    private readonly asked: Asked,
    count: number,
  ) {
    // Use a power of two, so that the groups stay stable under small membership changes.
    this.groups = 2 ** Math.round(Math.log2(count) / 2)
    this.silentTicksMax = Math.max(this.remainingMs / 3, LIMITS.holdMs + LIMITS.tickMs) / LIMITS.tickMs
    const first = numbering.next()
    numbering.open.add(first)
    asked.signal.addEventListener('abort', () => {
      numbering.open.delete(first)
      this.end()
    })
  }

  /** Settles like a direct request to the member. Calls made before the next microtask are batched. */
  ask(member: Member, headers: MessageHeaders | undefined): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      encodeHeaders(headers)
      if (this.asked.signal.aborted) throw abortedError(this.asked.topic)
      const request = { member, number: this.numbering.next(), headers: { ...headers }, resolve, reject }
      this.open.add(request)
      if (this.unsent.push(request) === 1) queueMicrotask(() => this.flush())
    })
  }

  private get remainingMs(): number {
    return Math.max(1, Math.ceil(this.asked.untilMs - this.ports.endpoint.plane.nowMs()))
  }

  private get requestOptions() {
    return { timeoutMs: this.remainingMs, signal: this.asked.signal }
  }

  private flush(): void {
    const groups = new Map<number, MemberRequest[]>()
    for (const request of this.unsent) {
      const key = hashText(request.member.nodeId, 3) & (this.groups - 1)
      const group = groups.get(key) ?? []
      groups.set(key, group)
      group.push(request)
    }
    this.unsent = []
    for (const group of groups.values()) this.assign(group, [])
    this.scheduleTick()
  }

  private isDelegated(request: MemberRequest): boolean {
    return this.open.has(request) && request.link === undefined
  }

  private assign(group: readonly MemberRequest[], tried: readonly Uid[]): void {
    const requests = group.filter((request) => this.isDelegated(request))
    const via = this.chooseDelegate(group, tried)
    const link = via && this.ports.endpoint.plane.ensureIfRoom(via.uid, via.address, via.nodeId)?.client
    if (link === undefined || requests.length < 2) {
      for (const request of requests) void this.askDirectly(request)
      return
    }
    const assignment = {
      id: this.numbering.next(),
      link,
      requests,
      tried: [...tried, link.sender.uid],
      pendingReplies: requests.length,
      quietTicks: 0,
      hasReplied: false,
      isReplaced: false,
    }
    this.assignments.push(assignment)
    this.pollDelegate(assignment).catch(() => this.replace(assignment))
  }

  /** Chooses a group's delegate. The ranking differs per caller, to spread the load. */
  private chooseDelegate(group: readonly MemberRequest[], tried: readonly Uid[]): Member | undefined {
    if (tried.length >= LIMITS.delegatesMax) return undefined
    const seed = hashText(this.ports.endpoint.self!.nodeId, 4)
    const ranked = group
      .map(({ member }) => ({ member, rank: hashText(member.nodeId, seed) }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ member }) => member)
    const isCandidate = ({ uid }: Member) => !tried.includes(uid) && !this.isGone(uid)
    const isReachableCandidate = (member: Member) =>
      isCandidate(member) && memberOf(this.ports, member.uid)?.reachability === 'reachable'
    // Fall back to a stalled member: if all are stalled, direct requests would be no faster.
    return ranked.find(isReachableCandidate) ?? ranked.find(isCandidate)
  }

  /** True if the member is unreachable or dials to it fail, which shows before the cluster state changes. */
  private isGone(uid: Uid): boolean {
    const association = this.ports.endpoint.plane.get(uid)
    if (association?.gatedUntilMs !== undefined && !association.hasSocket) return true
    return (memberOf(this.ports, uid)?.reachability ?? 'unreachable') === 'unreachable'
  }

  private async pollDelegate(assignment: Assignment): Promise<void> {
    const { id, link, requests } = assignment
    let frame = pack(this.passOf(assignment), this.asked.bytes)
    while (requests.some((request) => this.isDelegated(request))) {
      const replies = await link.request(ASK_TOPIC, frame, this.requestOptions)
      this.slowestTicks = Math.max(this.slowestTicks, assignment.quietTicks)
      assignment.quietTicks = 0
      assignment.hasReplied = true
      for (const [index, bytes] of unpackReplies(replies)) {
        assignment.pendingReplies -= 1
        this.onReply(requests[index]!, bytes)
      }
      frame = pack({ kind: 'more', id })
    }
  }

  private passOf({ id, requests }: Assignment): Pass {
    const texts = requests.map(headersJsonOf)
    const headers = [...new Set(texts)]
    const to = requests.map(
      ({ member, number }, at) => [member.uid, number, headers.indexOf(texts[at]!)] as const,
    )
    return { kind: 'pass', id, to, headers, ...this.terms() }
  }

  private terms() {
    return {
      topic: this.asked.topic,
      timeoutMs: this.remainingMs,
      floor: this.numbering.floor,
    }
  }

  private replace(assignment: Assignment): void {
    if (assignment.isReplaced) return
    assignment.isReplaced = true
    if (!this.expire()) this.assign(assignment.requests, assignment.tried)
  }

  private onReply(request: MemberRequest, reply: Uint8Array): void {
    if (!this.open.has(request)) return
    if (reply[0] === REPLY.answered) {
      this.open.delete(request)
      request.resolve(reply.subarray(1))
    } else if (reply[0] === REPLY.failed || reply[0] === REPLY.failedWithDetails) {
      const { code, text, details } = readFailureReply(reply)
      this.fail(
        request,
        remoteFailure(senderOf(request.member), this.asked.topic, code, text, details),
        !isRefusal(code),
      )
    } else if (request.link === undefined && !this.expire()) void this.askDirectly(request)
  }

  private async askDirectly(request: MemberRequest): Promise<void> {
    const { member, number, headers } = request
    const { topic, bytes } = this.asked
    try {
      const link = linkTo(this.ports, member)
      request.link = link
      const asker = this.ports.endpoint.self!.uid
      const question = pack(
        { kind: 'question', asker, number, headers: headersJsonOf(request), ...this.terms() },
        bytes,
      )
      const reply = await link.request(ASK_TOPIC, question, this.requestOptions).catch((error) => {
        if (!isNoHandlerError(error)) throw error
      })
      if (reply !== undefined) return this.onReply(request, reply)
    } catch (error) {
      if (isSkeinError(error) && error.code === 'ERR_SKEIN_TIMEOUT') return this.timeOut(request)
      if (isSkeinError(error))
        error.message = error.message.replaceAll(JSON.stringify(ASK_TOPIC), () => JSON.stringify(topic))
      // A delegate may have delivered the request already.
      return this.fail(
        request,
        isSkeinError(error) ? Object.assign(error, { topic, maybeHandled: true }) : error,
        true,
      )
    }
    // The member does not support delegation, so it cannot have handled the request. Send a plain one.
    this.numbering.withoutDelegation.add(member.uid)
    if (!this.open.delete(request)) return
    request.link
      .requestNow(topic, bytes, { ...this.requestOptions, headers })
      .then(request.resolve, request.reject)
  }

  private fail(request: MemberRequest, error: unknown, maybeHandled: boolean): void {
    if (this.open.delete(request))
      request.reject(about(error, senderOf(request.member), this.asked.topic, maybeHandled))
  }

  private timeOut(request: MemberRequest): void {
    this.fail(request, timeoutError(senderOf(request.member), this.asked.topic), true)
  }

  /** If the deadline has passed, times out all pending requests and returns true. */
  private expire(): boolean {
    if (this.ports.endpoint.plane.nowMs() < this.asked.untilMs) return false
    for (const request of [...this.open]) this.timeOut(request)
    return true
  }

  /** Changes whenever data arrives from a delegate, or from a member that is asked directly. */
  private get arrivals(): number {
    return [...this.assignments, ...this.open].reduce(
      (sum, { link }) => sum + (link?.association.arrivals ?? 0),
      0,
    )
  }

  private scheduleTick(): void {
    const { plane } = this.ports.endpoint
    if (this.open.size === 0 || plane.isClosing) return
    plane.set(this.ticker, Math.min(this.asked.untilMs, plane.nowMs() + LIMITS.tickMs))
  }

  private tick(): void {
    const { endpoint } = this.ports
    const { untilMs } = this.asked
    if (endpoint.plane.nowMs() >= untilMs)
      return afterReading(
        endpoint,
        untilMs,
        () => this.arrivals,
        () => this.expire(),
      )
    const silenceThreshold = this.silenceThreshold()
    for (const assignment of [...this.assignments]) {
      if (assignment.isReplaced || assignment.pendingReplies === 0) continue
      assignment.quietTicks += 1
      if (this.isGone(assignment.link.sender.uid)) this.replace(assignment)
      else if (
        assignment.quietTicks > silenceThreshold * assignment.tried.length &&
        this.chooseDelegate(assignment.requests, assignment.tried)
      )
        this.replace(assignment)
    }
    this.scheduleTick()
  }

  /**
   * Returns the silent ticks after which a group's first delegate is replaced; the second gets twice as long.
   * It scales with the other delegates' latency, because extra requests would only add load to a cluster that
   * is slow everywhere.
   */
  private silenceThreshold(): number {
    const heard = this.assignments.filter(({ hasReplied }) => hasReplied).length
    if (2 * heard < this.assignments.length) return this.silentTicksMax
    return Math.min(this.silentTicksMax, Math.max(LIMITS.silentTicks, 2 * this.slowestTicks))
  }

  private end(): void {
    const { plane, self } = this.ports.endpoint
    plane.clear(this.ticker)
    for (const { link, id, pendingReplies } of this.assignments)
      if (pendingReplies > 0) sendCancel(link, { kind: 'end', id })
    for (const request of [...this.open]) {
      const { link, number } = request
      if (link !== undefined) sendCancel(link, { kind: 'cancel', asker: self!.uid, number })
      this.fail(request, abortedError(this.asked.topic), true)
    }
  }
}
