/** The content of a unit's `unit.json` in a shared store. */
import * as json from '../../../wire/json.js'
import { CLAIM, isPosition, META_FIELDS } from '../format/metadata.js'
import type { SnapshotMeta, SnapshotPosition, UnitRecord } from '../model/backend.js'

export interface StoredVersion extends SnapshotMeta {
  /** If set, it consists of this full snapshot of the same claim, and one change for each version since. */
  readonly base?: number | undefined
}

export interface SharedRecord extends UnitRecord {
  readonly snapshots: readonly StoredVersion[]
  /** A snapshot that the owner is uploading. The next owner deletes it. */
  readonly compacting?: SnapshotPosition | undefined
}

interface StoredRecord extends Pick<SharedRecord, 'claim' | 'compacting'> {
  /** All versions, if each is a full snapshot. A stored record may have both lists; `versions` then applies. */
  readonly snapshots: readonly SnapshotMeta[] | undefined
  /** All versions, if any of them has changes. */
  readonly versions?: readonly StoredVersion[] | undefined
  /** Objects to delete, unless a version needs them. */
  readonly unused: readonly SnapshotPosition[]
}

const VERSION = json.where(
  json.openObject<StoredVersion>({ ...META_FIELDS, base: json.optional(json.count) }),
  ({ base, version }) => base === undefined || base < version,
)

export const STORED_RECORD = json.object<StoredRecord>({
  claim: json.optional(CLAIM),
  snapshots: json.optional(json.list(VERSION)),
  versions: json.optional(json.list(VERSION)),
  // These two only name objects to delete, so a malformed position is skipped.
  compacting: json.normalized(json.unchecked(), (value) => (isPosition(value) ? value : undefined)),
  unused: json.normalized(json.unchecked(), (value) =>
    Array.isArray(value) ? value.filter(isPosition) : [],
  ),
})

/** The full snapshot that a version needs. */
export function objectOf(mark: StoredVersion): SnapshotPosition {
  return mark.base === undefined ? mark : { fence: mark.fence, owner: mark.owner, version: mark.base }
}

export function encodeShared(
  { claim, snapshots, compacting }: SharedRecord,
  unused: readonly SnapshotPosition[],
): Buffer {
  const hasChanges = snapshots.some(({ base }) => base !== undefined)
  const stored = {
    claim,
    snapshots: hasChanges ? undefined : snapshots,
    versions: hasChanges ? snapshots : undefined,
    compacting,
    unused,
  }
  return json.encode(STORED_RECORD, stored)
}

/** Returns undefined if the record is malformed. */
export function decodeShared(
  bytes: Uint8Array,
): { record: SharedRecord; unused: readonly SnapshotPosition[] } | undefined {
  const stored = json.decode(STORED_RECORD, bytes)
  const snapshots = stored?.versions ?? stored?.snapshots
  if (stored === undefined || snapshots === undefined) return undefined
  const { claim, compacting, unused } = stored
  return { record: { claim, snapshots, ...(compacting && { compacting }) }, unused }
}
