/** The JSON keys and validators of claim and snapshot metadata, for the wire, files and shared stores. */

import { isUid } from '../../../core/model/address.js'
import { jsonKeys } from '../../../wire/json-keys.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type {
  Branch,
  ClaimMeta,
  Fork,
  Missing,
  Origin,
  SnapshotMeta,
  SnapshotPosition,
  UnitRecord,
} from '../model/backend.js'
import type { SnapshotOwner } from '../snapshot-store.js'

const OWNER_KEYS = jsonKeys<SnapshotOwner>({ nodeId: 'nodeId', uid: 'uid' })
const ORIGIN_KEYS = jsonKeys<Origin>({ fence: 'fence', uid: 'uid', version: 'version' })
const FORK_KEYS = jsonKeys<Fork>({ history: 'history', fence: 'fence', version: 'version' })
const BRANCH_KEYS = jsonKeys<Branch>({ history: 'history', forks: ['forks', FORK_KEYS] })
/** Full metadata can be passed as a position. */
export const POSITION_KEYS = jsonKeys<SnapshotPosition | Missing | Pick<SnapshotMeta, 'from' | 'savedAtMs'>>({
  fence: 'fence',
  owner: ['owner', OWNER_KEYS],
  version: 'version',
  at: 'at',
  from: 'from',
  savedAtMs: 'savedAtMs',
})
/** The JSON keys of claim and snapshot metadata, for tables of types that extend them. */
export const META_FIELDS = {
  fence: 'fence',
  owner: ['owner', OWNER_KEYS],
  from: 'from',
  discarded: ['discarded', POSITION_KEYS],
  version: 'version',
  savedAtMs: 'savedAtMs',
  origins: ['origins', ORIGIN_KEYS],
  branch: ['branch', BRANCH_KEYS],
} as const
export const META_KEYS = jsonKeys<ClaimMeta | SnapshotMeta>(META_FIELDS)
/** The JSON keys of a `UnitRecord`. */
export const RECORD_FIELDS = {
  claim: ['claim', META_KEYS],
  snapshots: ['snapshots', META_KEYS],
  missing: ['missing', POSITION_KEYS],
} as const

const isCount = (value: unknown, min: number) => Number.isSafeInteger(value) && (value as number) >= min

export function isClaim(value: unknown): value is ClaimMeta {
  const { from, discarded } = (value ?? {}) as Partial<ClaimMeta>
  return isOwned(value) && isCount(from, 0) && (discarded === undefined || isPosition(discarded))
}

export function isPosition(value: unknown): value is SnapshotPosition {
  return isOwned(value) && isCount((value as SnapshotPosition).version, 0)
}

function isOwned(value: unknown): boolean {
  const { fence, owner } = (value ?? {}) as Partial<ClaimMeta>
  return isCount(fence, 1) && typeof owner?.nodeId === 'string' && isUid(owner.uid)
}

/** Allows version 0, which claim files use. */
export function isSnapshotMeta(value: unknown): value is SnapshotMeta {
  const { version, savedAtMs, origins = [], branch } = (value ?? {}) as Partial<SnapshotMeta>
  return (
    isClaim(value) && isCount(version, 0) && isCount(savedAtMs, 0) && areOrigins(origins) && isBranch(branch)
  )
}

function isBranch(branch: Partial<Branch> | null | undefined): boolean {
  if (branch === undefined) return true
  const isFork = (fork: Partial<Fork> | null) =>
    typeof fork?.history === 'string' && isCount(fork.fence, 1) && isCount(fork.version, 0)
  return typeof branch?.history === 'string' && Array.isArray(branch.forks) && branch.forks.every(isFork)
}

function areOrigins(value: unknown): boolean {
  const isOrigin = (one: Partial<Origin> | null) =>
    isCount(one?.fence, 1) && isUid(one?.uid) && isCount(one?.version, 0)
  return Array.isArray(value) && value.length <= SNAPSHOT_LIMITS.originsMax && value.every(isOrigin)
}

/** Copies only the metadata fields. */
export function bareMeta(mark: SnapshotMeta): SnapshotMeta {
  const { fence, owner, from, discarded, version, savedAtMs, origins, branch } = mark
  return {
    fence,
    owner: { nodeId: owner.nodeId, uid: owner.uid },
    from,
    discarded,
    version,
    savedAtMs,
    origins,
    branch,
  }
}

/** Returns undefined for a malformed record. */
export function readRecord(value: unknown): UnitRecord | undefined {
  const { claim, snapshots } = (value ?? {}) as Partial<UnitRecord>
  const isWhole =
    Array.isArray(snapshots) && snapshots.every(isSnapshotMeta) && (claim === undefined || isClaim(claim))
  return isWhole ? { claim, snapshots } : undefined
}

/** Returns undefined for invalid JSON. */
export function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString())
  } catch {
    return undefined
  }
}
