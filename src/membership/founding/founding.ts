/**
 * Decides when a node that finds no cluster founds (forms) one, for seeds and discovery alike.
 * `join/joining.ts` asks the peers, and calls `decide`. The rules are those of `docs/internals/rules.md`:
 * - F1: keep asking all contacts (`contacts.ts`), and join any that is a member.
 * - F2: found if most contacts answer as non-members, if all missing ones keep refusing connections, or after
 *   `foundAloneAfterMs`; a former member after `seedNodeTimeoutMs`. Normally listen for a running cluster first.
 * - F3: wait one turn for each *candidate* with a lower address: a node that expects to meet F2 soon.
 * - F4: a seed that rejects the handshake is not silent, so neither timer applies.
 *
 * Founding is best effort. A second cluster is legal and merges; exclusive work is protected by leases
 * (`services/authority`).
 */

import {
  type Address,
  addressKey,
  compareAddress,
  NO_UID,
  sameAddress,
  type Uid,
  type UniqueAddress,
} from '../../base/address.js'
import { type Context, nextAfter } from '../context/context.js'
import type { Message } from '../model/messages.js'
import type { Discovered } from '../model/model.js'
import { type Contact, type Contacts, chooseContacts, DIAL_INTERVAL_MS, LISTEN_MS } from './contacts.js'

/** A peer that has not answered for this long counts as missing. */
const ANSWER_VALID_MS = 3000

const BACK_OFF_LAG_FACTOR = 4
const BACK_OFF_MS_MAX = 4000

const REPORT_INTERVAL_MS = 10_000
const NEVER = Number.POSITIVE_INFINITY

/** A linked peer, and what it last said. */
export interface Peer extends UniqueAddress {
  /** Its latest answer as a non-member. */
  answer?: (Extract<Message, { type: 'initJoinNack' }> & { readonly atMs: number }) | undefined
  /** Whether its latest question announced a candidacy. Undefined if it has not asked. */
  isCandidate?: boolean
  /** F5: it is a member of an unrelated cluster, so the node that was expected at its address is gone. */
  isForeign?: boolean
  /** The number of `initJoin` questions since its last answer. */
  unanswered: number
}

/** The `why` of the event `clusterFounded`. */
export const FOUNDING_REASONS = {
  operator: 'an operator forced it',
  alone: 'there is no other node to ask',
  most: 'most contacts answer, and none is a member',
  discovery: 'the required contact points answer, and none is a member',
  refused: 'all missing contacts refuse connections',
  silent: 'the other members of its last cluster were silent for seedNodeTimeoutMs',
  timer: 'the missing contacts were silent for foundAloneAfterMs',
} as const
export type FoundingReason = keyof typeof FOUNDING_REASONS

export class Founding {
  contacts: Contacts = { others: [], includesSelf: false, wasMember: false, mayFound: false, dialled: [] }
  discovered: Discovered | undefined
  /** F3: this node announces that it expects to found a cluster soon. */
  isCandidate = false
  private startedMs = 0
  private dialAtMs = 0
  private reportAtMs = 0
  /** Since when F2 is at most `seedNodeTimeoutMs` away, and since when it holds. */
  private listeningSinceMs = NEVER
  private eligibleSinceMs = NEVER
  private foundAtMs = NEVER
  /** The peers that may be candidates. A seed answers every joiner, and must not scan them all each time. */
  private readonly possibleCandidates = new Set<Peer>()

  constructor(
    private readonly context: Context,
    private readonly peers: ReadonlyMap<Uid, Peer>,
  ) {}

  start(): void {
    this.startedMs = this.context.nowMs
    this.dialAtMs = this.context.nowMs + DIAL_INTERVAL_MS
    this.reportAtMs = this.context.nowMs + LISTEN_MS
  }

  updateContacts(): void {
    this.contacts = chooseContacts(this.context, this.discovered?.candidates ?? [])
  }

  /** A pause of this process does not count as time in which others were silent. */
  discountPause(gapMs: number): void {
    const later = (atMs: number) => (atMs === NEVER ? NEVER : Math.min(this.context.nowMs, atMs + gapMs))
    this.startedMs = later(this.startedMs)
    this.listeningSinceMs = later(this.listeningSinceMs)
    this.eligibleSinceMs = later(this.eligibleSinceMs)
  }

  /** F1: redials the unlinked contacts, because the transport's own back-off grows to ten seconds. */
  dialIfDue(): void {
    if (this.context.nowMs < this.dialAtMs) return
    this.dialAtMs = this.context.nowMs + DIAL_INTERVAL_MS + this.backOffMs()
    for (const address of this.unlinked()) this.context.dialTargets.redial(address)
  }

