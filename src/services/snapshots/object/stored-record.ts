/** The content of a unit's `unit.json` in a shared store. */
import { jsonKeys } from '../../../wire/json-keys.js'
import {
  isPosition,
  META_FIELDS,
  META_KEYS,
  parseJson,
  RECORD_FIELDS,
  readRecord,
} from '../format/metadata.js'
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

interface StoredRecord extends Omit<SharedRecord, 'snapshots'> {
  /** The full snapshots. Safety: it is absent if the latest version is not one, so earlier releases refuse (P5). */
  readonly snapshots: readonly SnapshotMeta[] | undefined
  /** All versions, if any of them has changes. Earlier releases drop it. */
  readonly versions?: readonly StoredVersion[] | undefined
  /** Objects to delete, unless a version needs them. */
  readonly unused: readonly SnapshotPosition[]
}

export const STORED_RECORD_KEYS = jsonKeys<StoredRecord>({
  ...RECORD_FIELDS,
  versions: ['versions', jsonKeys<StoredVersion>({ ...META_FIELDS, base: 'base' })],
  compacting: ['compacting', META_KEYS],
  unused: ['unused', META_KEYS],
})

/** The full snapshot that a version needs. */
export function objectOf(mark: StoredVersion): SnapshotPosition {
  return mark.base === undefined ? mark : { fence: mark.fence, owner: mark.owner, version: mark.base }
}

export function encodeShared(
  { claim, snapshots, compacting }: SharedRecord,
  unused: readonly SnapshotPosition[],
): Buffer {
  const changed = snapshots.filter(({ base }) => base !== undefined)
  const isReadable = snapshots[0]?.base === undefined
  const stored = {
    claim,
    snapshots: isReadable ? snapshots.filter(({ base }) => base === undefined) : undefined,
    versions: changed.length > 0 ? snapshots : undefined,
    compacting,
    // An earlier release then deletes the objects of the versions that it drops.
    unused: isReadable ? [...unused, ...changed.map(objectOf)] : unused,
  }
  return Buffer.from(JSON.stringify(STORED_RECORD_KEYS.write(stored)))
}

/** Returns undefined if the record is malformed. */
export function decodeShared(
  bytes: Uint8Array,
): { record: SharedRecord; unused: readonly SnapshotPosition[] } | undefined {
  const { claim, snapshots, versions, compacting, unused } = (STORED_RECORD_KEYS.read(parseJson(bytes)) ??
    {}) as Partial<StoredRecord>
  const record = readRecord({ claim, snapshots: versions ?? snapshots })
  const hasValidBase = ({ base, version }: StoredVersion) =>
    base === undefined || (Number.isSafeInteger(base) && base < version)
  if (record === undefined || !record.snapshots.every(hasValidBase)) return undefined
  return {
    record: isPosition(compacting) ? { ...record, compacting } : record,
    unused: Array.isArray(unused) ? unused.filter(isPosition) : [],
  }
}
