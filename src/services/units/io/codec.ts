/**
 * The JSON codec of allocation messages. Decoding never throws: malformed input yields undefined.
 * `json.keyed` gives a field's name on the wire.
 */

import { isUid } from '../../../base/address.js'
import * as json from '../../../wire/json.js'
import type { AllocationMessage, Term } from '../allocation/machine-io.js'
import type { Offer, StandBy } from '../allocation/offer.js'
import { UNIT_LIMITS } from '../limits.js'

const { offersMax, shardsMax, termMax, unitBytesMax, unitsMax } = UNIT_LIMITS

export const TERM = json.where(
  json.object<Term>({ number: json.countIn(0, termMax), coordinator: json.keyed('keeper', json.text) }),
  // Term 0 has no coordinator.
  ({ number, coordinator }) => (number === 0 && coordinator === '') || isUid(coordinator),
)

const name = json.where(json.textUpTo(unitBytesMax), (text) => text !== '')
const perUnit = json.list(json.count, unitsMax)
const offer = json.object<Offer>({
  group: name,
  placement: json.oneOf('oldest', 'spread', 'home'),
  shards: json.countIn(0, shardsMax),
  standBy: json.optional(json.object<StandBy>({ afterMs: json.count, handsBack: json.flag })),
  isPaused: json.optional(json.flag),
  stateVersion: json.optional(json.count),
})

const MESSAGE = json.variants<AllocationMessage>({
  ask: { term: TERM },
  stale: { term: TERM },
  report: {
    term: TERM,
    number: json.countIn(1),
    order: json.count,
    offers: json.list(offer, offersMax),
    holds: json.list(name, unitsMax),
  },
  orders: {
    term: TERM,
    number: json.count,
    report: json.count,
    units: json.list(name, unitsMax),
    assignmentNumbers: json.keyed('gifts', perUnit),
    fences: json.optional(perUnit),
    mismatched: json.keyed('unlike', json.list(name, offersMax)),
  },
})

export function encodeAllocation(message: AllocationMessage): Uint8Array {
  return Buffer.from(JSON.stringify(MESSAGE.write(message)))
}

export const decodeAllocation = (bytes: Uint8Array) => json.decode(MESSAGE, bytes)
