/**
 * Implements `SnapshotStore` on any backend: claims a unit, restores its state, and fences former owners. A
 * claim reads the unit's record, stores a fencing token above all in it, and retries if another node was
 * faster. The resulting `FencedClaim` numbers the owner's saves.
 */

import { isUid } from '../../base/address.js'
import { brandClass, SkeinError } from '../../base/errors.js'
import { integer, text } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import type { ShellEvent } from '../../cluster/events/events.js'
import { evictOldest } from './cache-limit.js'
import { ChangeBacklog } from './changes/backlog.js'
import type { Checkpoint } from './changes/checkpoint.js'
import { SNAPSHOT_LIMITS } from './limits.js'
import type {
  ClaimMeta,
  Missing,
  Origin,
  SnapshotBackend,
  SnapshotMeta,
  SnapshotPosition,
  Takeover,
  UnitRecord,
} from './model/backend.js'
import { claimantOf } from './model/claimant.js'
import { compareClaims, conflictsOf, latestAfter, newestFirst } from './model/order.js'
import type { Snapshot, SnapshotClaim, SnapshotOwner, SnapshotStore } from './snapshot-store.js'
import { UnitQueue } from './unit-queue.js'

export type OnConflict = (conflict: Extract<ShellEvent, { readonly type: 'snapshotConflict' }>) => void

/** Called if the latest snapshot is unavailable. Returns true to continue from `found`. */
export type OnMissing = (unit: string, found: SnapshotMeta | undefined, missing: Missing) => boolean

export const checkUnit = text(SNAPSHOT_LIMITS.unitBytesMax)
const checkFence = integer(0, Number.MAX_SAFE_INTEGER)
const checkLength = integer(0, SNAPSHOT_LIMITS.snapshotBytesMax)

/** A claim, and the last version that it has used. */
interface VersionCounter extends SnapshotPosition {
  version: number
}

export class FencedStore implements SnapshotStore {
  static {
    brandClass(FencedStore, 'FencedStore')
  }

  readonly #backend: SnapshotBackend
  readonly #onConflict: OnConflict
  readonly #onMissing: OnMissing
  /** Serialises claims, because two concurrent ones of the same owner would be indistinguishable. */
  readonly #claimQueue = new UnitQueue()
  /** The last claim of each unit through this store. */
  readonly #latestClaims = new Map<string, VersionCounter>()

  constructor(backend: SnapshotBackend, onConflict: OnConflict, onMissing: OnMissing = () => false) {
    this.#backend = backend
    this.#onConflict = onConflict
    this.#onMissing = onMissing
  }

  async claim(unit: string, owner: SnapshotOwner, fence = 0): Promise<SnapshotClaim> {
    checkUnit(unit, 'unit')
    if (!isUid(owner.uid)) throw new InvalidOptionError('owner.uid', owner.uid, 'the uid of a node')
    checkFence(fence, 'fence')
    return this.#claimQueue.take(unit, () => this.#claim(unit, owner, fence))
  }

