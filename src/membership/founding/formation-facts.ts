/**
 * What the authority service, which grants leases, needs to know about seeds and absent nodes before it
 * starts a *history*: a new sequence of lease records. A second history beside a running one could give work
 * two owners. So one starts only on a first start (A7a), when the missing voters are provably gone (A7b), or
 * by an override (A7c).
 *
 * `FormationTracker` gathers the facts inside the machine, and `formationFacts` exposes them to the service.
 * Rule numbers such as A7 refer to `docs/internals/rules.md`.
 */

import {
  type Address,
  addressKey,
  NO_UID,
  sameAddress,
  type Uid,
  type UniqueAddress,
} from '../../base/address.js'
import { type Context, earliest } from '../context/context.js'
import type { Input } from '../model/machine-io.js'
import type { LastMember } from '../model/settings.js'
import { type Contact, type Contacts, configuredSeeds, DIAL_INTERVAL_MS, distinct } from './contacts.js'
import { FirstHistoryWait } from './first-history.js'
import type { FoundingReason } from './founding.js'

export interface FirstStart {
  /**
   * A7a: most seeds are or have been members of this cluster, or one is and all others have refused
   * connections for `seedNodeTimeoutMs`. With discovery: it has had `requiredContactPoints` members.
   */
  readonly isAllowed: boolean
  /** A7a: a running cluster may still be about to dial a seed. No first history starts within this time. */
  readonly listensForMs?: number
  /** A member of another cluster of this deployment. If there is one, this is no first start. */
  readonly otherCluster?: UniqueAddress | undefined
  /** Seeds that have never been members, and contacts that may still have a quorum. Pass them to `probe` while waiting. */
  readonly missingSeeds: readonly Address[]
  /** A former member that had a record on its disk. If there is one, this is no first start. */
  readonly formerVoter?: UniqueAddress | undefined
  /** This node founded the cluster through `found()`. */
  readonly isForced: boolean
}

export interface Absence {
  /** For how long every dial has been refused. Undefined if the address is silent or answers. */
  readonly refusedForMs: number | undefined
  /** Discovery is in use, works, and does not list the address. */
  readonly isUndiscovered: boolean
}

/** U2: a member with a disk that this cluster has removed, and that may still run behind a partition. */
export interface DownedDisk extends UniqueAddress {
  /** An operator has told this node to continue without it. */
  readonly isGivenUp?: boolean
}

export interface FormationFacts {
  firstStart(): FirstStart
  downedDisks(): readonly DownedDisk[]
  /** F6: how much longer this node, if it has formed its cluster, listens for a running one. */
  listensForMs(): number
  /** True if the address is one of this node's configured seeds. */
  isSeed(address: Address): boolean
  /** U1: the members of the cluster to which this incarnation's predecessor belonged. */
  rememberedMembers(): readonly LastMember[]
  /** U1: identifies this node's cluster, also after all its members were replaced. */
  founder(): Uid | undefined
  /** Dials these non-member addresses every second. Replaces the previous list; `[]` stops. */
  probe(addresses: readonly Address[]): void
  /** F5: the cluster search dials these voters. Pass the same array until the list changes. */
  setAbsentVoters(voters: readonly UniqueAddress[], moved: readonly UniqueAddress[]): void
  /** A4: while this is set, the node briefly delays an operator's `down` that would cost the quorum. */
  setVoting(isVoting: boolean): void
  /** A7a: tells all present and future members that this node has a record on its disk. */
  announceRecord(): void
  /** A7b. Only kept up to date for addresses that were passed to `probe`. */
  absenceOf(address: Address): Absence
  /** V1: if any voter has a disk, the downing strategy counts only those with one. */
  countsOnlyDisks(): boolean
  /** Those of these voting members that the downing strategy counts. */
  countedAmong<T extends { readonly uid: Uid }>(members: readonly T[]): readonly T[]
  /** F5: this incarnation is the first since all seeds have changed. */
  readonly hasNewSeeds: boolean
}

