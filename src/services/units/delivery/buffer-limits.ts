/** What a node holds for units and entities until it is answered, and whether there is room for more. */
import { TOOLS_LIMITS } from '../../topics/limits.js'

export interface HeldLoad {
  messages: number
  bytes: number
}

/** Undefined: there is room. `own`: what is held for this one already; `all`: for all units, or for all entities. */
export function fullOf(
  own: HeldLoad,
  all: HeldLoad,
  bytes: number,
  isEntity: boolean,
): 'unit' | 'all' | undefined {
  const { unitMessagesMax, unitBytesMax, heldMessagesMax, heldBytesMax } = TOOLS_LIMITS
  if (own.messages >= unitMessagesMax || own.bytes + bytes > unitBytesMax) return 'unit'
  if (!isEntity)
    return all.messages >= heldMessagesMax || all.bytes + bytes > heldBytesMax ? 'all' : undefined
  // However many are slow, each leaves as much room to its neighbours as it has taken.
  const messagesLeft = heldMessagesMax + unitMessagesMax - all.messages
  const bytesLeft = heldBytesMax + unitBytesMax - all.bytes
  return own.messages >= messagesLeft || own.bytes + bytes > bytesLeft ? 'all' : undefined
}
