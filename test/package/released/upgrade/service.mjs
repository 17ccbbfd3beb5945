// One process of a service, on either release. It runs a singleton, takes a lock and writes to entities,
// and appends each step to a journal that all processes share. The argument is its configuration in JSON.
import { appendFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

const { library, label, journal, entities, strategy, ...options } = JSON.parse(process.argv[2])
const { joinCluster, keepMajority } = await import(pathToFileURL(library).href)
const GAP_MS = 50

const note = (entry) => appendFileSync(journal, `${JSON.stringify({ atMs: Date.now(), label, ...entry })}\n`)
const textOf = (bytes) => Buffer.from(bytes).toString()

process.once('disconnect', () => process.exit(1))
const downing = strategy && keepMajority(strategy)
const cluster = await joinCluster({ name: 'upgrade', downing, ...options }).catch((error) => {
  note({ type: 'refused', error: error.message })
  process.exit(1)
})
let isLeaving = false

cluster.singleton('clock', {
  run: async ({ fence, signal, ready }) => {
    while (!signal.aborted) {
      await ready()
      note({ type: 'tick', fence })
      await sleep(GAP_MS)
    }
  },
})

const lists = cluster.sharded('lists', {
  shards: entities,
  remember: true,
  factory: (_id, context, kept) => {
    const items = kept === undefined ? [] : JSON.parse(textOf(kept))
    return {
      handle: async (bytes) => {
        if (bytes.length === 0) return JSON.stringify(items)
        items.push(textOf(bytes))
        await context.save()
        return ''
      },
      snapshot: () => Buffer.from(JSON.stringify(items)),
    }
  },
})

async function useLock() {
  const lock = await cluster.lock('turn')
  try {
    for (const type of ['locked', 'unlocking']) {
      await lock.ready()
      note({ type, fence: lock.fence })
      await sleep(5)
    }
  } finally {
    await lock.release()
  }
}

async function write(number) {
  const [entity, item] = [number % entities, `${label} ${number}`]
  await lists.entity(`${entity}`).request(item)
  note({ type: 'saved', entity, item })
}

/** A call may fail while its unit or lock moves. It then promises nothing. */
async function repeat(step) {
  for (let number = 0; !isLeaving; number++) {
    await step(number).catch((error) => note({ type: 'failed', error: error.message }))
    await sleep(GAP_MS)
  }
}

void repeat(useLock)
void repeat(write)

process.on('message', async (command) => {
  if (command === 'read') {
    const read = async (_, entity) => JSON.parse(textOf(await lists.entity(`${entity}`).request('')))
    process.send(await Promise.all(Array.from({ length: entities }, read)))
    return
  }
  if (command === 'basis') {
    process.send(cluster.explain().authority?.basis ?? 'none')
    return
  }
  if (command === 'coordinator') {
    // Without leases, the oldest member coordinates.
    const members = cluster.state.members.toSorted((a, b) => a.upNumber - b.upNumber)
    const uid = cluster.explain().authority?.coordinator
    process.send((members.find((member) => member.uid === uid) ?? members[0]).nodeId)
    return
  }
  isLeaving = true
  note({ type: 'closed', ...(await cluster.shutdown()) })
  process.exit(0)
})
