// A shop for `skein load --program`: sharded carts that fetch prices through a router.
//   npx skein load --nodes 300 --program shop.mjs --scenario form,crash:10
// Options: --program-options '{"perSecond":20,"shards":64,"carts":2000,"persist":false}'.
// `persist` also needs --data-dir. Each node needs over 40 descriptors, so raise --processes for 1,000 nodes.
// It imports nothing, so that any release can run it for comparison.

const encode = (number) => Buffer.from(`${number}`)
const decode = (bytes) => Number(Buffer.from(bytes))
const below = (end) => Math.floor(Math.random() * end)
const anyItem = () => encode(below(1000))

/** Every node hosts carts, and one in 50 also quotes prices. */
export const options = ({ index }) => ({ roles: index % 50 === 0 ? ['pricing'] : [] })

const services = new WeakMap()
/** The highest total of each cart that a client in this process has seen. */
const totals = new Map()

export function setup(cluster, { options: { shards = 64, persist = false }, count }) {
  const pricing = cluster.router('pricing', { includeSelf: true })
  const priceOf = (item) => pricing.request('quote', item, { idempotent: true }).then(decode)
  const factory = (_id, context, kept) => {
    let total = kept === undefined ? 0 : decode(kept)
    const addItem = async (item) => {
      total += await priceOf(item)
      if (persist) await context.save()
      return encode(total)
    }
    return { handle: addItem, snapshot: () => encode(total) }
  }
  cluster.handle('quote', (item) => encode(1 + (decode(item) % 20)))
  const carts = cluster.sharded('carts', { shards, remember: persist, snapshotIdle: false, factory })
  services.set(cluster, { carts, priceOf })
  count('itemsLost', 0)
}

export const traffic = ({ options: { perSecond = 20 } }) => ({
  browse: { perSecond: perSecond / 2, call: (cluster) => services.get(cluster).priceOf(anyItem()) },
  buy: { perSecond: perSecond / 2, call: buy },
})

/** With `persist`, a total that has not risen means that an acknowledged item was lost. */
async function buy(cluster, { options: { carts = 2000, persist = false }, count }) {
  const id = `cart-${below(carts)}`
  const before = totals.get(id) ?? 0
  const total = await services.get(cluster).carts.entity(id).request(anyItem()).then(decode)
  if (persist && total <= before) count('itemsLost')
  totals.set(id, Math.max(total, totals.get(id) ?? 0))
}
