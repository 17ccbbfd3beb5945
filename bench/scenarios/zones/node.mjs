// One node of the zone scenarios. It hosts one unit, stands by for the others, and runs a share of the
// entities. It forwards its events to the parent.
import { joinCluster, keepMajority, text } from '../../../dist/index.js'

const { ledgers, stableAfterMs, ...options } = JSON.parse(process.argv[2])
const TOLD =
  /^(zone|unreachable|reachable|memberDowned|memberRemoved|rejoin|unit|snapshotMissing|snapshotConflict)/
const timeoutMs = 120_000

// Appends each non-empty message, and saves before it responds.
const thing = (kept) => {
  let words = kept === undefined ? '' : text(kept)
  return {
    async handle(bytes, context) {
      words += text(bytes)
      if (bytes.length > 0) await context.save()
      return words
    },
    snapshot: () => Buffer.from(words),
  }
}

let carts
const node = await joinCluster({
  name: 'zones',
  downing: keepMajority({ stableAfterMs }),
  rejoin: true,
  ...options,
  setup(cluster) {
    void tell(cluster)
    cluster.handle('ping', () => '')
    for (const owner of ledgers)
      cluster.host(`ledger-${owner}`, {
        create: () => thing(),
        restore: thing,
        snapshot: (state) => state.snapshot(),
        handle: (state, bytes, context) => state.handle(bytes, context),
        standBy: owner !== options.nodeId,
      })
    carts = cluster.sharded('carts', {
      shards: 24,
      remember: true,
      factory: (_id, context, kept) => {
        const cart = thing(kept)
        return { handle: (bytes) => cart.handle(bytes, context), snapshot: cart.snapshot }
      },
    })
  },
})

async function tell(cluster) {
  for await (const { type, zones, members, member, unit, error } of cluster.events()) {
    if (!TOLD.test(type)) continue
    const of = (members ?? [member]).flatMap((one) => one?.nodeId ?? [])
    process.send({ event: { atMs: Date.now(), type, zones, of, unit, error } })
  }
}

const pings = { sent: 0, failed: [] }
const orders = {
  ask: async ({ name, words = '' }) =>
    text(
      await (name.startsWith('ledger') ? node.unit(name) : carts.entity(name)).request(words, { timeoutMs }),
    ),
  up: () => node.state.members.filter((m) => m.status === 'up' && m.reachability === 'reachable').length,
  // Starts sending ten requests per second to a node in the same zone.
  pingMate: ({ mate }) =>
    void setInterval(() => {
      pings.sent += 1
      node
        .request(mate, 'ping', '', { timeoutMs: 3000 })
        .catch(({ code }) => pings.failed.push({ atMs: Date.now(), code }))
    }, 100),
  pings: () => pings,
  roundTripMs: async ({ to }) => {
    let leastMs = Number.POSITIVE_INFINITY
    for (let i = 0; i < 5; i += 1) {
      const startMs = performance.now()
      await node.request(to, 'ping', '')
      leastMs = Math.min(leastMs, performance.now() - startMs)
    }
    return leastMs
  },
}
process.on('message', async ({ id, order, ...given }) => {
  try {
    process.send({ id, answer: await orders[order](given) })
  } catch (error) {
    process.send({ id, error: `${error.code}: ${error.message}` })
  }
})
process.on('disconnect', () => process.exit())
process.send({ id: 0 })
