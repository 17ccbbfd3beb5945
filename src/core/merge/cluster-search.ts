/**
 * Dials the addresses at which another cluster of this name may be: seeds, and lost or remembered members
 * that are not members now. `cluster-merge.ts` handles the answers.
 * Rule numbers such as F6 refer to `docs/internals/rules.md`.
 */

import { type Context, earliest } from '../context/context.js'
import { dialledMembers } from '../founding/contacts.js'
import { type Address, formatAddress, sameAddress, type Uid, type UniqueAddress } from '../model/address.js'
import { SeedRedial } from './seed-redial.js'

/** The transport stops dialling after a quarantine. The search retries after this time. */
const ANSWERS_AGAIN_MS = 10_000

/** The transport's back-off stays short for this long. */
const BACKS_OFF_MS = 3000

/** Bounds the remembered members that are dialled. */
const MISSED_MAX = 15

/** In a cluster up to this size without a seed, all members search: the leader may know too few addresses. */
const ALL_SEARCH_UP_TO = 16

const REMIND_INTERVAL_MS = 5000

export interface SearchParts {
  leader(): Uid | undefined
  /** All other members ended while this node was paused. */
  isLeftOver(): boolean
  /** The linked peers. */
  peers(): readonly UniqueAddress[]
  /** The addresses of downed members. */
  lostAt(): readonly Address[]
  /** The addresses of downed members that have returned, or were lost long ago. */
  vacated(): readonly Address[]
  /** The addresses of members that have left. */
  leftAt(): readonly Address[]
  /** Sends the cluster card. */
  answer(uid: Uid): void
}

