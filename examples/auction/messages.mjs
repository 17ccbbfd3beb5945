/** The messages that gateways and workers share. The receiver validates each input with its schema. */
import { message } from 'skein'
import { z } from 'zod'

const DAY_MS = 86_400_000

export const openLot = message('lot.open', {
  input: z.object({
    durationMs: z
      .int()
      .min(1)
      .max(30 * DAY_MS),
  }),
})
export const placeBid = message('lot.bid', {
  input: z.object({ bidder: z.string().min(1).max(64), cents: z.int().positive() }),
})
export const getLot = message('lot.get')
/** Workers publish `{ lot, bidder, cents }` on this topic. */
export const bidPlaced = message('bid.placed')
