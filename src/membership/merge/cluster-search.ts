/**
 * Dials the addresses at which another cluster of this name may be: seeds, downed members, and members that
 * this node remembers from its previous cluster. `cluster-merge.ts` runs the search and handles the answers.
 *
 * The leader dials all of these. One more member, the *deputy*, dials the absent seeds, so that a restarted
 * seed hears of this cluster in time (rule F6 in `docs/internals/rules.md`). In a small cluster of which no
 * seed is a member, every member searches.
 */
import { type Address, formatAddress, sameAddress, type Uid, type UniqueAddress } from '../../base/address.js'
import { type Context, earliest } from '../context/context.js'
import { isReached } from '../downing/quorum-observation.js'
import { configuredSeeds, dialledMembers, SEED_REDIAL_MS } from '../founding/contacts.js'

/** The transport stops dialling after a quarantine. The search retries after this time. */
const QUARANTINE_REDIAL_MS = 10_000

/** The transport's back-off stays short for this long. */
const BACK_OFF_RESET_MS = 3000

/** Bounds the remembered members that are dialled, and the absent voters. */
const REMEMBERED_MAX = 15

/** In a cluster up to this size without a seed, all members search: the leader may know too few addresses. */
const ALL_SEARCH_UP_TO = 16

const CARD_REPEAT_MS = 5000

export interface SearchHooks {
  leader(): Uid | undefined
  /** All other members ended while this node was paused. */
  isLeftOver(): boolean
  /** The linked peers. */
  peers(): readonly UniqueAddress[]
  /** The addresses of downed members. */
  downedAddresses(): readonly Address[]
  /** The addresses of downed members that have returned, or were lost long ago. */
  vacated(): readonly Address[]
  /** The addresses of members that have left. */
  leaverAddresses(): readonly Address[]
  /** F5: the voters to dial in place of the remembered members. The same array until it changes. */
  absentVoters(): readonly UniqueAddress[]
  /** Sends the cluster card. */
  offerCard(uid: Uid): void
}

export class ClusterSearch {
  readonly seedRedial: SeedRedial
  /** Addresses with a quarantine in either direction, and when to retry each. */
  private readonly quarantined = new Map<string, { readonly address: Address; readonly untilMs: number }>()
  /** The inputs from which the dial targets were last computed. */
  private targetInputs: readonly unknown[] = []
  /** The verdicts at the last evaluation. An unreachable seed counts as absent. */
  private seenVerdicts: unknown
  private repeatCardsAtMs: number | undefined
  private backOffResetMs = Number.NEGATIVE_INFINITY
  /** The absent voters whose addresses have refused connections. */
  private readonly stoppedVoters = new Set<Uid>()

  constructor(
    private readonly context: Context,
    private readonly hooks: SearchHooks,
  ) {
    this.seedRedial = new SeedRedial(context)
  }

  linkUp(peer: UniqueAddress): void {
    if (this.isSought(peer)) this.repeatCardsAtMs ??= this.context.nowMs + CARD_REPEAT_MS
  }

  evaluate(): void {
    this.resetBackOffIfLeftOver()
    this.updateTargets()
    this.repeatCardsIfDue()
    this.redialQuarantined()
    this.seedRedial.redialIfDue()
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    let next = this.seedRedial.nextDeadline()
    for (const { untilMs } of this.quarantined.values()) if (untilMs > nowMs) next = earliest(next, untilMs)
    return this.repeatCardsAtMs !== undefined && this.repeatCardsAtMs > nowMs
      ? earliest(next, this.repeatCardsAtMs)
      : next
  }

  /** Whether the peer is a non-member at an address that is being searched. */
  isSought({ uid, address }: UniqueAddress): boolean {
    const { dialTargets, state } = this.context
    return (
      !state.members.has(uid) &&
      (['search', 'meeting', 'probe'] as const).some((by) => dialTargets.isTarget(by, address))
    )
  }

  /** Schedules a new dial to a searched address, after a quarantine has made the transport give up on it. */
  noteQuarantine(address: Address): void {
    const name = formatAddress(address)
    // Inbound dials must not postpone the retry: only an outbound one shows that this node is refused.
    if (!this.context.dialTargets.isTarget('search', address) || this.quarantined.has(name)) return
    this.quarantined.set(name, { address, untilMs: this.context.nowMs + QUARANTINE_REDIAL_MS })
  }