/** Binds the facts to a node. `tracker` and `submit` refer to its current incarnation. */
export function formationFacts(node: {
  tracker(): FormationTracker
  submit(input: Input): void
  nowMs(): number
}): FormationFacts {
  return {
    firstStart: () => node.tracker().firstStart(node.nowMs()),
    downedDisks: () => node.tracker().downedDisks(),
    listensForMs: () => node.tracker().wait.founderWaitMs(node.nowMs()),
    isSeed: (address) => node.tracker().isSeed(address),
    rememberedMembers: () => node.tracker().rememberedMembers(),
    founder: () => node.tracker().founder,
    absenceOf: (address) => node.tracker().absenceOf(address, node.nowMs()),
    countsOnlyDisks: () => node.tracker().voters.counting === 'disks',
    countedAmong: (members) => node.tracker().voters.countedAmong(members),
    setVoting: (isVoting) => node.submit({ type: 'voting', isVoting }),
    setAbsentVoters: (voters, moved) => {
      if (voters !== node.tracker().absentVoters) node.submit({ type: 'absentVoters', voters, moved })
    },
    announceRecord: () => {
      if (!node.tracker().hasRecord) node.submit({ type: 'recordStored' })
    },
    probe: (addresses) => {
      if (addresses.map(addressKey).join() !== node.tracker().probed.map(addressKey).join())
        node.submit({ type: 'probeAddresses', addresses })
    },
    get hasNewSeeds() {
      return node.tracker().hasNewSeeds
    },
  }
}

/** The component of the machine that computes the facts. */
export class FormationTracker {
  probed: readonly Address[] = []
  /** The probed addresses that the latest discovery lookup did not list. */
  undiscovered: readonly Address[] = []
  absentVoters: readonly UniqueAddress[] = []
  /** F5: where the voters were whose disks are now at other addresses in this cluster. */
  movedVoters: readonly UniqueAddress[] = []
  hasRecord = false
  private recordHolder: UniqueAddress | undefined
  /** By nodeId. This outlasts the tombstones. */
  private readonly downed = new Map<string, DownedDisk>()
  private dialAtMs = 0
  private missingSeeds: readonly Address[]
  private isForced = false
  private membersVersion = -1
  /** The contacts of a founder, as long as it lacks most of them. */
  private awaited: Contacts | undefined
  private readonly seedCount: number
  readonly wait: FirstHistoryWait

  constructor(
    private readonly context: Context,
    otherCluster: () => UniqueAddress | undefined = () => undefined,
  ) {
    this.missingSeeds = configuredSeeds(context.settings)
    this.seedCount = this.missingSeeds.length
    this.wait = new FirstHistoryWait(context, otherCluster)
  }

  get voters(): Context['voters'] {
    return this.context.voters
  }

  get founder(): Uid | undefined {
    return this.context.state.lineage?.founder
  }

  get hasNewSeeds(): boolean {
    return this.context.settings.hasNewSeeds === true
  }

  founded(reason: FoundingReason): void {
    this.wait.founded()
    this.isForced = reason === 'operator'
  }

  isSeed(address: Address): boolean {
    const { settings, dials } = this.context
    return configuredSeeds(settings).some((seed) => sameAddress(dials.resolve(seed), address))
  }

  rememberedMembers(): readonly LastMember[] {
    return this.context.settings.lastMembers.filter(({ isFormer }) => isFormer !== true)
  }

  /**
   * A7a: the silent contacts may have continued as a cluster, and may start a history at any time. A founder with a
   * disk knows which of them count, and follows U1 instead.
   */
  awaitMost(contacts: Contacts): void {
    if (this.context.settings.hasDisk !== true) this.awaited = contacts
  }

  firstStart(nowMs: number): FirstStart {
    this.noteMembers()
    const { missingSeeds, isForced } = this
    const holder = this.recordHolder
    const formerVoter =
      holder && this.context.state.currentMember(holder.uid) === undefined ? holder : undefined
    const { isMember, state } = this.context
    const otherCluster = this.wait.otherCluster()
    const contacts = this.missingContacts(nowMs)
    const isOnlyCluster = otherCluster === undefined && state.yieldsTo.length === 0 && contacts.length === 0
    return {
      isAllowed: isMember && isOnlyCluster && formerVoter === undefined && this.hasEnoughSeeds(nowMs),
      listensForMs: this.hasSeed ? this.wait.remainingMs(nowMs) : 0,
      otherCluster,
      missingSeeds: contacts.length === 0 ? missingSeeds : distinct([...missingSeeds, ...contacts]),
      formerVoter,
      isForced,
    }
  }

  downedDisks(): readonly DownedDisk[] {
    if (this.context.state.membersVersion !== this.membersVersion) this.noteMembers()
    return [...this.downed.values()]
  }

  giveUpDownedDisks(): void {
    for (const disk of this.downedDisks()) this.downed.set(disk.nodeId, { ...disk, isGivenUp: true })
  }

  absenceOf(address: Address, nowMs: number): Absence {
    return {
      refusedForMs: this.context.dials.refusedForMs(address, nowMs),
      isUndiscovered: this.undiscovered.some((other) => sameAddress(other, address)),
    }
  }

