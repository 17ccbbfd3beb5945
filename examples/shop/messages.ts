/** The message types of the shop. Callers and services share this file, as they would a `.proto` file. */
import { message } from 'skein/transport'
import { z } from 'zod'

const Sku = z.object({ sku: z.string() })
const Item = Sku.extend({ count: z.int().positive() })
const Price = Sku.extend({ cents: z.int() })
const Stock = Sku.extend({ count: z.int() })

// The two services. An `output` schema keeps the purchase price in the catalogue's process.
export const getPrice = message('catalog.price', {
  input: Sku,
  output: Price,
  errors: { NOT_FOUND: Sku },
})
export const listPrices = message('catalog.list', {
  stream: 'server',
  input: z.object({ prefix: z.string() }),
  output: Price,
})
export const reserve = message('stock.reserve', { input: Item, output: Stock, errors: { SOLD_OUT: Stock } })
export const addStock = message('stock.add', { stream: 'bidi', input: Item, output: Stock })
export const awaitStock = message('stock.await', { input: Item, output: Stock })

// The gateway. It passes on the errors of the services that it declares too.
export const buy = message('shop.buy', {
  input: Item,
  output: z.object({ customer: z.string(), cents: z.int() }),
  errors: { UNAUTHENTICATED: true, NOT_FOUND: Sku, SOLD_OUT: Stock },
})
export const browse = message('shop.browse', {
  stream: 'server',
  input: z.object({ prefix: z.string() }),
  output: Price,
  errors: { UNAUTHENTICATED: true },
})
export const deliver = message('shop.deliver', {
  stream: 'bidi',
  input: Item,
  output: Stock,
  errors: { UNAUTHENTICATED: true },
})
export const whenAvailable = message('shop.await', {
  input: Item,
  output: Stock,
  errors: { UNAUTHENTICATED: true },
})
