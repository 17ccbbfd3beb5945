/**
 * The JSON formats of claim and snapshot metadata, for the wire, files and shared stores. These types are their
 * own JSON form, so the names of their fields never change.
 */

import * as json from '../../../wire/json.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type {
  Branch,
  ClaimMeta,
  Fork,
  HistoryPosition,
  Origin,
  SnapshotMeta,
  UnitRecord,
} from '../model/backend.js'
import type { SnapshotOwner } from '../snapshot-store.js'

const fence = json.countIn(1)
const version = json.count
const owner = json.openObject<SnapshotOwner>({ nodeId: json.text, uid: json.uid })
const ORIGIN = json.openObject<Origin>({ fence, uid: json.uid, version })
const FORK = json.openObject<Fork>({ history: json.text, fence, version })
const BRANCH = json.openObject<Branch>({ history: json.text, forks: json.list(FORK) })
export const POSITION = json.openObject<HistoryPosition>({
  fence,
  owner,
  version,
  history: json.optional(json.text),
})
const CLAIM_FIELDS = {
  fence,
  owner,
  from: json.count,
  discarded: json.optional(POSITION),
  cluster: json.optional(json.text),
}
export const CLAIM = json.openObject<ClaimMeta>(CLAIM_FIELDS)
/** For the formats that extend `SnapshotMeta`. Claim files use version 0. */
export const META_FIELDS = {
  ...CLAIM_FIELDS,
  version,
  savedAtMs: json.count,
  origins: json.optional(json.list(ORIGIN, SNAPSHOT_LIMITS.originsMax)),
  branch: json.optional(BRANCH),
}
const META = json.openObject<SnapshotMeta>(META_FIELDS)
const RECORD = json.object<Pick<UnitRecord, 'claim' | 'snapshots' | 'incomplete' | 'isSuspect'>>({
  claim: json.optional(CLAIM),
  snapshots: json.list(META),
  incomplete: json.optional(POSITION),
  isSuspect: json.optional(json.flag),
})

function guardOf<T>(format: json.Format<T>) {
  return (value: unknown): value is T => json.read(format, value) !== undefined
}

export const isClaim = guardOf(CLAIM)
export const isPosition = guardOf(POSITION)
export const isSnapshotMeta = guardOf(META)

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
  return json.read(RECORD, value)
}
