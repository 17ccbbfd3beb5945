/**
 * Where a member looks for other clusters of its name: at the addresses of all seeds, and of members that were lost, that are no members now. What
 * comes of an answer is up to `meeting.ts`.
 */

import { type Context, earliest } from '../context/context.js'
import { isReached } from '../downing/quorum-observation.js'
import { dialledMembers } from '../founding/contacts.js'
import {
  type Address,
  addressKey,
  formatAddress,
  sameAddress,
  type Uid,
  type UniqueAddress,
} from '../model/address.js'
import { SeedRedial } from './seed-redial.js'

/** An address where an incarnation that was removed has answered is not called any more, unless for another one. */
const ANSWERS_AGAIN_MS = 10_000

/** For so long after it was asked the transport dials often. */
const BACKS_OFF_MS = 3000

/** Of the last cluster, that are called: a founder of a large one would call for ever at the addresses of all that are gone. */
const MISSED_MAX = 15

/** A cluster without a seed is found by nobody, and its leader may be new. So in one of up to so many each member calls those that it remembers. */
const ALL_SEARCH_UP_TO = 16

const REMIND_INTERVAL_MS = 5000

export interface SearchParts {
  leads(): boolean
  /** This node stood still while all others ended. */
  isLeftOver(): boolean
  /** Whoever is linked. */
  peers(): readonly UniqueAddress[]
  /** Where members were that have been removed as down. */
  lostAt(): readonly Address[]
  /** The same of those that are looked for no more. */
  vacated(): readonly Address[]
  /** And of those that have left. */
  leftAt(): readonly Address[]
  /** Tells a peer which cluster this is. */
  answer(uid: Uid): void
}

export class ClusterSearch {
  readonly unaware: SeedRedial
  /** Where this node has quarantined whoever answers, or is quarantined there; and when the next incarnation may be there. */
  private readonly closed = new Map<string, { readonly address: Address; readonly untilMs: number }>()
  /** What the addresses to call were chosen by. */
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
    this.callAgain()
    this.unaware.callIfDue()
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    let next = this.unaware.nextDeadline()
    for (const { untilMs } of this.closed.values()) if (untilMs > nowMs) next = earliest(next, untilMs)
    return this.remindMs !== undefined && this.remindMs > nowMs ? earliest(next, this.remindMs) : next
  }

  /** True for somebody who is no member, at an address where one is looked for. */
  isSought({ uid, address }: UniqueAddress): boolean {
    const { dialTargets, state } = this.context
    return (
      !state.members.has(uid) &&
      (['search', 'meeting', 'probe'] as const).some((by) => dialTargets.isTarget(by, address))
    )
  }

  noteClosed(address: Address): void {
    const name = formatAddress(address)
    // The calls of the other side must not put off those of this one: only they tell that it is refused there.
    if (!this.context.dialTargets.isTarget('search', address) || this.closed.has(name)) return
    this.closed.set(name, { address, untilMs: this.context.nowMs + ANSWERS_AGAIN_MS })
  }

  private callAgain(): void {
    for (const [name, { address, untilMs }] of this.closed) {
      if (this.context.nowMs < untilMs) continue
      this.closed.delete(name)
      if (this.context.dialTargets.isTarget('search', address)) this.context.dialTargets.redial(address)
    }
  }

  /** Work waits only a moment for the next cluster to be found, and the transport may have backed off for much longer: it dials at once for a new wish. */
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
    const leads = this.parts.leads()
    const maySearch = leads || this.context.living().length <= ALL_SEARCH_UP_TO
    const basis = maySearch ? [state.membersVersion, leads, seeds] : [leads]
    const isSame =
      basis.length === this.searchedFor.length && basis.every((value, i) => value === this.searchedFor[i])
    if (!isSame || (leads && verdicts.status !== this.seedsJudgedBy))
      this.unaware.choose(leads && this.areSeedsMissed())
    this.seedsJudgedBy = verdicts.status
    if (isSame) return
    this.searchedFor = basis
    const isFree = (address: Address) =>
      !this.context.living().some((m) => m.status !== 'down' && sameAddress(m.address, address))
    if (!leads && !(maySearch && seeds.every(isFree))) return dialTargets.setTargets('search', [])
    const elsewhere = [...seeds, ...this.parts.lostAt(), ...this.missed()]
    // Whoever starts there finds the cluster by itself as long as it has a seed.
    if (seeds.every(isFree)) elsewhere.push(...this.parts.vacated())
    if (leads && seeds.length > 0 && seeds.every(isFree)) elsewhere.push(...this.parts.leftAt())
    if (seeds.length > 0 && seeds.every(isFree)) elsewhere.push(...this.movedFrom())
    // Its own address is free, too, in the step in which this node goes down.
    const isOther = (address: Address) => !sameAddress(address, this.context.settings.self.address)
    dialTargets.setTargets('search', elsewhere.filter(isFree).filter(isOther))
    this.remindMs = this.context.nowMs
  }

  /** No seed is a member that can be reached. */
  private areSeedsMissed(): boolean {
    const { context } = this
    const seeds = new Set(this.unaware.sought().map(addressKey))
    return !context
      .living()
      .some((member) => seeds.has(addressKey(member.address)) && isReached(context, member))
  }

  /** A link may be older than the search, and whoever was outside when it opened may be in another cluster by now. */
  private remindSought(): void {
    const { nowMs } = this.context
    if (this.remindMs === undefined || nowMs < this.remindMs) return
    const sought = this.parts.peers().filter((peer) => this.isSought(peer))
    for (const { uid } of sought) this.parts.answer(uid)
    this.remindMs = sought.length > 0 ? nowMs + REMIND_INTERVAL_MS : undefined
  }

  /** Where members were in the last cluster that are elsewhere now. A process that starts there under the same name has to hear that it is taken. */
  private movedFrom(): readonly Address[] {
    const now = new Map(this.context.living().map((m) => [m.nodeId, m.address]))
    return dialledMembers(this.context.settings)
      .filter(({ nodeId, address }) => !sameAddress(now.get(nodeId) ?? address, address))
      .slice(0, MISSED_MAX)
      .map((m) => m.address)
  }

  /** Members of the last cluster that have not come back: they may have founded one as well. */
  private missed(): readonly Address[] {
    const { settings } = this.context
    const here = new Set(this.context.living().map((m) => m.nodeId))
    return dialledMembers(settings)
      .filter((m) => !here.has(m.nodeId))
      .slice(0, MISSED_MAX)
      .map((m) => m.address)
  }
}
