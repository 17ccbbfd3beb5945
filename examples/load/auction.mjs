// An auction for `skein load --program`: each lot is an entity that keeps its price, and people look at lots and bid for them.
//   npx skein load --nodes 12 --program examples/load/auction.mjs --data-dir . --scenario crash:2,rolling-restart:3
import { dispatch, keepMajority, message, on } from 'skein'

const look = message('lot.look')
const bid = message('lot.bid')

/** As in production. Without `minMembers` the first nodes that are up would get all shards. */
export const options = ({ nodes }) => ({
  downing: keepMajority({ stableAfterMs: 20_000 }),
  minMembers: nodes,
})

const lotsOf = new WeakMap()
/** The highest price of each lot that anybody in this process was told. */
const told = new Map()

export function setup(cluster, { count }) {
  const factory = (_id, context, kept) => {
    let price = kept === undefined ? 0 : Number(Buffer.from(kept))
    const raise = async (by) => {
      price += by
      await context.save() // a bid counts once it outlives this process
      return price
    }
    return {
      handle: dispatch(
        on(look, () => price),
        on(bid, raise),
      ),
      snapshot: () => Buffer.from(`${price}`),
    }
  }
  lotsOf.set(cluster, cluster.sharded('lots', { shards: 32, remember: true, snapshotIdle: false, factory }))
  count('pricesFallen', 0)
}

/** One call in a hundred is a bid. */
export const traffic = ({ options: { perSecond = 2000 } }) => ({
  look: { perSecond: (99 * perSecond) / 100, call: (cluster, context) => ask(cluster, context, look, null) },
  bid: { perSecond: perSecond / 100, call: (cluster, context) => ask(cluster, context, bid, 1) },
})

/** A price that is lower than one that was told before the question is a bid that was lost. */
async function ask(cluster, { options: { lots = 500 }, count }, type, value) {
  const id = `lot-${Math.floor(Math.random() * lots)}`
  const before = told.get(id) ?? 0
  const options = { idempotent: type === look, timeoutMs: 60_000 }
  const price = await lotsOf.get(cluster).entity(id).request(type, value, options)
  if (price < before) count('pricesFallen')
  told.set(id, Math.max(price, told.get(id) ?? 0))
}