  /**
   * F1: a node that only joins asks less often while its event loop lags. Otherwise the joiners on an
   * overloaded host starve the seeds. It loses no time, because a linked seed sends an ack once it is a member.
   */
  backOffMs(): number {
    const mayFound = this.contacts.mayFound || this.discovered !== undefined
    return mayFound || this.unlinked().length > 0
      ? 0
      : Math.min(BACK_OFF_LAG_FACTOR * this.context.worstLagMs, BACK_OFF_MS_MAX)
  }

  isContact({ address, nodeId }: Peer): boolean {
    const { dialled, others } = this.contacts
    return (
      dialled.some((at) => sameAddress(this.context.dials.resolve(at), address)) ||
      others.some((contact) => contact.nodeId === nodeId)
    )
  }

  unlinked(): readonly Address[] {
    return this.contacts.dialled.filter((address) => this.peerAt({ address }) === undefined)
  }

  /** F4: a configured or discovered contact rejects the handshake. */
  get isRejected(): boolean {
    const { seeds, dials } = this.context
    const { isRejected = false, candidates = [] } = this.discovered ?? {}
    return isRejected || [...seeds, ...candidates].some((address) => dials.isRejected(address))
  }

  /** The peer has asked or answered. */
  heard(peer: Peer): void {
    if (isCandidate(peer)) this.possibleCandidates.add(peer)
  }

  /** The lowest candidate that this node hears. Its peers then defer to that one even without a link. */
  lowestCandidate(): Uid {
    const all = [...this.candidates(), ...(this.isCandidate ? [this.context.settings.self] : [])]
    return all.sort((a, b) => compareAddress(a.address, b.address))[0]?.uid ?? NO_UID
  }

  /** F1: joining goes first, so a node that hears a member is no candidate. */
  withdraw(): void {
    this.isCandidate = false
    this.listeningSinceMs = this.eligibleSinceMs = this.foundAtMs = NEVER
  }

  /** Returns the reason if this node is to found a cluster now. */
  decide(): FoundingReason | undefined {
    const { discovered, contacts } = this
    const { nowMs, settings } = this.context
    const isStable = settings.requiredContactPoints === undefined || discovered?.isStable === true
    if (!isStable || !(contacts.mayFound || discovered?.isComplete)) {
      this.withdraw()
      this.isCandidate = discovered?.isCandidate === true
      return undefined
    }
    const missing = contacts.others.filter((contact) => !this.hasRecentAnswer(contact))
    const [reason, dueMs] = this.eligibility(missing)
    // A node that lacks most contacts announces itself late, so that one which has them does not defer to it.
    const isSoonEligible = dueMs <= nowMs + (reason === 'silent' ? 2 * LISTEN_MS : settings.seedNodeTimeoutMs)
    this.isCandidate = isSoonEligible || nowMs < this.startedMs + LISTEN_MS
    this.listeningSinceMs = isSoonEligible ? Math.min(this.listeningSinceMs, nowMs) : NEVER
    this.eligibleSinceMs = dueMs <= nowMs ? Math.min(this.eligibleSinceMs, nowMs) : NEVER
    // Until discovery has named the other nodes, this one may have dialled only their former addresses.
    const listensFromMs = reason === 'discovery' ? this.eligibleSinceMs : this.listeningSinceMs
    const listensUntilMs = Math.min(listensFromMs, nowMs) + this.listenMs()
    this.foundAtMs = Math.max(dueMs <= nowMs ? this.eligibleSinceMs : dueMs, listensUntilMs) + this.deferMs()
    if (nowMs >= this.foundAtMs) return reason
    if (nowMs >= this.reportAtMs && dueMs > nowMs && !this.isRejected) this.reportWaiting(missing)
    return undefined
  }

  nextDeadline(): number | undefined {
    return nextAfter(this.context.nowMs, Math.min(this.foundAtMs, this.dialAtMs), this.reportAtMs)
  }

