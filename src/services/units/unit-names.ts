/** Units and entities as people read them: in errors, and in events. */
import { UNIT_TOPIC } from '../../messaging/dispatch/topics.js'
import { SHARD_SIGN } from './allocation/offer.js'

/** Whom a message is for. */
export interface Addressee {
  readonly unit: string
  /** One of a shard. */
  readonly entity?: string | undefined
}

/** `unit "orders"`, or `entity "cart-42" of "carts"`. */
export function textOfAddressee({ unit, entity }: Addressee): string {
  if (entity === undefined) return `unit ${JSON.stringify(unit)}`
  const group = unit.slice(0, unit.lastIndexOf(SHARD_SIGN))
  return `entity ${JSON.stringify(entity)} of ${JSON.stringify(group)}`
}

/** As events name it: `orders`, or `carts#3/cart-42`. */
export function pathOf({ unit, entity }: Addressee): string {
  return entity === undefined ? unit : `${unit}/${entity}`
}

/** What events about its messages have as their topic. */
export function topicOf(addressee: Addressee): string {
  return `${UNIT_TOPIC}/${pathOf(addressee)}`
}
