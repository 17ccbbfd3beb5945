/**
 * The caller's side of a delegated `requestAll`. It hashes n members into about sqrt(n) groups, identically
 * on all callers, and one delegate per group forwards the request. Each node therefore needs a stable set of
 * about sqrt(n) connections.
 *
 * If a delegate fails or stays silent, another is tried in parallel. Members that no delegate reaches get a
 * direct request.
 */
import type { Uid } from '../../core/model/address.js'
import type { Member } from '../../core/model/model.js'
import { isSkeinError } from '../../errors.js'
import { Deadline } from '../../time/deadlines.js'
import { ASK_TOPIC } from '../dispatch/topics.js'
import { abortedError, about, isRefusal, readFailure, remoteFailure, timeoutError } from '../failures.js'
import { encodeHeaders, type MessageHeaders } from '../headers.js'
import type { Sender } from '../messaging.js'
import type { PeerLink } from '../peers/peer-link.js'
import { hashText } from '../routing/hash.js'
import { tell } from './delegate.js'
import { ASKING_LIMITS as LIMITS } from './limits.js'
import { type AskingPorts, linkTo, memberOf } from './ports.js'
import { type Pass, pack, REPLY, unpackReplies } from './protocol.js'

/** State shared by all delegated requests of one node: sequence numbers and peer capabilities. */
export class Numbering {
  /** Members whose release does not support delegation. */
  readonly earlier = new Set<Uid>()
  /** A lower bound on the sequence numbers of each delegation in progress, in ascending order. */
  readonly open = new Set<number>()
  private last = 0

  next(): number {
    this.last += 1
    return this.last
  }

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

interface Errand {
  readonly member: Member
  readonly number: number
  readonly headers: MessageHeaders | undefined
  readonly resolve: (bytes: Uint8Array) => void
  readonly reject: (error: unknown) => void
  /** Set once the request has been sent directly. */
  link?: PeerLink
}

/** The requests assigned to one delegate. */
interface Mandate {
  readonly id: number
  readonly link: PeerLink
  readonly errands: readonly Errand[]
  /** This delegate and those tried before it. */
  readonly tried: readonly Uid[]
  /** The number of outstanding replies. */
  owed: number
  quietLooks: number
  isHeard: boolean
  isReplaced: boolean
}

const senderOf = ({ uid, nodeId, address }: Member): Sender => ({ uid, nodeId, address })
const isUnknownThere = (error: unknown) => isSkeinError(error) && error.code === 'ERR_SKEIN_NO_HANDLER'
const jsonOf = ({ headers }: Errand) => JSON.stringify({ ...headers })

export class Delegation {
  private readonly open = new Set<Errand>()
  private readonly mandates: Mandate[] = []
  private unsent: Errand[] = []
  private readonly groups: number
  /** The longest silence tolerated from a delegate: a third of the timeout, but more than `holdMs`. */
  private readonly thirdLooks: number
  /** The longest that a delegate has taken to reply. */
  private slowestLooks = 0
  private readonly looking = new Deadline(() => this.look())

