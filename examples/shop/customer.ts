/** Calls the gateway in each way that it offers, and prints the outcomes. */
import {
  type CreateTransportOptions,
  createTransport,
  isSkeinError,
  type RouterTarget,
} from 'skein/transport'
import { browse, buy, deliver, whenAvailable } from './messages.js'

export async function visit(gateway: RouterTarget, credentials: CreateTransportOptions): Promise<void> {
  await using transport = await createTransport(credentials)
  const shop = transport.router(gateway)
  const asAnna = { headers: { authorization: 'Bearer anna-token' }, timeoutMs: 30_000 }

  async function order(sku: string, count: number, options?: typeof asAnna): Promise<string> {
    try {
      const { customer, cents } = await shop.request(buy, { sku, count }, options)
      return `${customer} pays ${cents} cents`
    } catch (error) {
      if (buy.isError(error, 'UNAUTHENTICATED')) return 'sign in first'
      if (buy.isError(error, 'NOT_FOUND')) return `the shop sells no ${error.details.sku}`
      if (buy.isError(error, 'SOLD_OUT')) return `${error.details.count} of ${sku} are left`
      throw error
    }
  }

  console.log(await order('pear', 2))
  console.log(await order('pear', 2, asAnna))
  console.log(await order('mango', 1, asAnna))
  console.log(await order('quince', 1, asAnna))

  for await (const { sku, cents } of shop.stream(browse, { prefix: 'pea' }, asAnna))
    console.log(`a ${sku} costs ${cents} cents`)

  const crates = [5, 7].map((count) => ({ sku: 'peach', count }))
  for await (const { sku, count } of shop.stream(deliver, crates, asAnna))
    console.log(`${count} of ${sku} are in stock`)

  try {
    await shop.request(whenAvailable, { sku: 'quince', count: 1 }, { ...asAnna, timeoutMs: 300 })
  } catch (error) {
    if (!isSkeinError(error, 'ERR_SKEIN_TIMEOUT')) throw error
    console.log('no quince has arrived in time')
  }
}