  private redialQuarantined(): void {
    for (const [name, { address, untilMs }] of this.quarantined) {
      if (this.context.nowMs < untilMs) continue
      this.quarantined.delete(name)
      if (this.context.dialTargets.isTarget('search', address)) this.context.dialTargets.redial(address)
    }
  }

  /**
   * On a left-over node, drops the unlinked targets, so that they are added again without the transport's
   * back-off. The node resumes its work soon unless it finds a newer cluster.
   */
  private resetBackOffIfLeftOver(): void {
    if (!this.hooks.isLeftOver() || this.context.nowMs < this.backOffResetMs + BACK_OFF_RESET_MS) return
    this.backOffResetMs = this.context.nowMs
    const linked = this.hooks
      .peers()
      .filter(({ address }) => this.context.dialTargets.isTarget('search', address))
    this.context.dialTargets.setTargets(
      'search',
      linked.map(({ address }) => address),
    )
    this.targetInputs = []
  }

  /**
   * Safety (F5): a voter that has stopped reads its configuration again when it starts. If that still has the old
   * seeds, this cluster may be a copy, which the voter must not join.
   */
  noteRefusal(address: Address): void {
    const { dials, nowMs, settings } = this.context
    const voter = this.dialledVoters().find((one) => sameAddress(one.address, address))
    if (voter === undefined || (dials.refusedForMs(address, nowMs) ?? 0) < settings.seedNodeTimeoutMs) return
    this.stoppedVoters.add(voter.uid)
    this.targetInputs = []
    this.updateTargets()
  }

  private dialledVoters(): readonly UniqueAddress[] {
    const voters = this.hooks.absentVoters()
    if (voters.length === 0) return voters
    return voters.filter(({ uid }) => !this.stoppedVoters.has(uid)).slice(0, REMEMBERED_MAX)
  }

  /** Recomputes the addresses to dial if the members, the seeds or this node's role have changed. */
  private updateTargets(): void {
    const { state, dialTargets, seeds, verdicts } = this.context
    const leads = this.hooks.leader() === this.context.self
    const maySearch = leads || this.context.currentMembers().length <= ALL_SEARCH_UP_TO
    const dialsSeeds = leads || this.isDeputy()
    const voters = this.hooks.absentVoters()
    const basis = maySearch || dialsSeeds ? [state.membersVersion, leads, dialsSeeds, seeds, voters] : [leads]
    const isSame =
      basis.length === this.targetInputs.length && basis.every((value, i) => value === this.targetInputs[i])
    if (!isSame || (dialsSeeds && verdicts.status !== this.seenVerdicts))
      this.seedRedial.updateAbsent(dialsSeeds)
    this.seenVerdicts = verdicts.status
    if (isSame) return
    this.targetInputs = basis
    const hasNoMember = (address: Address) =>
      !this.context.currentMembers().some((m) => m.status !== 'down' && sameAddress(m.address, address))
    // The own address also counts as free in the step that downs this node.
    const isOther = (address: Address) => !sameAddress(address, this.context.settings.self.address)
    // F5: the leader may not know these voters. A member that dials them also learns whether it must stop.
    const absent = maySearch ? this.dialledVoters().map(({ address }) => address) : []
    if (!leads && !(maySearch && seeds.every(hasNoMember))) {
      const some = [...(dialsSeeds ? this.seedRedial.seeds : []), ...absent]
      return dialTargets.setTargets('search', some.filter(hasNoMember).filter(isOther))
    }
    const candidates = [...seeds, ...this.hooks.downedAddresses(), ...this.absentRemembered(), ...absent]
    // While a seed is a member, a node that starts at these addresses finds the cluster by itself.
    if (seeds.every(hasNoMember)) candidates.push(...this.hooks.vacated())
    if (leads && seeds.length > 0 && seeds.every(hasNoMember))
      candidates.push(...this.hooks.leaverAddresses())
    if (seeds.length > 0 && seeds.every(hasNoMember)) candidates.push(...this.movedFrom())
    dialTargets.setTargets('search', candidates.filter(hasNoMember).filter(isOther))
    this.repeatCardsAtMs = this.context.nowMs
  }

