// One machine: a node with a data directory, one hosted unit and a share of the entities.
import { joinCluster } from '../../../dist/entries/index.js'
import { serve } from '../../lib/serve.mjs'

const { nodeId, listen, seeds, dataDir } = JSON.parse(process.argv[2])
const node = await joinCluster({
  name: 'machines',
  nodeId,
  listen,
  seeds,
  dataDir,
})
node.on('snapshotMissing', ({ unit, at }) => process.stderr.write(`${nodeId}: ${unit} waits for ${at}\n`))

const intervalMs = 200
const SHARDS = 8
// A counter. A one-byte message adds to it; an empty one reads it. The snapshot includes the name.
const counter = (name, kept) => {
  let count = kept === undefined ? 0 : Number(/=(\d+)/.exec(Buffer.from(kept).toString())[1])
  return {
    handle: ([more = 0]) => {
      count += more
      return Uint8Array.of(count)
    },
    snapshot: () => Buffer.from(`<${name}=${count}>`),
  }
}
const own = `ledger-${nodeId}`
node.host(own, {
  create: () => counter(own),
  restore: (kept) => counter(own, kept),
  snapshot: (state) => state.snapshot(),
  handle: (state, bytes) => state.handle(bytes),
  intervalMs,
})
const carts = node.sharded('carts', {
  shards: SHARDS,
  remember: true,
  intervalMs,
  factory: (id, _context, kept) => counter(id, kept),
})

const handlers = {
  ask: async ({ name, more }) => {
    const to = name.startsWith('ledger') ? node.unit(name) : carts.entity(name)
    return (await to.request(Uint8Array.from(more), { timeoutMs: 90_000 }))[0]
  },
  // The newest snapshots of all units, as one string.
  kept: async () => {
    const units = [
      ...['a', 'b', 'c'].map((id) => `ledger-${id}`),
      ...Array.from({ length: SHARDS }, (_, shard) => `carts#${shard}`),
    ]
    const newest = await Promise.all(units.map(async (unit) => (await node.snapshots.history(unit))[0]))
    return newest.map((snapshot) => Buffer.from(snapshot?.bytes ?? []).toString('latin1')).join('')
  },
  up: () => node.state.members.filter((m) => m.status === 'up' && m.reachability === 'reachable').length,
  leave: () => node.leave({ timeoutMs: 60_000 }),
}
serve(handlers)
