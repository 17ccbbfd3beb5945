/** Names the calls to units for metrics, without shard numbers, entity ids or anything from a payload. */

import { isUnitType, UNTYPED, unitLabel } from '../../../messaging/dispatch/subject.js'
import { SHARD_SIGN } from '../allocation/offer.js'
import type { Addressee } from '../unit-names.js'
import { firstName, splitName } from './protocol.js'

export { unitLabel }

/** `message` follows the unit's name in a frame. Returns undefined for skein's own queries to a shard. */
export function typeLabel(unit: string, message: Uint8Array): string | undefined {
  const payload = unit.includes(SHARD_SIGN) ? splitName(message)?.rest : message
  return payload && (dispatchedTypeOf(payload) ?? UNTYPED)
}

export function dispatchedTypeOf(payload: Uint8Array): string | undefined {
  // Speed: the second byte of a topic's length is 0, so most plain bytes need no decoding.
  const name = payload[1] === 0 ? firstName(payload) : undefined
  return name !== undefined && isUnitType(name) ? name : undefined
}

/** The type under which a request to a unit is measured. Undefined for skein's own queries to a shard. */
export function measuredType({ unit, entity }: Addressee, type: string | undefined): string | undefined {
  return entity === undefined && unit.includes(SHARD_SIGN) ? undefined : (type ?? UNTYPED)
}
