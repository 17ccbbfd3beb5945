// Uses each service of a release once, on three real nodes. It needs only the API of 0.3.0.
import { join } from 'node:path'

const PATIENT = { timeoutMs: 120_000 }

/** Leaves the nodes' `dataDir`s in `folder`. `onObject` gets what is written to an object store. */
export async function exercise(load, folder, onObject) {
  const { connectCluster, joinCluster, keepMajority } = await load('dist/node/index.js')
  const { objectSnapshots } = await load('dist/services/snapshots/index.js')
  const nodes = []
  const options = { name: 'shop', transport: 'net', listen: '127.0.0.1:0' }
  try {
    for (const nodeId of 'abc') {
      const own = { nodeId, dataDir: join(folder, nodeId), downing: keepMajority() }
      nodes.push(await joinCluster({ ...options, ...own, seeds: nodes[0] && [nodes[0].self.address] }))
    }
    await (await connectCluster({ ...options, contacts: [nodes[0].self.address] })).close()
    await useStore(objectSnapshots(objectsInMemory(onObject)), nodes[0].self)
    await useServices(nodes)
  } finally {
    for (const node of nodes) await node.shutdown()
  }
}

async function useServices(nodes) {
  const [a, b, c] = nodes
  const [, carts] = nodes.map((node) => node.sharded('carts', { shards: 2, remember: true, factory: cart }))
  const buy = async () => {
    for (const id of ['anna', 'ben', 'anna']) await carts.entity(id).request('pear', PATIENT)
  }
  await buy()
  await useStore(b.snapshots, b.self)
  b.registry.register('printer', { metadata: { paper: 'A4' } })
  b.handle('job', () => {})
  const session = await c.session('b', { durable: 'jobs' })
  session.send('job', 'print')
  await session.flushed()
  const lock = await b.lock('job', PATIENT)
  await c.tryLock('job')
  await c.operator.ownership()
  // The coordinator leaves while the lock is held, so the voters, the table and a shard change hands.
  await a.shutdown()
  await buy()
  await lock.release()
}

function cart(_id, context, stored) {
  const items = stored === undefined ? [] : JSON.parse(Buffer.from(stored))
  return {
    async handle(bytes) {
      items.push(`${Buffer.from(bytes)}`)
      await context.save()
    },
    snapshot: () => Buffer.from(JSON.stringify(items)),
  }
}

async function useStore(store, { nodeId, uid }) {
  const claim = await store.claim('report', { nodeId, uid })
  await claim.save(Buffer.from('draft'))
  await claim.discard()
  await (await store.claim('report', { nodeId, uid })).save(Buffer.from('final'))
}

/** It has one writer, so every condition holds. */
function objectsInMemory(onObject) {
  const objects = new Map()
  return {
    get: async (key) => objects.get(key),
    delete: async (key) => void objects.delete(key),
    async put(key, bytes) {
      onObject(bytes)
      objects.set(key, { bytes, etag: crypto.randomUUID() })
      return true
    },
  }
}