  async #claim(unit: string, owner: SnapshotOwner, fence: number): Promise<SnapshotClaim> {
    for (let attempt = 0; attempt < SNAPSHOT_LIMITS.claimAttemptsMax; attempt += 1) {
      // A `fence` of 0 means that the caller has no token from the coordinator, so the store counts one.
      const takeover = (fence > 0 && this.#backend.takeover?.()) || this.#backend
      const record = await takeover.look(unit, true)
      const cluster = this.#clusterField(unit, owner, record)
      const claimant = claimantOf(owner)
      if (claimant) await this.#backend.checkLoss?.(unit, record, claimant, true)
      // Uids rise only within a cluster. After a clock was set back, a legitimate owner may have a lower one.
      // So a claim with a `fence` is checked only if this incarnation has claimed the unit before.
      const mayBeReplaced =
        this.#latestClaims.get(unit)?.owner.uid === owner.uid && this.#backend.knowsMembers !== true
      if (fence === 0 || mayBeReplaced) refuseReplacedIncarnation(unit, owner, record.claim)
      // Check before claiming, so that a running owner is not fenced in vain.
      if (!this.#mayRestore(unit, record)) throw latestMissingError(unit, record)
      const isRepeatedClaim = record.claim?.fence === fence && record.claim.owner.uid === owner.uid
      const { nodeId, uid } = owner
      const claim = {
        fence: isRepeatedClaim ? fence : Math.max(fence, nextFence(record)),
        owner: { nodeId, uid },
        ...cluster,
        ...inheritedFields(record),
      }
      const claimInForce = await takeover.claim(unit, claim, claim.fence !== fence)
      if (compareClaims(claimInForce, claim) === 0) return this.#restore(unit, claim, takeover)
    }
    const why = 'other nodes keep claiming it first'
    throw new SkeinError('ERR_SKEIN_FENCED', `unit ${unit} was not claimed: ${why}`, { retryable: true })
  }

  /** Refuses another cluster's unit. An owner that is no node keeps the name in the stored claim. */
  #clusterField(unit: string, owner: SnapshotOwner, { claim }: UnitRecord): Pick<ClaimMeta, 'cluster'> {
    if (this.#backend.checkCluster === undefined) return {}
    const cluster = claimantOf(owner)?.cluster ?? claim?.cluster
    this.#backend.checkCluster(unit, claim, cluster)
    return cluster === undefined ? {} : { cluster }
  }

  async history(
    unit: string,
    reader?: SnapshotOwner,
    countMax = Number.POSITIVE_INFINITY,
  ): Promise<readonly Snapshot[]> {
    const record = await this.#backend.look(checkUnit(unit, 'unit'))
    const claimant = reader && claimantOf(reader)
    if (claimant) this.#backend.checkCluster?.(unit, record.claim, claimant.cluster)
    if (claimant) await this.#backend.checkLoss?.(unit, record, claimant, false)
    const found: Snapshot[] = []
    for (const meta of record.snapshots) {
      const bytes = await this.#backend.read(unit, meta)
      if (bytes !== undefined) found.push(snapshotOf(unit, meta, bytes))
      if (found.length >= countMax) break
    }
    return found
  }

  close(): Promise<void> {
    return this.#backend.close()
  }

  #mayRestore(unit: string, { missing, snapshots }: UnitRecord): boolean {
    return missing === undefined || this.#onMissing(unit, snapshots[0], missing)
  }

  /**
   * Restores the state. It reads the record again, because the previous owner could write until the claim.
   * `unreadable` is the snapshot that an earlier attempt could not read.
   */
  async #restore(
    unit: string,
    claim: ClaimMeta,
    takeover: Takeover,
    unreadable?: SnapshotMeta,
  ): Promise<SnapshotClaim> {
    const record = await takeover.look(unit, true)
    if (!this.#mayRestore(unit, record)) throw latestMissingError(unit, record)
    const { snapshots, overruled } = record
    const current = { ...claim, ...inheritedFields(record) }
    for (const [i, meta] of snapshots.entries()) {
      const bytes = await this.#backend.read(unit, meta, true)
      // The newest versions may share a damaged part. Another lookup repairs it, or lists older, intact ones.
      if (bytes === undefined && unreadable === undefined) return this.#restore(unit, claim, takeover, meta)
      if (bytes === undefined) continue
      const conflicts: SnapshotPosition[] = [...conflictsOf(snapshots.slice(i))]
      if (overruled && conflicts.every((other) => compareClaims(other, overruled) !== 0))
        conflicts.push(overruled)
      for (const other of conflicts)
        this.#onConflict({
          type: 'snapshotConflict',
          unit,
          kept: eventPosition(meta),
          other: eventPosition(other),
        })
      const damaged = damagedVersion(record, unreadable, meta)
      const [snapshot, versions] = [
        snapshotOf(unit, meta, bytes),
        this.#versionCounterFor(unit, claim, record, meta),
      ]
      const held = new FencedClaim(this.#backend, unit, current, versions, snapshot, damaged, meta)
      // Save the winner under the new, highest token. Its rank depended on membership, which is forgotten.
      if (conflicts.some((other) => compareClaims(other, meta) > 0)) await held.save(bytes)
      return held
    }
    const versions = this.#versionCounterFor(unit, claim, record)
    return new FencedClaim(
      this.#backend,
      unit,
      current,
      versions,
      undefined,
      damagedVersion(record, unreadable),
    )
  }

  /**
   * Safety: an owner can claim again with the same token. Its saves must then outrank its own tombstone, and
   * its failed saves on disks that are away.
   */
  #versionCounterFor(
    unit: string,
    claim: ClaimMeta,
    record: UnitRecord,
    restored?: SnapshotMeta,
  ): VersionCounter {
    const { fence, owner } = claim
    const isSame = (other: SnapshotPosition | undefined): other is SnapshotPosition =>
      other !== undefined && compareClaims(other, claim) === 0
    const latest = this.#latestClaims.get(unit)
    const versions: VersionCounter = isSame(latest) ? latest : { fence, owner, version: 0 }
    const used = [versions, record.claim?.discarded, ...record.snapshots].filter(isSame)
    versions.version = Math.max(restored?.version ?? 0, ...used.map(({ version }) => version))
    this.#latestClaims.set(unit, versions)
    evictOldest(this.#latestClaims)
    return versions
  }
}

