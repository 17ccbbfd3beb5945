// One node of the zone scenarios. It hosts one unit, stands by for the others, and runs a share of the
// entities. It forwards its events to the parent.
import { joinCluster, keepMajority, text } from '../../../dist/entries/index.js'
import { serve } from '../../lib/serve.mjs'

const { ledgers, stableAfterMs, ...options } = JSON.parse(process.argv[2])
const FORWARDED =
  /^(zone|unreachable|reachable|memberDowned|memberRemoved|rejoin|unit|snapshotMissing|snapshotConflict)/
const timeoutMs = 120_000

// Appends each non-empty message, and saves before it responds.
const journal = (kept) => {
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
  secret: false,
  downing: keepMajority({ stableAfterMs }),
  ...options,
  setup(cluster) {
    void forwardEvents(cluster)
    cluster.handle('ping', () => '')
    for (const owner of ledgers)
      cluster.host(`ledger-${owner}`, {
        create: () => journal(),
        restore: journal,
        snapshot: (state) => state.snapshot(),
        handle: (state, bytes, context) => state.handle(bytes, context),
        standBy: owner !== options.nodeId,
      })
    carts = cluster.sharded('carts', {
      shards: 24,
      remember: true,
      factory: (_id, context, kept) => {
        const cart = journal(kept)
        return { handle: (bytes) => cart.handle(bytes, context), snapshot: cart.snapshot }
      },
    })
  },
})

async function forwardEvents(cluster) {
  for await (const { type, zones, members, member, unit, error } of cluster.events()) {
    if (!FORWARDED.test(type)) continue
    const of = (members ?? [member]).flatMap((one) => one?.nodeId ?? [])
    process.send({ event: { atMs: Date.now(), type, zones, of, unit, error } })
  }
}

const pings = { sent: 0, failed: [] }
const handlers = {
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
serve(handlers)
