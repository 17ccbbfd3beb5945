// An auction for `skein load --program`. Each lot is an entity that persists its price.
//   npx skein load --nodes 12 --program auction.mjs --data-dir . --scenario crash:2,rolling-restart:3
import { dispatch, keepMajority, message, on } from 'skein'

const look = message('lot.look')
const bid = message('lot.bid')

/** Production options. Without `minMembers`, the first nodes to join would get all shards. */
export const options = ({ nodes }) => ({
  downing: keepMajority({ stableAfterMs: 20_000 }),
  minMembers: nodes,
})

const lotsOf = new WeakMap()
/** The highest price of each lot that any client in this process has seen. */
const told = new Map()

export function setup(cluster, { count }) {
  const factory = (_id, _context, kept) => {
    let price = kept === undefined ? 0 : Number(Buffer.from(kept))
    return {
      handle: dispatch(
        on(look, () => price),
        on(bid, (by) => (price += by)),
      ),
      snapshot: () => Buffer.from(`${price}`),
    }
  }
  lotsOf.set(cluster, cluster.sharded('lots', { shards: 32, snapshotIdle: false, factory }))
  count('pricesFallen', 0)
}

/** One call in a hundred is a bid. */
export const traffic = ({ options: { perSecond = 2000 } }) => ({
  look: { perSecond: (99 * perSecond) / 100, call: (cluster, context) => ask(cluster, context, look, null) },
  bid: { perSecond: perSecond / 100, call: (cluster, context) => ask(cluster, context, bid, 1) },
})

/** Sends a request. A price below one seen before the request means that a bid was lost. */
async function ask(cluster, { options: { lots = 500 }, count }, type, value) {
  const id = `lot-${Math.floor(Math.random() * lots)}`
  const before = told.get(id) ?? 0
  const options = { idempotent: type === look, timeoutMs: 60_000 }
  const price = await lotsOf.get(cluster).entity(id).request(type, value, options)
  if (price < before) count('pricesFallen')
  told.set(id, Math.max(price, told.get(id) ?? 0))
}
