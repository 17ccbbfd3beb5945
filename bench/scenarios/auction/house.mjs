// One auction process. It owns some lots, and forwards its clients' bids. It leaves on SIGTERM.
import { joinCluster, keepMajority } from '../../../dist/entries/index.js'
import { serve } from '../../lib/serve.mjs'

const { stableAfterMs, intervalMs, ...options } = JSON.parse(process.argv[2])
/** A monotonic clock that all processes of a host share. */
const nowMs = () => Number(process.hrtime.bigint()) / 1e6
const node = await joinCluster({
  name: 'auction',
  downing: keepMajority({ stableAfterMs }),
  ...options,
})

// A lot is a set of bids, so duplicates count once. An empty message returns all bids.
const lots = (name, saves) =>
  node.sharded(name, {
    shards: 16,
    remember: true,
    intervalMs,
    factory: (lot, context, kept) => {
      const { fence } = context
      const bids = new Set(kept === undefined ? [] : JSON.parse(Buffer.from(kept)))
      const snapshot = () => Buffer.from(JSON.stringify([...bids]))
      process.send({ made: { lot, fence, atMs: nowMs() } })
      const handle = async (bytes) => {
        if (bytes.length === 0) return snapshot()
        bids.add(Number(Buffer.from(bytes)))
        if (saves) await context.save()
        return Buffer.from(JSON.stringify({ fence, by: node.self.nodeId, atMs: nowMs() }))
      }
      return { handle, snapshot }
    },
  })
const kinds = { saved: lots('saved', true), timed: lots('timed', false) }

async function placeBid({ lot, bid = '' }) {
  try {
    const entity = kinds[lot.split('-')[0]].entity(lot)
    const answer = await entity.request(Buffer.from(`${bid}`), { idempotent: true, timeoutMs: 120_000 })
    return { answer: JSON.parse(Buffer.from(answer)) }
  } catch (error) {
    return { error: `${error.code}: ${error.message}` }
  }
}

node.on('unitFailed', ({ unit, error }) =>
  process.stderr.write(`${options.nodeId}: ${unit}: ${error.message}\n`),
)
process.on('SIGTERM', () => void node.leave())
serve({ placeBid })
const { reason } = await node.closed
process.exit(reason === 'left' ? 0 : 1)