export class ClusterSearch {
  readonly unaware: SeedRedial
  /** Addresses with a quarantine in either direction, and when to retry each. */
  private readonly closed = new Map<string, { readonly address: Address; readonly untilMs: number }>()
  /** The inputs from which the dial targets were last computed. */
  private searchedFor: readonly unknown[] = []
  private seedsJudgedBy: unknown
  private remindMs: number | undefined
  private searchedAnewMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly context: Context,
    private readonly parts: SearchParts,
  ) {
    this.unaware = new SeedRedial(context)
  }

  linkUp(peer: UniqueAddress): void {
    if (this.isSought(peer)) this.remindMs ??= this.context.nowMs + REMIND_INTERVAL_MS
  }

  evaluate(): void {
    this.searchAnewIfLeftOver()
    this.search()
    this.remindSought()
    this.redialClosed()
    this.unaware.callIfDue()
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    let next = this.unaware.nextDeadline()
    for (const { untilMs } of this.closed.values()) if (untilMs > nowMs) next = earliest(next, untilMs)
    return this.remindMs !== undefined && this.remindMs > nowMs ? earliest(next, this.remindMs) : next
  }

  /** Whether the peer is a non-member at an address that is being searched. */
  isSought({ uid, address }: UniqueAddress): boolean {
    const { dialTargets, state } = this.context
    return (
      !state.members.has(uid) &&
      (['search', 'meeting', 'probe'] as const).some((by) => dialTargets.isTarget(by, address))
    )
  }

  noteClosed(address: Address): void {
    const name = formatAddress(address)
    // Inbound dials must not postpone the retry: only an outbound one shows that this node is refused.
    if (!this.context.dialTargets.isTarget('search', address) || this.closed.has(name)) return
    this.closed.set(name, { address, untilMs: this.context.nowMs + ANSWERS_AGAIN_MS })
  }

  private redialClosed(): void {
    for (const [name, { address, untilMs }] of this.closed) {
      if (this.context.nowMs < untilMs) continue
      this.closed.delete(name)
      if (this.context.dialTargets.isTarget('search', address)) this.context.dialTargets.redial(address)
    }
  }

  /** Resets the transport's back-off, because work resumes soon unless a newer cluster is found. */
  private searchAnewIfLeftOver(): void {
    if (!this.parts.isLeftOver() || this.context.nowMs < this.searchedAnewMs + BACKS_OFF_MS) return
    this.searchedAnewMs = this.context.nowMs
    const linked = this.parts
      .peers()
      .filter(({ address }) => this.context.dialTargets.isTarget('search', address))
    this.context.dialTargets.setTargets(
      'search',
      linked.map(({ address }) => address),
    )
    this.searchedFor = []
  }

  private search(): void {
    const { state, dialTargets, seeds, verdicts } = this.context
    const leads = this.parts.leader() === this.context.self
    const maySearch = leads || this.context.currentMembers().length <= ALL_SEARCH_UP_TO
    const dialsSeeds = leads || this.isDeputy()
    const basis = maySearch || dialsSeeds ? [state.membersVersion, leads, dialsSeeds, seeds] : [leads]
    const isSame =
      basis.length === this.searchedFor.length && basis.every((value, i) => value === this.searchedFor[i])
    if (!isSame || (dialsSeeds && verdicts.status !== this.seedsJudgedBy)) this.unaware.choose(dialsSeeds)
    this.seedsJudgedBy = verdicts.status
    if (isSame) return
    this.searchedFor = basis
    const isFree = (address: Address) =>
      !this.context.currentMembers().some((m) => m.status !== 'down' && sameAddress(m.address, address))
    // The own address also counts as free in the step that downs this node.
    const isOther = (address: Address) => !sameAddress(address, this.context.settings.self.address)
    if (!leads && !(maySearch && seeds.every(isFree)))
      return dialTargets.setTargets(
        'search',
        dialsSeeds ? this.unaware.seeds.filter(isFree).filter(isOther) : [],
      )
    const elsewhere = [...seeds, ...this.parts.lostAt(), ...this.missed()]
    // While a seed is a member, a node that starts at these addresses finds the cluster by itself.
    if (seeds.every(isFree)) elsewhere.push(...this.parts.vacated())
    if (leads && seeds.length > 0 && seeds.every(isFree)) elsewhere.push(...this.parts.leftAt())
    if (seeds.length > 0 && seeds.every(isFree)) elsewhere.push(...this.movedFrom())
    dialTargets.setTargets('search', elsewhere.filter(isFree).filter(isOther))
    this.remindMs = this.context.nowMs
  }

  /** F6: one more member dials the seeds, in case the leader is blocked or has failed unnoticed. */
  private isDeputy(): boolean {
    const { context } = this
    const leader = this.parts.leader()
    const deputy = context
      .currentMembers()
      .find(({ uid, status }) => status === 'up' && uid !== leader && !context.verdicts.status.has(uid))
    return deputy?.uid === context.self
  }

  /** Repeats the card on open links, because a non-member may since have joined another cluster. */
  private remindSought(): void {
    const { nowMs } = this.context
    if (this.remindMs === undefined || nowMs < this.remindMs) return
    const sought = this.parts.peers().filter((peer) => this.isSought(peer))
    for (const { uid } of sought) this.parts.answer(uid)
    this.remindMs = sought.length > 0 ? nowMs + REMIND_INTERVAL_MS : undefined
  }

  /**
   * The previous addresses of members that have moved. A duplicate that starts there must find this cluster.
   */
  private movedFrom(): readonly Address[] {
    const now = new Map(this.context.currentMembers().map((m) => [m.nodeId, m.address]))
    return dialledMembers(this.context.settings)
      .filter(({ nodeId, address }) => !sameAddress(now.get(nodeId) ?? address, address))
      .slice(0, MISSED_MAX)
      .map((m) => m.address)
  }

  /** Remembered members that have not returned. They may have founded another cluster. */
  private missed(): readonly Address[] {
    const { settings } = this.context
    const here = new Set(this.context.currentMembers().map((m) => m.nodeId))
    return dialledMembers(settings)
      .filter((m) => !here.has(m.nodeId))
      .slice(0, MISSED_MAX)
      .map((m) => m.address)
  }
}
