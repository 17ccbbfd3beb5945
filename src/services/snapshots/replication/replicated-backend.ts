/**
 * A backend that writes each snapshot to the local disk and to `copies` reachable members, chosen by the
 * unit's name. If the local disk is bad, one more member gets a copy. If both sides of a partition have
 * saved, their versions reveal the conflict afterwards.
 *
 * A lookup merges the members' records, and checks them against the holder index. If the latest snapshot is
 * on none of the disks that answered, the record says `missing`, and `FencedStore` decides whether the unit
 * waits. Rule numbers refer to docs/internals/rules.md.
 */

import type { Member } from '../../../core/model/model.js'
import { isSkeinError, SkeinError } from '../../../errors.js'
import type { ShellClock } from '../../../time/clock.js'
import { evictOldest } from '../cache-limit.js'
import { isClaim, readRecord } from '../format/metadata.js'
import type {
  Branch,
  ClaimMeta,
  LoggedDisk,
  Origin,
  SnapshotBackend,
  SnapshotMeta,
  SnapshotPosition,
  Takeover,
  UnitRecord,
  Update,
} from '../model/backend.js'
import { branchAfter, forksAfter, losingSnapshots, mergeInHistory } from '../model/branches.js'
import {
  type AffiliationOf,
  beganWithout,
  foreignOwnersIn,
  originsAfter,
  ownFirst,
} from '../model/foreign-snapshots.js'
import { compareClaims, isDiscarded, mergeRecords, newestFirst } from '../model/order.js'
import type { AvoidedDisks } from './avoided-disks.js'
import { type HolderIndex, type Holding, type Indexed, isLastFound } from './holder-index.js'
import type { Answer, ReplicaClient } from './replica-client.js'
import type { Verdict } from './replica-server.js'
import { writeReplicas } from './replica-writes.js'
import { type Disks, type Transfers, UpdateSender } from './update-sender.js'
import { namesOf, type Scope, type Witnesses, witnessReportOf } from './witnesses.js'

export interface ReplicatedParts {
  readonly local: LoggedDisk
  readonly peers: ReplicaClient
  readonly holders: HolderIndex
  readonly witnesses: Witnesses
  readonly avoided: AvoidedDisks
  readonly clock: ShellClock
  /** The number of replicas on other members. */
  readonly copies: number
  readonly affiliationOf: AffiliationOf
  self(): Member
  /** The history of this node's lease. */
  history?(): string | undefined
  /** Called when a snapshot is under-replicated because a member did not accept it. */
  refused?(): void
}

/** Counts the snapshots that were saved in a degraded way. */
export interface CopyCounts {
  /** Saved only on other members, because the local disk failed or was late. */
  readonly elsewhere: number
  /** Saved only on the local disk. */
  readonly uncopied: number
}

interface MergedRecord extends UnitRecord {
  /** The members whose `incomplete` version may build on the first snapshot. */
  readonly needingBase: readonly Member[]
}

export class ReplicatedBackend implements SnapshotBackend {
  readonly knowsMembers = true
  readonly #parts: ReplicatedParts
  /** The latest snapshot of each unit that this node has started to write. */
  readonly #begun = new Map<string, SnapshotPosition>()
  /** The members that answered the lookup. If one is silent during the read, it may still have the data. */
  readonly #foundAmong = new WeakMap<SnapshotMeta, readonly Member[]>()
  readonly #transfers: Transfers = new Map()
  #counts: CopyCounts = { elsewhere: 0, uncopied: 0 }

  constructor(parts: ReplicatedParts) {
    this.#parts = parts
  }

  get counts(): CopyCounts {
    return this.#counts
  }

  /** The latest snapshot that this node has written or is writing. */
  begun(unit: string): SnapshotPosition | undefined {
    return this.#begun.get(unit)
  }

