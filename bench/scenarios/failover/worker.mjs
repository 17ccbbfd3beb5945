// One member: it runs shards, holds a lock of its own, and counts what is aborted.
import { setTimeout as sleep } from 'node:timers/promises'
import { joinCluster } from '../../../dist/entries/index.js'
import { serve } from '../../lib/serve.mjs'

const SHARDS = 20
const running = new Set()
let cluster
let stops = 0
let held

serve({
  async start(options) {
    cluster = await joinCluster({
      name: 'failover',
      listen: '127.0.0.1:0',
      ...options,
    })
    return cluster.self.address
  },
  async work() {
    cluster.on('unitStarted', ({ unit }) => running.add(unit))
    cluster.on('unitStopped', ({ unit }) => {
      if (running.delete(unit)) stops += 1
    })
    cluster.sharded('cells', { shards: SHARDS, factory: () => ({ handle: () => '' }) })
    held = await cluster.lock(`held by ${cluster.self.nodeId}`)
  },
  /** Returns the number of shards that run here, and how many units and locks have stopped so far. */
  status: () => ({
    shards: [...running].filter((unit) => unit.startsWith('cells#')).length,
    aborted: stops + Number(held.signal.aborted),
    isUp: cluster.self.status === 'up',
    uid: cluster.self.uid,
  }),
  /** Takes and releases a free lock again and again, and returns the longest time without a grant. */
  async probe(forMs) {
    let [lastMs, longestMs] = [performance.now(), 0]
    for (const untilMs = lastMs + forMs; lastMs < untilMs; await sleep(20)) {
      const lock = await cluster.lock(`free for ${cluster.self.nodeId}`)
      longestMs = Math.max(longestMs, performance.now() - lastMs)
      lastMs = performance.now()
      await lock.release()
    }
    return longestMs
  },
})