  /** `count` is the number of recipients. */
  constructor(
    private readonly ports: AskingPorts,
    private readonly numbering: Numbering,
    private readonly asked: Asked,
    count: number,
  ) {
    // Use a power of two, so that the groups stay stable under small membership changes.
    this.groups = 2 ** Math.round(Math.log2(count) / 2)
    this.thirdLooks = Math.max(this.leftMs / 3, LIMITS.holdMs + LIMITS.lookMs) / LIMITS.lookMs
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
      const errand = { member, number: this.numbering.next(), headers: { ...headers }, resolve, reject }
      this.open.add(errand)
      if (this.unsent.push(errand) === 1) queueMicrotask(() => this.flush())
    })
  }

  private get leftMs(): number {
    return Math.max(1, Math.ceil(this.asked.untilMs - this.ports.endpoint.plane.nowMs()))
  }

  private get requestOptions() {
    return { timeoutMs: this.leftMs, signal: this.asked.signal }
  }

  private flush(): void {
    const groups = new Map<number, Errand[]>()
    for (const errand of this.unsent) {
      const key = hashText(errand.member.nodeId, 3) & (this.groups - 1)
      const group = groups.get(key) ?? []
      groups.set(key, group)
      group.push(errand)
    }
    this.unsent = []
    for (const group of groups.values()) this.assign(group, [])
    this.lookLater()
  }

  private isDelegated(errand: Errand): boolean {
    return this.open.has(errand) && errand.link === undefined
  }

  private assign(group: readonly Errand[], tried: readonly Uid[]): void {
    const errands = group.filter((errand) => this.isDelegated(errand))
    const via = this.choose(group, tried)
    const link = via && this.ports.endpoint.plane.ensureIfRoom(via.uid, via.address, via.nodeId)?.client
    if (link === undefined || errands.length < 2) {
      for (const errand of errands) void this.askDirectly(errand)
      return
    }
    const mandate = {
      id: this.numbering.next(),
      link,
      errands,
      tried: [...tried, link.sender.uid],
      owed: errands.length,
      quietLooks: 0,
      isHeard: false,
      isReplaced: false,
    }
    this.mandates.push(mandate)
    this.follow(mandate).catch(() => this.replace(mandate))
  }

  /** Chooses a group's delegate. The ranking differs per caller, to spread the load. */
  private choose(group: readonly Errand[], tried: readonly Uid[]): Member | undefined {
    if (tried.length >= LIMITS.delegatesMax) return undefined
    const seed = hashText(this.ports.endpoint.self!.nodeId, 4)
    const ranked = group
      .map(({ member }) => ({ member, rank: hashText(member.nodeId, seed) }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ member }) => member)
    const isLeft = ({ uid }: Member) => !tried.includes(uid) && !this.isGone(uid)
    const isQuick = (member: Member) =>
      isLeft(member) && memberOf(this.ports, member.uid)?.reachability === 'reachable'
    // Fall back to a stalled member: if all are stalled, direct requests would be no faster.
    return ranked.find(isQuick) ?? ranked.find(isLeft)
  }

  /** True if the member is unreachable or dials to it fail, which shows before the cluster state changes. */
  private isGone(uid: Uid): boolean {
    const association = this.ports.endpoint.plane.get(uid)
    if (association?.gatedUntilMs !== undefined && !association.hasSocket) return true
    return (memberOf(this.ports, uid)?.reachability ?? 'unreachable') === 'unreachable'
  }

  private async follow(mandate: Mandate): Promise<void> {
    const { id, link, errands } = mandate
    let word = pack(this.passOf(mandate), this.asked.bytes)
    while (errands.some((errand) => this.isDelegated(errand))) {
      const replies = await link.request(ASK_TOPIC, word, this.requestOptions)
      this.slowestLooks = Math.max(this.slowestLooks, mandate.quietLooks)
      mandate.quietLooks = 0
      mandate.isHeard = true
      for (const [place, bytes] of unpackReplies(replies)) {
        mandate.owed -= 1
        this.take(errands[place]!, bytes)
      }
      word = pack({ kind: 'more', id })
    }
  }

  private passOf({ id, errands }: Mandate): Pass {
    const texts = errands.map(jsonOf)
    const headers = [...new Set(texts)]
    const to = errands.map(
      ({ member, number }, at) => [member.uid, number, headers.indexOf(texts[at]!)] as const,
    )
    return { kind: 'pass', id, to, headers, ...this.terms() }
  }

  private terms() {
    return { topic: this.asked.topic, timeoutMs: this.leftMs, floor: this.numbering.floor }
  }

  private replace(mandate: Mandate): void {
    if (mandate.isReplaced) return
    mandate.isReplaced = true
    if (!this.expire()) this.assign(mandate.errands, mandate.tried)
  }

  private take(errand: Errand, reply: Uint8Array): void {
    if (!this.open.has(errand)) return
    if (reply[0] === REPLY.answered) {
      this.open.delete(errand)
      errand.resolve(reply.subarray(1))
    } else if (reply[0] === REPLY.failed) {
      const { code, text } = readFailure(reply, 1, reply.length)
      this.fail(
        errand,
        remoteFailure(senderOf(errand.member), this.asked.topic, code, text),
        !isRefusal(code),
      )
    } else if (errand.link === undefined && !this.expire()) void this.askDirectly(errand)
  }

  private async askDirectly(errand: Errand): Promise<void> {
    const { member, number, headers } = errand
    const { topic, bytes } = this.asked
    try {
      const link = linkTo(this.ports, member)
      errand.link = link
      const asker = this.ports.endpoint.self!.uid
      const question = pack(
        { kind: 'question', asker, number, headers: jsonOf(errand), ...this.terms() },
        bytes,
      )
      const reply = await link.request(ASK_TOPIC, question, this.requestOptions).catch((error) => {
        if (!isUnknownThere(error)) throw error
      })
      if (reply !== undefined) return this.take(errand, reply)
    } catch (error) {
      if (isSkeinError(error) && error.code === 'ERR_SKEIN_TIMEOUT') return this.timeOut(errand)
      // A delegate may have delivered the request already.
      return this.fail(
        errand,
        isSkeinError(error) ? Object.assign(error, { topic, maybeHandled: true }) : error,
        true,
      )
    }
    // The member does not support delegation, so it cannot have handled the request. Send a plain one.
    this.numbering.earlier.add(member.uid)
    if (!this.open.delete(errand)) return
    errand.link.requests
      .ask(topic, bytes, { ...this.requestOptions, headers })
      .then(errand.resolve, errand.reject)
  }

  private fail(errand: Errand, error: unknown, maybeHandled: boolean): void {
    if (this.open.delete(errand))
      errand.reject(about(error, senderOf(errand.member), this.asked.topic, maybeHandled))
  }

  private timeOut(errand: Errand): void {
    this.fail(errand, timeoutError(senderOf(errand.member), this.asked.topic), true)
  }

  /** If the deadline has passed, times out all pending requests and returns true. */
  private expire(): boolean {
    if (this.ports.endpoint.plane.nowMs() < this.asked.untilMs) return false
    for (const errand of [...this.open]) this.timeOut(errand)
    return true
  }

  private lookLater(): void {
    const { plane } = this.ports.endpoint
    if (this.open.size === 0 || plane.isClosing) return
    plane.set(this.looking, Math.min(this.asked.untilMs, plane.nowMs() + LIMITS.lookMs))
  }

  private look(): void {
    if (this.expire()) return
    const patience = this.patience()
    for (const mandate of [...this.mandates]) {
      if (mandate.isReplaced || mandate.owed === 0) continue
      mandate.quietLooks += 1
      if (this.isGone(mandate.link.sender.uid)) this.replace(mandate)
      else if (
        mandate.quietLooks > patience * mandate.tried.length &&
        this.choose(mandate.errands, mandate.tried)
      )
        this.replace(mandate)
    }
    this.lookLater()
  }

  /**
   * Returns the silent ticks after which a delegate is replaced. It scales with the other delegates' latency,
   * because extra requests would only add load to a cluster that is slow everywhere.
   */
  private patience(): number {
    const heard = this.mandates.filter(({ isHeard }) => isHeard).length
    if (2 * heard < this.mandates.length) return this.thirdLooks
    return Math.min(this.thirdLooks, Math.max(LIMITS.silentLooks, 2 * this.slowestLooks))
  }

  private end(): void {
    const { plane, self } = this.ports.endpoint
    plane.clear(this.looking)
    for (const { link, id, owed } of this.mandates) if (owed > 0) tell(link, { kind: 'end', id })
    for (const errand of [...this.open]) {
      const { link, number } = errand
      if (link !== undefined) tell(link, { kind: 'cancel', asker: self!.uid, number })
      this.fail(errand, abortedError(this.asked.topic), true)
    }
  }
}