  originsAfter(meta: SnapshotMeta): readonly Origin[] | undefined {
    return originsAfter(meta, this.#parts.affiliationOf)
  }

  branchAfter(meta: SnapshotMeta | undefined): Branch | undefined {
    const history = this.#parts.history?.()
    return history === undefined ? undefined : branchAfter(meta, history)
  }

  /** With the relay, one claim contacts only the members in its `Scope`, unless those prove insufficient. */
  takeover(): Takeover {
    const { peers, witnesses, copies } = this.#parts
    if (!witnesses.usesRelay) return this
    // The future holders get the claim too, so that they can stand in for a failed local disk.
    const nextHolders = (unit: string) => peers.placesFor(unit).slice(0, copies)
    let scope: Scope | undefined
    return {
      look: async (unit) => {
        scope ??= { including: nextHolders(unit).map(({ uid }) => uid) }
        const record = await this.#lookToClaim(unit, scope)
        if (!this.#needsFullRead(unit, record, scope)) return record
        scope.isFull = true
        return this.#lookToClaim(unit, scope)
      },
      claim: (unit, claim, isCounted) => this.claim(unit, claim, isCounted, isCounted ? undefined : scope),
    }
  }

  async look(unit: string, isToClaim = false): Promise<UnitRecord> {
    const { peers, witnesses } = this.#parts
    if (isToClaim) return this.#lookToClaim(unit)
    const relayed = witnesses.usesRelay ? await this.lookAsOwner(unit) : undefined
    return relayed ?? this.#mergeAnswers(unit, await peers.askAll({ type: 'look', unit }))
  }

  /**
   * P3: a disk that has later changes without their base first gets the newest intact version of that claim.
   */
  async #lookToClaim(unit: string, scope?: Scope): Promise<UnitRecord> {
    const { local, peers, witnesses, self } = this.#parts
    const record = await this.#mergeAnswers(unit, await witnesses.readQuorum(unit, scope))
    const [base] = record.snapshots
    const bytes = base && record.needingBase.length > 0 && (await this.read(unit, base))
    if (!base || !bytes) return record
    const copyTo = (member: Member) =>
      member.uid === self().uid
        ? orStorageError(local.add(unit, base, bytes))
        : peers.copyTo({ member, canRepair: true }, unit, base, bytes)
    await Promise.all(record.needingBase.map(copyTo))
    return this.#mergeAnswers(unit, await witnesses.readQuorum(unit, scope))
  }

  /** The record that a new owner would find, or undefined if too few members answer. */
  async lookAsOwner(unit: string): Promise<UnitRecord | undefined> {
    const read = async (scope?: Scope) => {
      const answers = await this.#parts.witnesses.tryReadQuorum(unit, scope)
      return answers && this.#mergeAnswers(unit, answers)
    }
    const scope: Scope = { including: [] }
    const record = await read(scope)
    return record !== undefined && this.#needsFullRead(unit, record, scope) ? read() : record
  }

  /**
   * Whether a member outside the scope may have a better snapshot. Safety: if another history has the highest
   * token, its index entry may have replaced the one that named this history's holders (A8).
   */
  #needsFullRead(unit: string, { missing, snapshots }: UnitRecord, { uids }: Scope): boolean {
    const [highest] = snapshots.toSorted(newestFirst)
    const isForeign = highest !== undefined && highest.branch?.history !== this.#parts.history?.()
    return (
      uids !== undefined &&
      (missing !== undefined || isForeign || this.#parts.holders.foreign(unit) !== undefined)
    )
  }

  async hasSnapshotAt(unit: string, member: Member, after?: SnapshotPosition): Promise<boolean> {
    const { local, peers, witnesses, self } = this.#parts
    if (member.uid === self().uid || (after !== undefined && !this.#mayHaveContinued(unit, member, after)))
      return false
    const theirs = await peers.lookWithRetry(member, unit, witnesses.quorumTimeoutMs)
    if (theirs === undefined || theirs.snapshots.length === 0) return false
    // This node's claim records any discard that the member has missed.
    const own = await local.look(unit).catch(() => undefined)
    const isTheirs = (meta: SnapshotMeta) => theirs.snapshots.some((one) => newestFirst(one, meta) === 0)
    const newest = own && mergeRecords([own, theirs]).snapshots.find(isTheirs)
    return newest !== undefined && (after === undefined || continuesFrom(newest, after))
  }

  /**
   * Whether the member can have a snapshot that continues from this one. Within one cluster, a claim always
   * finds the latest. But the previous cluster may have shrunk to holders that were absent at formation.
   */
  #mayHaveContinued(unit: string, { nodeId }: Member, { owner }: SnapshotPosition): boolean {
    const { holders, affiliationOf } = this.#parts
    const wasHolder = nodeId === owner.nodeId || holders.of(unit)?.at.includes(nodeId) === true
    return wasHolder && affiliationOf(owner.uid) === 'stranger'
  }

  /** `holding` names the holders that a new owner needs. The other `entries` add claims and tombstones. */
  #indexEntriesOf(unit: string, answers: readonly Answer[]) {
    const { holders } = this.#parts
    const reports = answers.map(witnessReportOf)
    const ownClusterEntries = [holders.own(unit), ...reports.map(({ ownHolders }) => ownHolders)]
    const [foreign, tombstone] = [holders.foreign(unit), holders.tombstoneOf(unit)]
    const replaced = holders.replaced(
      unit,
      reports.map(({ preferred }) => preferred),
    )
    // If this history has saved the unit, the new owner needs its holders, and not those of the loser (A8).
    const winning = replaced?.at.length ? replaced : undefined
    const holding = replaced ?? holders.awaited(unit, ownClusterEntries)
    const entries = [tombstone && { ...tombstone, at: [] }, foreign, replaced].flatMap((entry) => entry ?? [])
    return { ownClusterEntries, foreign, winning, holding, entries }
  }

  /**
   * Merges the answers with the local disk, ranks the snapshots, and sets `missing` if the indexed one is not
   * among them.
   */
  async #mergeAnswers(unit: string, answers: readonly Answer[]): Promise<MergedRecord> {
    const { local, witnesses, self, affiliationOf } = this.#parts
    const own = await orStorageError(local.look(unit))
    const records = answers.flatMap((one) => {
      const record = readRecord(one.answer)
      return record === undefined
        ? []
        : [{ member: one.member, names: namesOf(one), record, strangers: witnessReportOf(one).strangers }]
    })
    const names = namesOf({ member: self(), answer: await witnesses.witnessReport(unit) })
    if (!(own instanceof SkeinError))
      records.push({ member: self(), names, record: own, strangers: foreignOwnersIn(own, affiliationOf) })
    const history = this.#parts.history?.()
    const { ownClusterEntries, foreign, winning, holding, entries } = this.#indexEntriesOf(unit, answers)
    const all = [...records.map(({ record }) => record), ...entries.map(recordOfEntry)]
    const { claim, snapshots, overruled } = mergeInHistory(all, history, holding)
    const losers = losingSnapshots(snapshots, history)
    const ranked = losers
      ? [...snapshots.filter((meta) => !losers.includes(meta)), ...losers]
      : ownFirst(snapshots, records, affiliationOf)
    const [first] = ranked
    const isEntryOverruled = winning && foreign && first && compareClaims(foreign, first) > 0
    const damaged = records.filter(
      ({ record: { incomplete } }) => incomplete && first && newestFirst(incomplete, first) < 0,
    )
    const needingBase = damaged.flatMap(({ member, record }) => (mayBuildOn(record, first!) ? member : []))
    const merged = {
      claim,
      snapshots: ranked,
      needingBase,
      overruled: isEntryOverruled ? foreign : overruled,
    }
    const members = answers.map(({ member }) => member)
    for (const meta of ranked) this.#foundAmong.set(meta, members)
    // Safety: without an index entry, the latest snapshot may be on the unreadable local disk. A quorum of
    // other voters may skip that disk, as it would for any other owner.
    const hasQuorumWithoutSelf = () => witnesses.usesRelay || witnesses.areVoterQuorum(members) === true
    if (own instanceof SkeinError && holding === undefined && !hasQuorumWithoutSelf()) throw own
    // The entry belongs to a losing history, so the new owner does not wait for its holders (A8).
    if (holding !== undefined && losers?.some((meta) => compareClaims(meta, holding) === 0)) return merged
    // A demoted snapshot of another cluster is no evidence of a later owner.
    const isOwnHolding =
      holding !== undefined &&
      (ownClusterEntries.includes(holding) || affiliationOf(holding.owner.uid) === 'member')
    const withMergedMeta = (meta: SnapshotMeta) =>
      snapshots.find((one) => newestFirst(one, meta) === 0) ?? meta
    // Safety: an entry does not follow each save, so only a holder knows whether a fork has missed some.
    const countsAsFound = (meta: SnapshotMeta, name: string) =>
      winning
        ? meta.branch?.history === history ||
          (winning.at.includes(name) && first && forksAfter(first, winning, history))
        : !isOwnHolding ||
          (compareClaims(meta, first ?? meta) <= 0 &&
            !beganWithout(withMergedMeta(meta), holding, affiliationOf))
    // Safety: a holder that is away may have the version that is damaged on another.
    const haveAllAnswered = holding?.at.every((nodeId) => records.some(({ names }) => names.includes(nodeId)))
    const trusted = haveAllAnswered
      ? records
      : records.filter((one) => !damaged.includes(one) && !one.record.isSuspect)
    const found = trusted.flatMap(({ names, record }) =>
      names.map((name) => [name, record.snapshots.find((meta) => countsAsFound(meta, name))] as const),
    )
    const isHoldingDiscarded = holding !== undefined && isDiscarded(holding, merged.claim?.discarded)
    return isHoldingDiscarded || isLastFound(holding, found) ? merged : { ...merged, missing: holding }
  }

