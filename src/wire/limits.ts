/** Limits that follow from the membership encoding. The protocol's own limits are in CORE_LIMITS. */
import { CORE_LIMITS } from '../membership/model/limits.js'

export const WIRE_LIMITS = {
  /** Sequences, roll calls, epochs and upNumbers are u32: 4.3e9 changes in the life of one incarnation. */
  counterMax: 0xffff_ffff,
  /** Distinct uids, strings and role lists of one message: references are u16, and 0 means none. */
  referencesMax: 0xffff,
  /** Entries of one kind in a delta: every member and every tombstone. */
  entriesMax: CORE_LIMITS.membersMax + CORE_LIMITS.tombstonesMax,
  /** Reachability records of all observers together. No node watches more than 100 members. */
  rowsMax: 100 * CORE_LIMITS.membersMax,
  /** The longest string: a host, a nodeId, a value of metadata, a line of the configuration. */
  stringBytesMax: Math.max(
    CORE_LIMITS.hostBytesMax,
    CORE_LIMITS.nodeIdBytesMax,
    CORE_LIMITS.metadataValueBytesMax,
    CORE_LIMITS.configurationLineBytesMax,
  ),
  /** Broadcasts of all members in one message. */
  broadcastsMax: CORE_LIMITS.broadcastsMax * CORE_LIMITS.membersMax,
  /** The verifier's maximum table nesting. */
  depthMax: 8,
} as const
