// The messages of the wallets, which callers and members share.
import { z } from 'zod'
import { message } from '../../../dist/node/index.js'

const entry = z.object({ at: z.number(), card: z.string(), cents: z.number() })
const masked = entry.extend({ card: z.string().transform((card) => card.slice(-4)) })

export const deposit = message('deposit')
export const credit = message('credit')
export const payBySend = message('payBySend')
export const payByRequest = message('payByRequest')
export const overdraw = message('overdraw', { errors: { NO_FUNDS: true } })
export const show = message('show', { output: z.array(entry) })
export const showMasked = message('showMasked', { output: z.array(masked) })

/** The entries in a wallet's state and in each payload, and the number of wallets. An entry has 60 bytes. */
export const SIZES = {
  small: { stored: 3, sent: 1, wallets: 2000 },
  large: { stored: 1000, sent: 100, wallets: 200 },
}

export const entries = (length) =>
  Array.from({ length }, (_, at) => ({ at: 1.8e12 + at, card: `${4e15 + 7919 * at}`, cents: at }))