  /** F2: by which rule, and from when, this node may found a cluster if nothing changes. */
  private eligibility(missing: readonly Contact[]): readonly [FoundingReason, number] {
    const { nowMs, settings, dials } = this.context
    const { others, includesSelf, wasMember } = this.contacts
    if (this.discovered?.isComplete === true) return ['discovery', nowMs]
    if (others.length === 0) return ['alone', nowMs]
    if (2 * missing.length < others.length + Number(includesSelf)) return ['most', nowMs]
    const goneSinceMs = ({ address }: Contact) =>
      this.peerAt({ address })?.isForeign
        ? this.startedMs
        : (dials.refusals(address, nowMs)?.sinceMs ?? NEVER)
    const refusedMs = Math.max(...missing.map(goneSinceMs)) + settings.seedNodeTimeoutMs
    const { foundAloneAfterMs, seedNodeTimeoutMs } = settings
    if (this.isRejected || foundAloneAfterMs === 0) return ['refused', refusedMs]
    // Plain calls need a cluster, but no quorum. So a former member hardly waits for one.
    if (wasMember && seedNodeTimeoutMs < foundAloneAfterMs)
      return [
        refusedMs < NEVER ? 'refused' : 'silent',
        Math.min(refusedMs, this.startedMs + seedNodeTimeoutMs),
      ]
    const timerMs = this.startedMs + foundAloneAfterMs
    return refusedMs < timerMs ? ['refused', refusedMs] : ['timer', timerMs]
  }

  /** F2. A sole seed has no node to ask, so it listens if a cluster may be dialling it (`cluster-search.ts`). */
  private listenMs(): number {
    const { lastMembers, mayBeSought, joinTimeoutMs, seedNodeTimeoutMs } = this.context.settings
    const { dialled } = this.contacts
    const answers = [...this.peers.values()].flatMap(({ answer }) => answer ?? [])
    const isFirstStart = lastMembers.length === 0 && !answers.some(({ remembers }) => remembers)
    if (dialled.length === 0) {
      const mayHaveForgotten = lastMembers.length === 0 && !(isFirstStart && answers.length > 0)
      return mayBeSought && mayHaveForgotten && joinTimeoutMs >= 2 * LISTEN_MS ? LISTEN_MS : 0
    }
    // A lower contact may have become eligible in the same moment, and not have announced it yet.
    const isHigherAndAnswers = (address: Address) =>
      this.hasRecentAnswer({ address }) && !this.isLower(address)
    return isFirstStart && dialled.every(isHigherAndAnswers) ? 0 : Math.min(LISTEN_MS, seedNodeTimeoutMs)
  }

  /** F3. With discovery a lower candidate may still have its whole `stableMarginMs` to wait. */
  private deferMs(): number {
    const { peers, context, discovered } = this
    const before = this.candidates().filter((peer) => this.isLower(peer.address))
    const listed = discovered?.isComplete ? discovered.candidates.filter((at) => this.isLower(at)) : []
    const turns = new Set([...before.map(({ address }) => address), ...listed].map(addressKey))
    // A peer may name a lower candidate to which this node has no link.
    const isUnheard = (uid = NO_UID) => uid !== NO_UID && uid !== context.self && !peers.has(uid)
    const unheard = Number([...peers.values()].some(({ answer }) => isUnheard(answer?.named)))
    return (turns.size + unheard) * (context.settings.seedNodeTimeoutMs + (discovered?.stableMarginMs ?? 0))
  }

  private candidates(): readonly Peer[] {
    for (const peer of this.possibleCandidates)
      if (this.peers.get(peer.uid) !== peer) this.possibleCandidates.delete(peer)
    return [...this.possibleCandidates].filter(isCandidate)
  }

  private isLower(address: Address): boolean {
    return compareAddress(this.context.dials.resolve(address), this.context.settings.self.address) < 0
  }

  private hasRecentAnswer(contact: Contact): boolean {
    return this.context.nowMs < (this.peerAt(contact)?.answer?.atMs ?? -NEVER) + ANSWER_VALID_MS
  }

  private peerAt({ address, nodeId }: Contact): Peer | undefined {
    const at = this.context.dials.resolve(address)
    const isMatch = (peer: Peer) =>
      sameAddress(peer.address, at) || (peer.nodeId === nodeId && peer.answer?.remembers)
    return [...this.peers.values()].findLast(isMatch)
  }

  private reportWaiting(missing: readonly Contact[]): void {
    const { nowMs } = this.context
    this.reportAtMs = nowMs + REPORT_INTERVAL_MS
    this.context.publish({
      type: 'foundingWaits',
      heard: this.contacts.others.filter((one) => !missing.includes(one)).map(({ address }) => address),
      missing: missing.map(({ address }) => address),
      foundsInMs: this.foundAtMs === NEVER ? undefined : this.foundAtMs - nowMs,
    })
  }
}

/** Whether the peer has announced, in a question or in an answer, that it is about to found a cluster. */
function isCandidate(peer: Peer): boolean {
  return peer.isCandidate === true || peer.answer?.named === peer.uid
}