  async claim(unit: string, claim: ClaimMeta, isCounted = false, scope?: Scope): Promise<ClaimMeta> {
    const { local, peers, witnesses, self } = this.#parts
    const [localResult, answers] = await Promise.all([
      orStorageError(local.claim(unit, claim)),
      peers.askAll({ type: 'claim', unit, claim }, scope?.uids),
    ])
    if (!(localResult instanceof SkeinError) && compareClaims(localResult, claim) !== 0) return localResult
    const claims = answers.map(({ answer }) => answer).filter(isClaim)
    if (localResult instanceof SkeinError && claims.length === 0) throw localResult
    const stored = [
      ...answers.map(({ member }) => member),
      ...(localResult instanceof SkeinError ? [] : [self()]),
    ]
    // The next claim must find a counted token. Members without a disk cannot store it, and are exempt.
    if (isCounted && witnesses.areVoterQuorum([...stored, ...peers.diskless]) === false)
      throw new SkeinError(
        'ERR_SKEIN_STORAGE',
        `unit ${unit} was not claimed: too few members have stored the claim. Try again when a quorum has working disks`,
        { retryable: true },
      )
    return claims.reduce(later, claim)
  }

  write(unit: string, meta: SnapshotMeta, bytes: Uint8Array): Promise<ClaimMeta | undefined> {
    return this.update(unit, meta, { size: bytes.length, since: () => undefined, bytes: async () => bytes })
  }

