/** The gateway and its two services. Each function is the `setup` of one transport. */
import { EventEmitter, once } from 'node:events'
import type { MessageTransport, RouterTarget } from 'skein/transport'
import {
  addStock,
  awaitStock,
  browse,
  buy,
  deliver,
  getPrice,
  listPrices,
  reserve,
  whenAvailable,
} from './messages.js'

const PRODUCTS = [
  { sku: 'peach', cents: 90, purchaseCents: 55 },
  { sku: 'pear', cents: 60, purchaseCents: 35 },
  { sku: 'quince', cents: 120, purchaseCents: 70 },
]
const CUSTOMERS = new Map([['Bearer anna-token', 'anna']])

export function catalog(transport: MessageTransport): void {
  transport.handle(getPrice, ({ sku }) => {
    const product = PRODUCTS.find((one) => one.sku === sku)
    if (product === undefined) throw getPrice.error('NOT_FOUND', { sku })
    return product
  })
  transport.handleStream(listPrices, async function* ({ prefix }) {
    yield* PRODUCTS.filter(({ sku }) => sku.startsWith(prefix))
  })
}

/** Admits only the caller whose certificate has this name. Other holders of the same authority are refused. */
export function admitOnly(transport: MessageTransport, name: string): void {
  transport.use((call, next) => {
    if (call.direction === 'in' && call.certificate?.checkHost(name, { wildcards: false }) === undefined)
      throw new Error(`only ${name} may call this service`)
    return next()
  })
}

export function stock(transport: MessageTransport): void {
  const counts = new Map([['pear', 1000]])
  const deliveries = new EventEmitter().setMaxListeners(0)
  const stockOf = (sku: string) => ({ sku, count: counts.get(sku) ?? 0 })

  transport.handle(reserve, ({ sku, count }) => {
    if (stockOf(sku).count < count) throw reserve.error('SOLD_OUT', stockOf(sku))
    counts.set(sku, stockOf(sku).count - count)
    return stockOf(sku)
  })
  transport.handleStream(addStock, async function* (items) {
    for await (const { sku, count } of items) {
      counts.set(sku, stockOf(sku).count + count)
      deliveries.emit('delivery')
      yield stockOf(sku)
    }
  })
  // A long poll. The signal aborts at the deadline of the customer, two hops away.
  transport.handle(awaitStock, async ({ sku, count }, { signal }) => {
    while (stockOf(sku).count < count) await once(deliveries, 'delivery', { signal })
    return stockOf(sku)
  })
}

export function gateway(
  transport: MessageTransport,
  targets: Record<'catalog' | 'stock', RouterTarget>,
): void {
  const catalog = transport.router(targets.catalog)
  const stock = transport.router(targets.stock)

  transport.use((call, next) => {
    if (call.direction === 'out') return next()
    const customer = CUSTOMERS.get(call.headers['authorization'] ?? '')
    // Each type of the gateway declares this code, so the error is an answer of any of them.
    if (customer === undefined) throw buy.error('UNAUTHENTICATED')
    call.headers['customer'] = customer
    return next()
  })
  transport.handle(buy, async (item, context) => {
    const { cents } = await catalog.request(getPrice, item, { parent: context, idempotent: true })
    await stock.request(reserve, item, { parent: context })
    return { customer: context.headers['customer']!, cents: cents * item.count }
  })
  transport.handle(whenAvailable, (item, context) => stock.request(awaitStock, item, { parent: context }))
  transport.handleStream(browse, (query, context) => catalog.stream(listPrices, query, { parent: context }))
  transport.handleStream(deliver, (items, context) => stock.stream(addStock, items, { parent: context }))
}