  /** F6: one more member dials the seeds, in case the leader is blocked or has failed unnoticed. */
  private isDeputy(): boolean {
    const { context } = this
    const leader = this.hooks.leader()
    const deputy = context
      .currentMembers()
      .find(({ uid, status }) => status === 'up' && uid !== leader && !context.verdicts.status.has(uid))
    return deputy?.uid === context.self
  }

  /** Repeats the card on open links, because a non-member may since have joined another cluster. */
  private repeatCardsIfDue(): void {
    const { nowMs } = this.context
    if (this.repeatCardsAtMs === undefined || nowMs < this.repeatCardsAtMs) return
    const sought = this.hooks.peers().filter((peer) => this.isSought(peer))
    for (const { uid } of sought) this.hooks.offerCard(uid)
    this.repeatCardsAtMs = sought.length > 0 ? nowMs + CARD_REPEAT_MS : undefined
  }

  /**
   * The previous addresses of members that have moved. A duplicate that starts there must find this cluster.
   */
  private movedFrom(): readonly Address[] {
    const now = new Map(this.context.currentMembers().map((m) => [m.nodeId, m.address]))
    return dialledMembers(this.context.settings)
      .filter(({ nodeId, address }) => !sameAddress(now.get(nodeId) ?? address, address))
      .slice(0, REMEMBERED_MAX)
      .map((m) => m.address)
  }

  /** Remembered members that have not returned. They may have founded another cluster. */
  private absentRemembered(): readonly Address[] {
    const { settings } = this.context
    const here = new Set(this.context.currentMembers().map((m) => m.nodeId))
    return dialledMembers(settings)
      .filter((m) => !here.has(m.nodeId))
      .slice(0, REMEMBERED_MAX)
      .map((m) => m.address)
  }
}

/**
 * F6: redials absent seeds for as long as this cluster runs. A seed that restarts may know no other running
 * node. It waits only briefly to hear from a cluster (`founding/first-history.ts`), whereas the transport backs
 * off for up to ten seconds.
 *
 * `ClusterSearch` enables this on the leader and one other member.
 * Rule numbers such as F6 refer to `docs/internals/rules.md`.
 */
export class SeedRedial {
  /** Empty with discovery, which has its own search (`bootstrap/periodic-discovery.ts`). */
  readonly seeds: readonly Address[]
  private absent: readonly Address[] = []
  private readonly unanswered = new Set<Address>()
  private dialAtMs: number | undefined

  constructor(private readonly context: Context) {
    this.seeds = configuredSeeds(context.settings)
  }

  /**
   * Call this when the members or their verdicts change. `dialsSeeds`: this node is one of those that dial.
   */
  updateAbsent(dialsSeeds: boolean): void {
    const before = this.absent
    this.absent = dialsSeeds ? this.seeds.filter((seed) => !this.isPresent(seed)) : []
    // Starts at once, because the transport may have backed off already.
    for (const seed of this.absent) if (!before.includes(seed)) this.scheduleRedial(seed)
  }

  /**
   * A dial was refused, timed out, or reached a removed incarnation. A seed that gives any other answer is not
   * redialled: it may be a member under an alias.
   */
  scheduleRedial(address: Address): void {
    const seed = this.absent.find((one) => sameAddress(one, address))
    if (seed === undefined) return
    this.unanswered.add(seed)
    this.dialAtMs ??= this.context.nowMs + SEED_REDIAL_MS
  }

  redialIfDue(): void {
    if (this.dialAtMs === undefined || this.context.nowMs < this.dialAtMs) return
    this.dialAtMs = undefined
    for (const seed of this.absent) if (this.unanswered.has(seed)) this.context.dialTargets.redial(seed)
    this.unanswered.clear()
  }

  nextDeadline(): number | undefined {
    return this.dialAtMs
  }

  private isPresent(seed: Address): boolean {
    const { context } = this
    return (
      context.dials.isOwn(seed) ||
      context.currentMembers().some((m) => sameAddress(m.address, seed) && isReached(context, m))
    )
  }
}