  async update(unit: string, meta: SnapshotMeta, update: Update): Promise<ClaimMeta | undefined> {
    const { local, peers, avoided, clock, copies } = this.#parts
    this.#begun.delete(unit)
    this.#begun.set(unit, meta)
    evictOldest(this.#begun)
    const self = this.#parts.self()
    const members = [self, ...peers.placesFor(unit)]
    let ownError: unknown
    const ownFailed = (error: unknown): undefined => {
      if (!isStorageError(error)) throw error
      ownError = error
    }
    const disks: Disks = {
      append: (member, record) =>
        member === self ? local.append(record).catch(ownFailed) : peers.append(member, record),
      write: (member, [header, bytes]) =>
        member === self
          ? local.write(unit, meta, bytes, header).then((later) => ({ later }), ownFailed)
          : peers.write(member, 'keep', [header, bytes]),
    }
    const sender = new UpdateSender(unit, meta, update, disks, this.#transfers)
    const written = await writeReplicas({
      members,
      wanted: copies + 1,
      bytes: () => sender.bytes,
      clock,
      avoided,
      write: (member) => sender.sendTo(member),
    })
    if (written.length === 0) throw ownError
    const own = written.find(({ member }) => member === self)
    if (own?.later !== undefined) return own.later
    const fencedBy = written.map((one) => one.later).filter(isClaim)
    if (fencedBy.length > 0) {
      const last = fencedBy.reduce(later)
      await orStorageError(local.claim(unit, last))
      return last
    }
    const next = await this.#writeIndexEntry(
      unit,
      meta,
      written.map(({ member }) => member.nodeId),
    )
    if (next !== undefined) return next
    const others = written.length - (own === undefined ? 0 : 1)
    this.#countDegradedSave(own === undefined, others)
    if (others < Math.min(copies, members.length - 1)) this.#parts.refused?.()
    return undefined
  }

  async read(unit: string, meta: SnapshotMeta): Promise<Uint8Array | undefined> {
    const { local, peers, holders } = this.#parts
    const own = await orStorageError(local.read(unit, meta))
    if (own !== undefined && !(own instanceof SkeinError)) return own
    const { at = [] } = holders.of(unit) ?? {}
    const isHolder = ({ nodeId }: Member) => at.includes(nodeId)
    const silent: string[] = []
    const members = this.#foundAmong.get(meta) ?? peers.others
    for (const member of members.toSorted((a, b) => Number(isHolder(b)) - Number(isHolder(a)))) {
      const bytes = await peers.readAt(member, unit, meta)
      if (bytes === 'failed') silent.push(member.nodeId)
      else if (bytes !== undefined) return bytes
    }
    if (own instanceof SkeinError) throw own
    if (silent.length > 0)
      throw new SkeinError(
        'ERR_SKEIN_STORAGE',
        `${silent.join()} may hold the latest snapshot of ${unit}, but did not send it. The read will be retried`,
        { retryable: true },
      )
    return undefined
  }

  /** Safety: a disk that is away keeps its snapshots, so a quorum must have the tombstone in its index. */
  async discard(unit: string, claim: ClaimMeta): Promise<ClaimMeta | undefined> {
    const { local, peers } = this.#parts
    const localResult = await orStorageError(local.discard(unit, claim))
    if (localResult !== undefined && !(localResult instanceof SkeinError)) return localResult
    const answers = await peers.askAll({ type: 'discard', unit, claim })
    const fencedBy = answers.map(({ answer }) => (answer as Verdict | undefined)?.later).find(isClaim)
    this.#begun.delete(unit)
    if (fencedBy !== undefined) return fencedBy
    if (localResult !== undefined && answers.length === 0) throw localResult
    return claim.discarded && this.#writeIndexEntry(unit, claim.discarded, [])
  }

  /** Writes the index entry to a quorum. Resolves with the claim of a later owner, if the index has one. */
  async #writeIndexEntry(
    unit: string,
    position: Indexed,
    at: readonly string[],
  ): Promise<ClaimMeta | undefined> {
    const { holders, witnesses } = this.#parts
    await witnesses.writeQuorum(unit, position, at)
    const next = holders.after(unit, position)
    return next && { fence: next.fence, owner: next.owner, from: 0 }
  }