export class FencedClaim implements SnapshotClaim {
  readonly snapshot: Snapshot | undefined
  readonly damaged: number | undefined
  readonly #backend: SnapshotBackend
  readonly #unit: string
  readonly #origins: readonly Origin[] | undefined
  readonly #versions: VersionCounter
  readonly #backlog = new ChangeBacklog()
  #claim: ClaimMeta
  #isBusy = false

  constructor(
    backend: SnapshotBackend,
    unit: string,
    claim: ClaimMeta,
    versions: VersionCounter,
    snapshot: Snapshot | undefined,
    damaged: number | undefined,
    /** The metadata of `snapshot`. */
    private readonly restored?: SnapshotMeta,
  ) {
    this.#backend = backend
    this.#unit = unit
    this.#origins = restored && backend.originsAfter?.(restored)
    this.#claim = claim
    this.snapshot = snapshot
    this.damaged = damaged
    this.#versions = versions
  }

  /** False for a claim that user code has wrapped or patched, for example to encrypt what `save` stores. */
  static isUnmodified(claim: SnapshotClaim): claim is FencedClaim {
    return #claim in claim && claim.save === FencedClaim.prototype.save
  }

  /** The same claim, for a holder that must not keep the restored state in memory. Use only one of the two. */
  withoutSnapshot(): FencedClaim {
    const { damaged, restored } = this
    return new FencedClaim(
      this.#backend,
      this.#unit,
      this.#claim,
      this.#versions,
      undefined,
      damaged,
      restored,
    )
  }

  get fence(): number {
    return this.#claim.fence
  }

  save(bytes: Uint8Array): Promise<number> {
    return this.#exclusively(() => this.#backend.write(this.#unit, this.#nextMeta(bytes.length), bytes))
  }

