// One member with entities of about 500 bytes. Each counts its messages, and saves if the message asks for it.
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { dispatch, joinCluster, message, on } from '../../../dist/entries/index.js'
import { redisSnapshots } from '../../../dist/entries/snapshots.js'
import { serve } from '../../lib/serve.mjs'

const { redisPort, isTyped, snapshotIdle, entitiesMax, ...options } = JSON.parse(process.argv[2])
const add = message('cart.add')
const padding = 'x'.repeat(480)
/** The count from which each entity has started in this process. */
const restored = new Uint32Array(entitiesMax)

async function increment({ isSaved }, state, context) {
  state.count += 1
  if (isSaved) await context.save()
  return state.count
}

const handle = dispatch(on(add, increment))
const typed = { state: { count: 0, padding }, autoSave: false, handle }
const remembered = {
  remember: true,
  factory(id, context, kept) {
    const state = { count: kept === undefined ? 0 : JSON.parse(Buffer.from(kept)).count, padding }
    restored[id] = state.count
    return {
      handle: (bytes) => handle(state, bytes, context),
      snapshot: () => Buffer.from(JSON.stringify(state)),
    }
  },
}

const snapshots = redisPort && redisSnapshots(new (await import('ioredis')).Redis(redisPort, '127.0.0.1'))
const running = new Set()
const setup = (node) => {
  for (const type of ['stalled', 'storageFault']) node.on(type, () => process.send({ event: type }))
  node.on('unitStarted', ({ unit }) => running.add(unit))
  node.on('unitStopped', ({ unit }) => running.delete(unit))
  node.sharded('carts', { snapshotIdle, ...(isTyped ? typed : remembered) })
}
const lag = monitorEventLoopDelay()
const cluster = await joinCluster({ name: 'saves', snapshots, setup, ...options })
lag.enable()

serve({
  usage: () => ({ ...process.resourceUsage(), lagMs: lag.max / 1e6 }),
  shards: () => running.size,
  restored: () => Buffer.from(restored.buffer).toString('base64'),
  close: () => cluster.close(),
})
