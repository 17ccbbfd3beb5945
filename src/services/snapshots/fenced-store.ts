/** Implements `SnapshotStore` on any backend: claims a unit, restores its state, and fences former owners. */
import type { ShellEvent } from '../../cluster/events/events.js'
import { isUid } from '../../core/model/address.js'
import { SkeinError } from '../../errors.js'
import { integer, text } from '../../options/checks.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { evictOldest } from './cache-limit.js'
import { ChangeBacklog } from './changes/backlog.js'
import type { Checkpoint, UnitClaim } from './changes/checkpoint.js'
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
import { compareClaims, conflictsOf, newestFirst } from './model/order.js'
import type { Snapshot, SnapshotClaim, SnapshotOwner, SnapshotStore } from './snapshot-store.js'
import { UnitQueue } from './unit-queue.js'

export type OnConflict = (conflict: Extract<ShellEvent, { readonly type: 'snapshotConflict' }>) => void

/** Called if the latest snapshot is unavailable. Returns true to continue from `found`. */
export type OnMissing = (unit: string, found: SnapshotMeta | undefined, missing: Missing) => boolean

const checkUnit = text(SNAPSHOT_LIMITS.unitBytesMax)
const checkFence = integer(0, Number.MAX_SAFE_INTEGER)
const checkLength = integer(0, SNAPSHOT_LIMITS.snapshotBytesMax)

/** A claim, and the last version that it has used. */
interface Versions extends SnapshotPosition {
  version: number
}

export class FencedStore implements SnapshotStore {
  readonly #backend: SnapshotBackend
  readonly #onConflict: OnConflict
  readonly #onMissing: OnMissing
  /** Serialises claims, because two concurrent ones of the same owner would be indistinguishable. */
  readonly #claims = new UnitQueue()
  /** The last claim of each unit through this store. */
  readonly #latest = new Map<string, Versions>()

  constructor(backend: SnapshotBackend, onConflict: OnConflict, onMissing: OnMissing = () => false) {
    this.#backend = backend
    this.#onConflict = onConflict
    this.#onMissing = onMissing
  }

  async claim(unit: string, owner: SnapshotOwner, fence = 0): Promise<SnapshotClaim> {
    checkUnit(unit, 'unit')
    if (!isUid(owner.uid)) throw new InvalidOptionError('owner.uid', owner.uid, 'the uid of a node')
    checkFence(fence, 'fence')
    return this.#claims.take(unit, () => this.#claim(unit, owner, fence))
  }

