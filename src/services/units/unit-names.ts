/** Formats the names of units and entities for errors and events. */
import { UNIT_TOPIC } from '../../messaging/dispatch/topics.js'
import { SHARD_SIGN } from './allocation/offer.js'

/** The recipient of a message. */
export interface Addressee {
  readonly unit: string
  /** The entity id, if the unit is a shard. */
  readonly entity?: string | undefined
}

/** `unit "orders"`, or `entity "cart-42" of "carts"`. */
export function textOfAddressee({ unit, entity }: Addressee): string {
  if (entity === undefined) return `unit ${JSON.stringify(unit)}`
  const group = unit.slice(0, unit.lastIndexOf(SHARD_SIGN))
  return `entity ${JSON.stringify(entity)} of ${JSON.stringify(group)}`
}

/** The name in events: `orders`, or `carts#3/cart-42`. */
export function pathOf({ unit, entity }: Addressee): string {
  return entity === undefined ? unit : `${unit}/${entity}`
}

/** The `topic` in events about messages to this recipient. */
export function topicOf(addressee: Addressee): string {
  return `${UNIT_TOPIC}/${pathOf(addressee)}`
}

/** The name in messages to one tenure of a unit's owner. No other name has a control character. */
export function addressOf(unit: string, tenure: number | undefined): string {
  return tenure === undefined ? unit : `${unit}\0${tenure}`
}
