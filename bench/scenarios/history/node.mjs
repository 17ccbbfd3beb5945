// One node of the history benchmark. It hosts counters that take a lock and save on every increment, calls
// them, and appends all that it sees to the shared history file.
import { appendFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { serve } from '../../lib/serve.mjs'

const { library, file, entities, stableAfterMs, ...options } = JSON.parse(process.argv[2])
const { joinCluster, keepMajority } = await import(library)

/** One monotonic clock for all processes of this machine. */
const now = () => Number(process.hrtime.bigint()) / 1e6
const note = (entry) =>
  appendFileSync(file, `${JSON.stringify({ node: options.nodeId, atMs: now(), ...entry })}\n`)

/** One step of exclusive work. The time is taken first, so a pause cannot move it past the check. */
async function work(name, { ready, fence }) {
  const atMs = now()
  await ready()
  note({ type: 'work', name, fence, atMs, confirmedMs: now() })
}

let counters
let isCalling = true

function setup(node) {
  const factory = (id, context, saved) => {
    let count = Number(Buffer.from(saved ?? []).toString())
    const increment = async () => {
      const lock = await node.lock(`lock-${id % 8}`)
      await work(lock.name, lock).finally(lock.release)
      count += 1
      await context.save()
    }
    const handle = async (message) => {
      if (message.length > 0) await increment()
      return `${count}`
    }
    return { handle, snapshot: () => Buffer.from(`${count}`) }
  }
  counters = node.sharded('counters', { shards: 10, remember: true, factory })
  node.singleton('singleton', async (context) => {
    for (; ; await sleep(100)) await work('singleton', context)
  })
}

const downing = keepMajority({ stableAfterMs })
const cluster = await joinCluster({
  name: 'history',
  secret: false,
  rejoin: true,
  downing,
  setup,
  ...options,
})

async function call(type, id) {
  const beganMs = now()
  try {
    const answer = await counters.entity(`${id}`).request(type === 'increment' ? '+' : '')
    note({ type, id, beganMs, count: Number(Buffer.from(answer).toString()) })
  } catch (error) {
    if (isCalling) note({ type: 'failure', why: error.message })
  }
}

setInterval(
  () => isCalling && call(Math.random() < 0.7 ? 'increment' : 'read', Math.floor(Math.random() * entities)),
  150,
)

serve({
  isWhole: (size) => {
    const { members } = cluster.state
    return (
      members.length === size &&
      members.every((one) => one.status === 'up' && one.reachability === 'reachable')
    )
  },
  callAll: (type) => Promise.all(Array.from({ length: entities }, (_, id) => call(type, id))),
  basis: () => cluster.explain().authority?.basis ?? 'margins',
  shutdown: () => {
    isCalling = false
    return cluster.shutdown()
  },
})