  async #claim(unit: string, owner: SnapshotOwner, fence: number): Promise<SnapshotClaim> {
    for (let attempt = 0; attempt < SNAPSHOT_LIMITS.claimAttemptsMax; attempt += 1) {
      const takeover = (fence > 0 && this.#backend.takeover?.()) || this.#backend
      const record = await takeover.look(unit, true)
      // Uids rise only within a cluster. After a clock was set back, a legitimate owner may have a lower one.
      const mayBeReplaced =
        this.#latest.get(unit)?.owner.uid === owner.uid && this.#backend.knowsMembers !== true
      if (fence === 0 || mayBeReplaced) refuseEarlier(unit, owner, record.claim)
      // Check before claiming, so that a running owner is not fenced in vain.
      if (!this.#mayRestore(unit, record)) throw olderOnly(unit, record)
      const isOwn = record.claim?.fence === fence && record.claim.owner.uid === owner.uid
      const { nodeId, uid } = owner
      const claim = {
        fence: isOwn ? fence : Math.max(fence, nextFence(record)),
        owner: { nodeId, uid },
        ...historyOf(record),
      }
      const standing = await takeover.claim(unit, claim, claim.fence !== fence)
      if (compareClaims(standing, claim) === 0) return this.#begin(unit, claim, takeover)
    }
    const why = 'other nodes keep claiming it first'
    throw new SkeinError('ERR_SKEIN_FENCED', `unit ${unit} was not claimed: ${why}`, { retryable: true })
  }

  async history(unit: string): Promise<readonly Snapshot[]> {
    const { snapshots } = await this.#backend.look(checkUnit(unit, 'unit'))
    const found: Snapshot[] = []
    for (const mark of snapshots) {
      const bytes = await this.#backend.read(unit, mark)
      if (bytes !== undefined) found.push(snapshotOf(unit, mark, bytes))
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
   * `lost` is the snapshot that an earlier attempt could not read.
   */
  async #begin(
    unit: string,
    claim: ClaimMeta,
    takeover: Takeover,
    lost?: SnapshotMeta,
  ): Promise<SnapshotClaim> {
    const record = await takeover.look(unit, true)
    if (!this.#mayRestore(unit, record)) throw olderOnly(unit, record)
    const { snapshots, overruled } = record
    const current = { ...claim, ...historyOf(record) }
    for (const [i, mark] of snapshots.entries()) {
      const bytes = await this.#backend.read(unit, mark, true)
      // The newest versions may share a damaged part. Another lookup repairs it, or lists older, intact ones.
      if (bytes === undefined && lost === undefined) return this.#begin(unit, claim, takeover, mark)
      if (bytes === undefined) continue
      const conflicts: SnapshotPosition[] = [...conflictsOf(snapshots.slice(i))]
      if (overruled && conflicts.every((other) => compareClaims(other, overruled) !== 0))
        conflicts.push(overruled)
      for (const other of conflicts)
        this.#onConflict({ type: 'snapshotConflict', unit, kept: ofEvent(mark), other: ofEvent(other) })
      const damaged = lost && newestFirst(lost, mark) !== 0 ? lost.version : undefined
      const [snapshot, versions] = [
        snapshotOf(unit, mark, bytes),
        this.#versionsOf(unit, claim, record, mark),
      ]
      const held = new FencedClaim(this.#backend, unit, current, versions, snapshot, damaged, mark)
      // Save the winner under the new, highest token. Its rank depended on membership, which is forgotten.
      if (conflicts.some((other) => compareClaims(other, mark) > 0)) await held.save(bytes)
      return held
    }
    const versions = this.#versionsOf(unit, claim, record)
    return new FencedClaim(this.#backend, unit, current, versions, undefined, lost?.version)
  }

  /**
   * Safety: an owner can claim again with the same token. Its saves must then outrank its own tombstone, and
   * its failed saves on disks that are away.
   */
  #versionsOf(unit: string, claim: ClaimMeta, record: UnitRecord, restored?: SnapshotMeta): Versions {
    const { fence, owner } = claim
    const isSame = (other: SnapshotPosition | undefined): other is SnapshotPosition =>
      other !== undefined && compareClaims(other, claim) === 0
    const latest = this.#latest.get(unit)
    const versions: Versions = isSame(latest) ? latest : { fence, owner, version: 0 }
    const used = [versions, record.claim?.discarded, ...record.snapshots].filter(isSame)
    versions.version = Math.max(restored?.version ?? 0, ...used.map(({ version }) => version))
    this.#latest.set(unit, versions)
    evictOldest(this.#latest)
    return versions
  }
}

export class FencedClaim implements UnitClaim {
  readonly snapshot: Snapshot | undefined
  readonly damaged: number | undefined
  readonly barsEarlierReleases: UnitClaim['barsEarlierReleases']
  readonly #backend: SnapshotBackend
  readonly #unit: string
  readonly #origins: readonly Origin[] | undefined
  readonly #versions: Versions
  readonly #backlog = new ChangeBacklog()
  #claim: ClaimMeta
  #isBusy = false

  constructor(
    backend: SnapshotBackend,
    unit: string,
    claim: ClaimMeta,
    versions: Versions,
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
    this.barsEarlierReleases = backend.barsEarlierReleases?.bind(backend, unit)
    this.#versions = versions
  }

  /** False for a claim that user code has wrapped or patched, for example to encrypt what `save` stores. */
  static isUnmodified(claim: SnapshotClaim): boolean {
    return #claim in claim && claim.save === FencedClaim.prototype.save
  }

  get fence(): number {
    return this.#claim.fence
  }

  save(bytes: Uint8Array): Promise<number> {
    return this.#alone(async () => {
      const mark = this.#nextMark(bytes.length)
      this.#refuseIf(await this.#backend.write(this.#unit, mark, bytes))
      return mark.version
    })
  }

  saveChange(take: () => Checkpoint): Promise<number> {
    return this.#alone(async () => {
      const [backend, unit, checkpoint] = [this.#backend, this.#unit, take()]
      // Safety: this checkpoint is refused below, so the next change would have no base.
      if (checkpoint.size > SNAPSHOT_LIMITS.snapshotBytesMax) this.#backlog.clear()
      const mark = this.#nextMark(checkpoint.size)
      const written =
        backend.update?.(unit, mark, this.#backlog.add(mark.version, checkpoint)) ??
        backend.write(unit, mark, await checkpoint.bytes())
      this.#refuseIf(await written)
      return mark.version
    })
  }

  #nextMark(size: number): SnapshotMeta {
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

  discard(): Promise<void> {
    return this.#alone(async () => {
      this.#backlog.clear()
      const { fence, owner } = this.#claim
      const history = this.#backend.branchAfter?.(undefined)?.history
      // A failed discard may also leave its tombstone behind, so later saves carry it in any case.
      this.#claim = { ...this.#claim, discarded: { fence, owner, version: this.#versions.version, history } }
      this.#refuseIf(await this.#backend.discard(this.#unit, this.#claim))
    })
  }

  async #alone<T>(task: () => Promise<T>): Promise<T> {
    if (this.#isBusy)
      throw new InvalidOptionError('save', this.#unit, 'one call at a time: await the previous save')
    this.#isBusy = true
    try {
      return await task()
    } finally {
      this.#isBusy = false
    }
  }

  #refuseIf(later: ClaimMeta | undefined): void {
    if (later !== undefined) throw fenced(this.#unit, later)
  }
}

function refuseEarlier(unit: string, owner: SnapshotOwner, standing: ClaimMeta | undefined): void {
  if (standing?.owner.nodeId === owner.nodeId && standing.owner.uid > owner.uid) throw fenced(unit, standing)
}

function olderOnly(unit: string, { missing, snapshots: [found] }: UnitRecord): SkeinError {
  const last = `snapshot ${missing?.version} or a later one, on ${missing?.at.join(' and ')}`
  const here = found === undefined ? 'no snapshot' : `only snapshot ${found.version}`
  return new SkeinError(
    'ERR_SKEIN_STORAGE',
    `the last state of unit ${unit} is ${last}; the reachable members have ${here}. The unit waits for those holders. If they or their copies are lost, allow the older state with acceptOlderSnapshots`,
    { retryable: true },
  )
}

function fenced(unit: string, { fence, owner }: ClaimMeta): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_FENCED',
    `unit ${unit} belongs to ${owner.nodeId} (${owner.uid}) with fencing token ${fence}. Nothing was written, and this instance must stop`,
  )
}

function nextFence({ claim, snapshots, missing }: UnitRecord): number {
  return 1 + Math.max(claim?.fence ?? 0, missing?.fence ?? 0, ...snapshots.map(({ fence }) => fence))
}

function historyOf({ claim, snapshots }: UnitRecord): Pick<ClaimMeta, 'from' | 'discarded'> {
  return { from: Math.max(0, ...snapshots.map(({ version }) => version)), discarded: claim?.discarded }
}

function snapshotOf(unit: string, mark: SnapshotMeta, bytes: Uint8Array): Snapshot {
  const { fence, version, owner, savedAtMs } = mark
  return { unit, fence, version, owner, savedAtMs, bytes }
}

function ofEvent({ fence, version }: SnapshotPosition): Pick<SnapshotMeta, 'fence' | 'version'> {
  return { fence, version }
}
