// One process of a service, on either release. It runs a singleton, takes a lock and writes to entities,
// and appends each step to a journal that all processes share. The argument is its configuration in JSON.
import { appendFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

const { library, snapshotsLibrary, label, journal, entities, storeUrl, ...options } = JSON.parse(
  process.argv[2],
)
const { joinCluster } = await import(pathToFileURL(library).href)
const GAP_MS = 50

const note = (entry) => appendFileSync(journal, `${JSON.stringify({ atMs: Date.now(), label, ...entry })}\n`)
const textOf = (bytes) => Buffer.from(bytes).toString()

process.once('disconnect', () => process.exit(1))

/** An arbiter needs a shared store of snapshots. The test serves both. */
async function sharedStores() {
  const { objectSnapshots } = await import(pathToFileURL(snapshotsLibrary).href)
  const call = async (command) =>
    (await (await fetch(storeUrl, { method: 'POST', body: JSON.stringify(command) })).json()).result
  const read = (key) => call({ type: 'read', key })
  const arbiter = {
    description: 'the arbiter of the test',
    read: () => read('arbiter'),
    compareAndSwap: (revision, value) => call({ type: 'swap', key: 'arbiter', revision, value }),
  }
  const snapshots = objectSnapshots({
    async get(key) {
      const found = await read(key)
      return found && { bytes: Buffer.from(found.value, 'base64'), etag: found.revision }
    },
    async put(key, bytes, { ifMatch, ifNoneMatch }) {
      const type = (ifMatch ?? ifNoneMatch) === undefined ? 'write' : 'swap'
      const value = Buffer.from(bytes).toString('base64')
      return (await call({ type, key, revision: ifMatch, value })) !== undefined
    },
    delete: (key) => call({ type: 'delete', key }),
  })
  return { arbiter, snapshots }
}

const cluster = await joinCluster({ name: 'upgrade', ...options, ...(storeUrl && (await sharedStores())) })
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

/** A call may fail when a process is killed. It then promises nothing. */
async function repeat(step) {
  for (let number = 0; !isLeaving; number++) {
    await step(number).catch((error) => note({ type: 'failed', error: error.message }))
    await sleep(GAP_MS)
  }
}

const loops = [repeat(useLock), repeat(write)]

process.on('message', async (command) => {
  if (command === 'read') {
    const read = async (_, entity) => JSON.parse(textOf(await lists.entity(`${entity}`).request('')))
    process.send(await Promise.all(Array.from({ length: entities }, read)))
    return
  }
  if (command === 'coordinator') {
    const uid = cluster.explain().authority.coordinator
    process.send(cluster.state.members.find((member) => member.uid === uid).nodeId)
    return
  }
  isLeaving = true
  await Promise.all(loops)
  note({ type: 'closed', ...(await cluster.shutdown()) })
  process.exit(0)
})
