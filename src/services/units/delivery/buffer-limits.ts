/** Bounds the unanswered messages that a node buffers for units and entities. */
import { DELIVERY_LIMITS } from './limits.js'

export interface HeldLoad {
  messages: number
  bytes: number
}

/**
 * Returns the limit that another message would exceed, if any. `own` is the load of its recipient, and `all`
 * that of all units or all entities.
 */
export function exceededLimit(
  own: HeldLoad,
  all: HeldLoad,
  bytes: number,
  isEntity: boolean,
): 'unit' | 'all' | undefined {
  const { unitMessagesMax, unitBytesMax, heldMessagesMax, heldBytesMax } = DELIVERY_LIMITS
  if (own.messages >= unitMessagesMax || own.bytes + bytes > unitBytesMax) return 'unit'
  if (!isEntity)
    return all.messages >= heldMessagesMax || all.bytes + bytes > heldBytesMax ? 'all' : undefined
  // Fairness: each entity leaves as much capacity free as it uses.
  const messagesLeft = heldMessagesMax + unitMessagesMax - all.messages
  const bytesLeft = heldBytesMax + unitBytesMax - all.bytes
  return own.messages >= messagesLeft || own.bytes + bytes > bytesLeft ? 'all' : undefined
}
