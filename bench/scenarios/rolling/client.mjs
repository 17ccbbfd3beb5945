// The member that generates the load. It is never restarted.
import { joinCluster } from '../../../dist/entries/index.js'
import { serve } from '../../lib/serve.mjs'
import { until } from '../../lib/until.mjs'
import { CARTS } from './carts.mjs'

const TICK_MS = 10
const { workMs, workers, rate, ways, strategy, ...options } = JSON.parse(process.argv[2])
process.on('disconnect', () => process.exit(1))
// This node joins last, so a worker coordinates the units.
const node = await joinCluster({
  name: 'rolling',
  secret: false,
  nodeId: 'asks',
  ...options,
})
const router = node.router('worker', { strategy })
const carts = ways.includes('entity') ? node.sharded('carts', CARTS(workMs)) : undefined
const encoder = new TextEncoder()
/** Requests are numbered, so that duplicates can be found in the workers' reports. */
let lastId = 0
let sent = 0
let endLoad

const WAYS = {
  router: (bytes, key) => router.request('work', bytes, { key }),
  chain: (bytes, key) => router.request('chain', bytes, { key }),
  entity: (bytes, key) => carts.entity(`cart-${key % 499}`).request(bytes),
  stream: readFeed,
  message: (bytes, key) => {
    router.send('note', bytes, { key })
    sent += 1
  },
}

const HANDLERS = {
  /** Waits until the workers with these uids are up. */
  up: ({ uids }) =>
    until(() =>
      uids.every((uid) => node.state.members.some((one) => one.uid === uid && one.status === 'up')),
    ),
  direct: () => until(() => router.members().length === workers),
  begin: () => {
    endLoad = ask()
  },
  end: () => endLoad(),
}
serve(HANDLERS)

/**
 * Starts open-loop load. The returned function stops it, awaits the open requests and returns the results.
 */
function ask() {
  const began = performance.now()
  const relayedBefore = node.counters().lanesRelayed ?? 0
  const failures = []
  const slowestMs = {}
  const all = []
  let slow = 0
  const one = async (way, id) => {
    const from = performance.now()
    try {
      await WAYS[way](encoder.encode(id), id)
    } catch ({ code, message, maybeHandled, peer }) {
      failures.push({ way, code, message, maybeHandled, uid: peer?.uid, atMs: Math.round(from - began) })
    }
    const tookMs = Math.round(performance.now() - from)
    if (tookMs > 500) slow += 1
    slowestMs[way] = Math.max(slowestMs[way] ?? 0, tookMs)
  }
  const timer = setInterval(() => {
    const due = ((performance.now() - began) / 1000) * rate
    while (all.length < due) all.push(one(ways[all.length % ways.length], String(++lastId)))
  }, TICK_MS)
  return async () => {
    clearInterval(timer)
    await Promise.all(all)
    const relayed = (node.counters().lanesRelayed ?? 0) - relayedBefore
    return { asked: all.length, failures, slow, slowestMs, relayed, sent }
  }
}

async function readFeed(chunk, key) {
  const members = router.members()
  let bytes = 0
  const source = async function* () {
    for (let part = 0; part < 3; part += 1) yield chunk
  }
  const to = members[Math.floor(key / ways.length) % members.length]
  for await (const { length } of node.stream(to, 'feed', source())) bytes += length
  if (bytes !== 3 * chunk.length) throw new Error(`a stream ended after ${bytes} bytes`)
}