  /**
   * Like `save`. Safety: the store takes the checkpoint, so a call that fails before it reaches the store
   * leaves no gap between changes.
   */
  saveChange(takeCheckpoint: () => Checkpoint): Promise<number> {
    return this.#exclusively(() => {
      const backend = this.#backend
      const unit = this.#unit
      const checkpoint = takeCheckpoint()
      // Safety: this checkpoint is refused below, so the next change would have no base.
      if (checkpoint.size > SNAPSHOT_LIMITS.snapshotBytesMax) this.#backlog.clear()
      const meta = this.#nextMeta(checkpoint.size)
      return (
        backend.update?.(unit, meta, this.#backlog.add(meta.version, checkpoint)) ??
        checkpoint.bytes().then((bytes) => backend.write(unit, meta, bytes))
      )
    })
  }

  #nextMeta(size: number): SnapshotMeta {
    checkLength(size, 'bytes.length')
    // Never reuse a version, because a failed save may have left data behind.
    this.#versions.version += 1
    const { fence, owner, from, discarded } = this.#claim
    return {
      fence,
      owner,
      from,
      discarded,
      version: this.#versions.version,
      savedAtMs: Date.now(),
      origins: this.#origins,
      branch: this.#backend.branchAfter?.(this.restored),
    }
  }

  async discard(): Promise<void> {
    await this.#exclusively(() => {
      this.#backlog.clear()
      const { fence, owner } = this.#claim
      const history = this.#backend.branchAfter?.(undefined)?.history
      // A failed discard may also leave its tombstone behind, so later saves carry it in any case.
      this.#claim = { ...this.#claim, discarded: { fence, owner, version: this.#versions.version, history } }
      return this.#backend.discard(this.#unit, this.#claim)
    })
  }

  /** Resolves with the version that `write` has taken, unless a later claim has fenced it. */
  #exclusively(write: () => Promise<ClaimMeta | undefined>): Promise<number> {
    if (this.#isBusy)
      return Promise.reject(
        new InvalidOptionError('save', this.#unit, 'one call at a time: await the previous save'),
      )
    this.#isBusy = true
    const fail = (error: unknown) => {
      this.#isBusy = false
      return Promise.reject(error)
    }
    try {
      const written = write()
      const { version } = this.#versions
      return written.then((later) => {
        this.#isBusy = false
        if (later !== undefined) throw fencedError(this.#unit, later)
        return version
      }, fail)
    } catch (error) {
      return fail(error)
    }
  }
}

function refuseReplacedIncarnation(
  unit: string,
  owner: SnapshotOwner,
  claimInForce: ClaimMeta | undefined,
): void {
  if (claimInForce?.owner.nodeId === owner.nodeId && claimInForce.owner.uid > owner.uid)
    throw fencedError(unit, claimInForce)
}

/** The version that damage keeps a claim from restoring, if there is one. */
function damagedVersion(
  { incomplete, missing }: UnitRecord,
  unreadable: SnapshotMeta | undefined,
  restored?: SnapshotMeta,
): number | undefined {
  if (unreadable && (restored === undefined || newestFirst(unreadable, restored) !== 0))
    return unreadable.version
  if (missing?.isDamaged) return Math.max(missing.version, (restored?.version ?? 0) + 1)
  return latestAfter(restored, [incomplete])?.version
}

/** `found` is the newest intact snapshot. */
export function damagedError(
  unit: string,
  where: string,
  found: { version: number } | undefined,
): SkeinError {
  const older = found === undefined ? 'without state' : `from snapshot ${found.version}`
  return new SkeinError(
    'ERR_SKEIN_STORAGE',
    `unit ${unit} waits, because its data ${where} is damaged, and its last save may be lost. Restore a backup, or set acceptOlderSnapshots to start it ${older}`,
    { retryable: true },
  )
}

function latestMissingError(unit: string, { missing, snapshots: [found] }: UnitRecord): SkeinError {
  if (missing?.isDamaged) return damagedError(unit, `on ${missing.at.join(' and ')}`, found)
  const last = `snapshot ${missing?.version} or a later one, on ${missing?.at.join(' and ')}`
  const here = found === undefined ? 'no snapshot' : `only snapshot ${found.version}`
  return new SkeinError(
    'ERR_SKEIN_STORAGE',
    `the last state of unit ${unit} is ${last}; the reachable members have ${here}. The unit waits for those holders. If they or their copies are lost, allow the older state with acceptOlderSnapshots`,
    { retryable: true },
  )
}

function fencedError(unit: string, { fence, owner }: ClaimMeta): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_FENCED',
    `unit ${unit} belongs to ${owner.nodeId} (${owner.uid}) with fencing token ${fence}. Nothing was written, and this instance must stop`,
  )
}

function nextFence({ claim, snapshots, missing }: UnitRecord): number {
  return 1 + Math.max(claim?.fence ?? 0, missing?.fence ?? 0, ...snapshots.map(({ fence }) => fence))
}

function inheritedFields({ claim, snapshots }: UnitRecord): Pick<ClaimMeta, 'from' | 'discarded'> {
  return { from: Math.max(0, ...snapshots.map(({ version }) => version)), discarded: claim?.discarded }
}

function snapshotOf(unit: string, meta: SnapshotMeta, bytes: Uint8Array): Snapshot {
  const { fence, version, owner, savedAtMs } = meta
  return { unit, fence, version, owner, savedAtMs, bytes }
}

function eventPosition({ fence, version }: SnapshotPosition): Pick<SnapshotMeta, 'fence' | 'version'> {
  return { fence, version }
}
