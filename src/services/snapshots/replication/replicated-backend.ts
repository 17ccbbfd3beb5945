/**
 * A backend that writes each snapshot to the local disk and to `copies` reachable members, chosen by the
 * unit's name. If the local disk is bad, one more member gets a copy. If both sides of a partition have saved,
 * their versions reveal the conflict afterwards. Rule numbers refer to docs/internals/rules.md.
 */

import type { Member } from '../../../core/model/model.js'
import { isSkeinError, SkeinError } from '../../../errors.js'
import type { ShellClock } from '../../../time/clock.js'
import { evictOldest } from '../cache-limit.js'
import { isClaim, readRecord } from '../format/metadata.js'
import type {
  Branch,
  ClaimMeta,
  LocalBackend,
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
  readonly local: LocalBackend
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

  originsAfter(mark: SnapshotMeta): readonly Origin[] | undefined {
    return originsAfter(mark, this.#parts.affiliationOf)
  }

  branchAfter(mark: SnapshotMeta | undefined): Branch | undefined {
    const history = this.#parts.history?.()
    return history === undefined ? undefined : branchAfter(mark, history)
  }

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
    return relayed ?? this.#recordOf(unit, await peers.askAll({ type: 'look', unit }))
  }

  /** P3: a disk that has later changes without their base first gets the newest intact version of that claim. */
  async #lookToClaim(unit: string, scope?: Scope): Promise<UnitRecord> {
    const { local, peers, witnesses, self } = this.#parts
    const record = await this.#recordOf(unit, await witnesses.readQuorum(unit, scope))
    const [base] = record.snapshots
    const bytes = base && record.needingBase.length > 0 && (await this.read(unit, base))
    if (!base || !bytes) return record
    const copyTo = (member: Member) =>
      member.uid === self().uid
        ? orStorageError(local.add(unit, base, bytes))
        : peers.copyTo({ member, canRepair: true }, unit, base, bytes)
    await Promise.all(record.needingBase.map(copyTo))
    return this.#recordOf(unit, await witnesses.readQuorum(unit, scope))
  }

  /** The record that a new owner would find, or undefined if too few members answer. */
  async lookAsOwner(unit: string): Promise<UnitRecord | undefined> {
    const read = async (scope?: Scope) => {
      const answers = await this.#parts.witnesses.tryReadQuorum(unit, scope)
      return answers && this.#recordOf(unit, answers)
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
    const isTheirs = (mark: SnapshotMeta) => theirs.snapshots.some((one) => newestFirst(one, mark) === 0)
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
  #indexOf(unit: string, answers: readonly Answer[]) {
    const { holders } = this.#parts
    const reports = answers.map(witnessReportOf)
    const owns = [holders.own(unit), ...reports.map(({ ownHolders }) => ownHolders)]
    const [foreign, tombstone] = [holders.foreign(unit), holders.tombstoneOf(unit)]
    const replaced = holders.replaced(
      unit,
      reports.map(({ preferred }) => preferred),
    )
    // If this history has saved the unit, the new owner needs its holders, and not those of the loser (A8).
    const winning = replaced?.at.length ? replaced : undefined
    const holding = replaced ?? holders.awaited(unit, owns)
    const entries = [tombstone && { ...tombstone, at: [] }, foreign, replaced].flatMap((entry) => entry ?? [])
    return { owns, foreign, winning, holding, entries }
  }

  async #recordOf(unit: string, answers: readonly Answer[]): Promise<MergedRecord> {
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
    const { owns, foreign, winning, holding, entries } = this.#indexOf(unit, answers)
    const all = [...records.map(({ record }) => record), ...entries.map(recordOfEntry)]
    const { claim, snapshots, overruled } = mergeInHistory(all, history, holding)
    const losers = losingSnapshots(snapshots, history)
    const ranked = losers
      ? [...snapshots.filter((mark) => !losers.includes(mark)), ...losers]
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
    for (const mark of ranked) this.#foundAmong.set(mark, members)
    // Safety: without an index entry, the latest snapshot may be on the unreadable local disk. A quorum of
    // other voters may skip that disk, as it would for any other owner.
    const isVouched = () => witnesses.usesRelay || witnesses.areVoterQuorum(members) === true
    if (own instanceof SkeinError && holding === undefined && !isVouched()) throw own
    if (holding !== undefined && losers?.some((mark) => compareClaims(mark, holding) === 0)) return merged
    // A demoted snapshot of another cluster is no evidence of a later owner.
    const isOwnHolding =
      holding !== undefined && (owns.includes(holding) || affiliationOf(holding.owner.uid) === 'member')
    const whole = (mark: SnapshotMeta) => snapshots.find((one) => newestFirst(one, mark) === 0) ?? mark
    // Safety: an entry does not follow each save, so only a holder knows whether a fork has missed some.
    const counts = (mark: SnapshotMeta, name: string) =>
      winning
        ? mark.branch?.history === history ||
          (winning.at.includes(name) && first && forksAfter(first, winning, history))
        : !isOwnHolding ||
          (compareClaims(mark, first ?? mark) <= 0 && !beganWithout(whole(mark), holding, affiliationOf))
    // Safety: a holder that is away may have the version that is damaged on another.
    const haveAllAnswered = holding?.at.every((nodeId) => records.some(({ names }) => names.includes(nodeId)))
    const trusted = haveAllAnswered ? records : records.filter((one) => !damaged.includes(one))
    const found = trusted.flatMap(({ names, record }) =>
      names.map((name) => [name, record.snapshots.find((mark) => counts(mark, name))] as const),
    )
    const isOver = holding !== undefined && isDiscarded(holding, merged.claim?.discarded)
    return isOver || isLastFound(holding, found) ? merged : { ...merged, missing: holding }
  }

  async claim(unit: string, claim: ClaimMeta, isCounted = false, scope?: Scope): Promise<ClaimMeta> {
    const { local, peers, witnesses, self } = this.#parts
    const [standing, answers] = await Promise.all([
      orStorageError(local.claim(unit, claim)),
      peers.askAll({ type: 'claim', unit, claim }, scope?.uids),
    ])
    if (!(standing instanceof SkeinError) && compareClaims(standing, claim) !== 0) return standing
    const claims = answers.map(({ answer }) => answer).filter(isClaim)
    if (standing instanceof SkeinError && claims.length === 0) throw standing
    const stored = [
      ...answers.map(({ member }) => member),
      ...(standing instanceof SkeinError ? [] : [self()]),
    ]
    if (isCounted && witnesses.areVoterQuorum([...stored, ...peers.diskless]) === false)
      throw new SkeinError(
        'ERR_SKEIN_STORAGE',
        `unit ${unit} was not claimed: too few members have stored the claim. Try again when a quorum has working disks`,
        { retryable: true },
      )
    return claims.reduce(later, claim)
  }

  write(unit: string, mark: SnapshotMeta, bytes: Uint8Array): Promise<ClaimMeta | undefined> {
    return this.update(unit, mark, { size: bytes.length, since: () => undefined, bytes: async () => bytes })
  }

  async update(unit: string, mark: SnapshotMeta, update: Update): Promise<ClaimMeta | undefined> {
    const { local, peers, avoided, clock, copies } = this.#parts
    this.#begun.delete(unit)
    this.#begun.set(unit, mark)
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
        member === self
          ? (local.append?.(record).catch(ownFailed) ?? Promise.resolve({ has: 0 }))
          : peers.append(member, record),
      write: (member, [header, bytes]) =>
        member === self
          ? local.write(unit, mark, bytes, header).then((later) => ({ later }), ownFailed)
          : peers.write(member, 'keep', [header, bytes]),
    }
    const sender = new UpdateSender(unit, mark, update, disks, this.#transfers)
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
    const forbidding = written.map((one) => one.later).filter(isClaim)
    if (forbidding.length > 0) {
      const last = forbidding.reduce(later)
      await orStorageError(local.claim(unit, last))
      return last
    }
    const next = await this.#index(
      unit,
      mark,
      written.map(({ member }) => member.nodeId),
    )
    if (next !== undefined) return next
    const others = written.length - (own === undefined ? 0 : 1)
    this.#count(own === undefined, others)
    if (others < Math.min(copies, members.length - 1)) this.#parts.refused?.()
    return undefined
  }

  async read(unit: string, mark: SnapshotMeta): Promise<Uint8Array | undefined> {
    const { local, peers, holders } = this.#parts
    const own = await orStorageError(local.read(unit, mark))
    if (own !== undefined && !(own instanceof SkeinError)) return own
    const { at = [] } = holders.of(unit) ?? {}
    const isHolder = ({ nodeId }: Member) => at.includes(nodeId)
    const silent: string[] = []
    const members = this.#foundAmong.get(mark) ?? peers.others
    for (const member of members.toSorted((a, b) => Number(isHolder(b)) - Number(isHolder(a)))) {
      const bytes = await peers.readAt(member, unit, mark)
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
    const standing = await orStorageError(local.discard(unit, claim))
    if (standing !== undefined && !(standing instanceof SkeinError)) return standing
    const answers = await peers.askAll({ type: 'discard', unit, claim })
    const forbidding = answers.map(({ answer }) => (answer as Verdict | undefined)?.later).find(isClaim)
    this.#begun.delete(unit)
    if (forbidding !== undefined) return forbidding
    if (standing !== undefined && answers.length === 0) throw standing
    return claim.discarded && this.#index(unit, claim.discarded, [])
  }

  /** Writes the index entry to a quorum. Resolves with the claim of a later owner, if the index has one. */
  async #index(unit: string, place: Indexed, at: readonly string[]): Promise<ClaimMeta | undefined> {
    const { holders, witnesses } = this.#parts
    await witnesses.writeQuorum(unit, place, at)
    const next = holders.after(unit, place)
    return next && { fence: next.fence, owner: next.owner, from: 0 }
  }

  close(): Promise<void> {
    return this.#parts.local.close()
  }

  #count(isRefused: boolean, others: number): void {
    const { elsewhere, uncopied } = this.#counts
    if (isRefused) this.#counts = { elsewhere: elsewhere + 1, uncopied }
    else if (others === 0) this.#counts = { elsewhere, uncopied: uncopied + 1 }
  }
}

/** A higher fencing token is not enough: an owner in another cluster may have started from older state. */
function continuesFrom(mark: SnapshotMeta, earlier: SnapshotPosition): boolean {
  const order = compareClaims(mark, earlier)
  return order === 0 ? mark.version > earlier.version : order > 0 && mark.from >= earlier.version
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