  close(): Promise<void> {
    return this.#parts.local.close()
  }

  #countDegradedSave(lacksLocalCopy: boolean, others: number): void {
    const { elsewhere, uncopied } = this.#counts
    if (lacksLocalCopy) this.#counts = { elsewhere: elsewhere + 1, uncopied }
    else if (others === 0) this.#counts = { elsewhere, uncopied: uncopied + 1 }
  }
}

/** A higher fencing token is not enough: an owner in another cluster may have started from older state. */
function continuesFrom(meta: SnapshotMeta, earlier: SnapshotPosition): boolean {
  const order = compareClaims(meta, earlier)
  return order === 0 ? meta.version > earlier.version : order > 0 && meta.from >= earlier.version
}

/** Whether a copy of `base` may make this disk's incomplete version readable. */
function mayBuildOn({ incomplete, snapshots: [newest] }: UnitRecord, base: SnapshotMeta): boolean {
  const lacksBase = newest === undefined || newestFirst(base, newest) < 0
  return lacksBase && incomplete !== undefined && compareClaims(incomplete, base) === 0
}

/** The claim that an index entry implies, so that the next claim gets a higher token. */
function recordOfEntry({ at, ...place }: Holding): UnitRecord {
  const discarded = at.length === 0 ? place : undefined
  return { claim: { fence: place.fence, owner: place.owner, from: 0, discarded }, snapshots: [] }
}

function later(a: ClaimMeta, b: ClaimMeta): ClaimMeta {
  return compareClaims(a, b) >= 0 ? a : b
}

function isStorageError(error: unknown): error is SkeinError {
  return isSkeinError(error) && error.code === 'ERR_SKEIN_STORAGE'
}

/** Returns a storage error instead of throwing it, so that other members can stand in for a failed disk. */
async function orStorageError<T>(task: Promise<T>): Promise<T | SkeinError> {
  try {
    return await task
  } catch (error) {
    if (isStorageError(error)) return error
    throw error
  }
}