  probe(addresses: readonly Address[]): void {
    this.probed = addresses
    this.undiscovered = []
    this.context.dialTargets.setTargets('probe', addresses)
  }

  announceRecord(): void {
    this.hasRecord = true
  }

  evaluate(): void {
    const { state, nowMs, dialTargets } = this.context
    if (this.hasRecord && !state.ownPresence.hasRecord)
      state.putPresence({ ...state.ownPresence, hasRecord: true })
    if (state.membersVersion !== this.membersVersion) this.noteMembers()
    if (this.hasSeed) this.wait.evaluate()
    if (this.probed.length === 0 || nowMs < this.dialAtMs) return
    this.dialAtMs = nowMs + DIAL_INTERVAL_MS
    for (const address of this.probed) dialTargets.redial(address)
  }

  nextDeadline(): number | undefined {
    const dialAtMs = this.probed.length > 0 && this.context.isMember ? this.dialAtMs : undefined
    return earliest(dialAtMs, this.wait.nextDeadline())
  }

  discountPause(gapMs: number): void {
    this.wait.discountPause(gapMs)
  }

  /** A seed is or has been a member. With discovery, any member counts. */
  private get hasSeed(): boolean {
    return this.context.isMember && (this.seedCount === 0 || this.missingSeeds.length < this.seedCount)
  }

  /** Strikes off the seeds that have become members. This outlasts their tombstones. */
  private noteMembers(): void {
    const { state, dials } = this.context
    this.membersVersion = state.membersVersion
    if (this.recordHolder === undefined && !this.hasRecord && state.newest.hasRecord) {
      const flagged = state.presences.values().find(({ hasRecord }) => hasRecord)
      this.recordHolder = flagged && state.members.get(flagged.uid)
    }
    this.noteDownedDisks()
    if (this.missingSeeds.length === 0) return
    const members = state.members.values()
    const isMember = (at: Address) => members.some(({ address }) => sameAddress(address, at))
    this.missingSeeds = this.missingSeeds.filter((seed) => !isMember(dials.resolve(seed)))
  }

  /**
   * U2. Without a quorum rule, two sides can remove each other. A tombstone does not say whether its member has
   * stopped, but the generation of the lineage rises with the first removal of one that may not have.
   */
  private noteDownedDisks(): void {
    const { state, settings } = this.context
    if (this.hasRecord || settings.downing.isEnough !== undefined || !state.lineage?.generation) return
    const isNewer = ({ nodeId, uid }: UniqueAddress) => uid > (this.downed.get(nodeId)?.uid ?? NO_UID)
    for (const member of state.tombstones()) {
      const { nodeId, uid, address, cause, hasDisk } = member
      if (cause === 'downed' && hasDisk && isNewer(member)) this.downed.set(nodeId, { nodeId, uid, address })
    }
    for (const member of state.members.values())
      if (member.upNumber > 0 && isNewer(member)) this.downed.delete(member.nodeId)
  }

  /** Empty once most awaited contacts are members, or all others keep refusing connections. */
  private missingContacts(nowMs: number): readonly Address[] {
    if (this.awaited === undefined) return []
    const { others, includesSelf } = this.awaited
    const { dials, settings } = this.context
    const members = this.context.currentMembers()
    const missing = others.filter(
      (one) =>
        !members.some(({ nodeId, address }) => nodeId === one.nodeId || sameAddress(address, one.address)),
    )
    const isGone = ({ address }: Contact) =>
      (dials.refusedForMs(address, nowMs) ?? -1) >= settings.seedNodeTimeoutMs
    if (2 * missing.length < others.length + Number(includesSelf) || missing.every(isGone))
      this.awaited = undefined
    return this.awaited === undefined ? [] : missing.map(({ address }) => address)
  }

  private hasEnoughSeeds(nowMs: number): boolean {
    const { context, missingSeeds } = this
    const { requiredContactPoints, seedNodeTimeoutMs } = context.settings
    if (requiredContactPoints !== undefined)
      return (
        Math.max(context.currentMembers().length, context.state.lineage?.peak ?? 0) >= requiredContactPoints
      )
    if (missingSeeds.length === 0) return true
    // Two names of one node count once.
    const seeds = new Set(
      configuredSeeds(context.settings).map((seed) => addressKey(context.dials.resolve(seed))),
    )
    const present = seeds.size - missingSeeds.length
    const isGone = (seed: Address) => (context.dials.refusedForMs(seed, nowMs) ?? -1) >= seedNodeTimeoutMs
    return present > missingSeeds.length || (present > 0 && missingSeeds.every(isGone))
  }
}
