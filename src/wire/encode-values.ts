/**
 * Range checks for the values in membership messages. They throw `RangeError`, so that an invalid message
 * fails at its sender instead of being truncated, or rejected by the peer.
 */
import { NO_UID, type Uid } from '../base/address.js'
import { type EncodeTables, refuse } from './encode-tables.js'
import { WIRE_LIMITS } from './limits.js'

export function entries(count: number, what: string): number {
  if (count > WIRE_LIMITS.entriesMax) refuse(what, count, `at most ${WIRE_LIMITS.entriesMax} in one message`)
  return count
}

export function uid(tables: EncodeTables, value: Uid, what: string): number {
  if (value === NO_UID) refuse(what, value, 'NO_UID is not allowed here')
  return tables.uid(value)
}

/** Checks that the value is an integer from `min` to the u32 maximum. */
export function counter(value: number, what: string, min: 0 | 1): number {
  if (value >>> 0 !== value || value < min)
    refuse(what, value, `an integer from ${min} to ${WIRE_LIMITS.counterMax}`)
  return value
}
