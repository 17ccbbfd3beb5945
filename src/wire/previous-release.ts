/**
 * Everything that exists only so that this release can run beside 0.8.0. The release after this one deletes the
 * file, and sets `PROTOCOL_VERSION_MIN` to 2. See "What 0.8.0 must still receive" in docs/internals/protocol.md.
 */
import { DataFlag } from './generated/data-flag.js'

/** A member of 0.8.0 asks the others on this topic which features they have. */
export const FEATURES_TOPIC = 'skein:snapshots:reads-changes'

/**
 * Without the first name, 0.8.0 starts new units at the Redis keys without `keyPrefix`. Without the second, it
 * stops reporting a missing arbiter.
 */
export const FEATURES_RESPONSE = 'redisKeyPrefix accessChecks'

/** The flags of every `resume`. For each missing one, 0.8.0 turns off a feature of the lane. */
export const RESUME_FLAGS =
  DataFlag.first |
  DataFlag.reassignsTopics |
  DataFlag.flowControl |
  DataFlag.sessionFailures |
  DataFlag.handlerReports |
  DataFlag.lateAcks

/**
 * The content of the marker that a store gets before its first saved change. Without that marker, 0.8.0 assumes
 * after a rollback that a corrupt store has lost no change, and restores older states without waiting for an
 * intact copy. This release writes the marker, and decides nothing by it.
 */
export const CHANGES_MARKER_NOTE = 'This folder marks a store with saved changes. Do not delete it.\n'

/**
 * A transport that listens sends this byte on each link that it has dialled. Without it, 0.8.0 first dials the
 * advertised address of the caller, which may be out of reach.
 */
export const DIAL_BACK_OFFER = 0

/** Part of every broadcast question. Without it, 0.8.0 omits the properties of a handler's error. */
export const QUESTION_FIELDS = { wantsDetails: true } as const

/** The faults in a member's record of its waits. 0.8.0 writes some of them under a second key. */
export function faultsIn(record: { readonly faults: unknown; readonly moreFaults?: unknown }): unknown[] {
  return [record.moreFaults, record.faults].flat()
}

/** The field `reply` of a join request. Without it, 0.8.0 assumes that the joiner cannot retry with a higher uid. */
export const JOIN_REPLY_FLAG = true

/** 0.8.0 rejects the answer of a contact point that lacks this key. */
export const CONTACT_ANSWER_EXTRAS = { founder: null } as const

/** Part of each call and status of the authority. Without it, 0.8.0 switches the cluster to the basic rules. */
export const AUTHORITY_EXTRAS = { rules: 2 } as const
