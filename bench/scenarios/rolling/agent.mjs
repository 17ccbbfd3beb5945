// A worker that handles every kind of request after a short delay. It leaves on SIGTERM.
import { setTimeout as sleep } from 'node:timers/promises'
import { joinCluster } from '../../../dist/entries/index.js'
import { CARTS } from './carts.mjs'

const { workMs, ...options } = JSON.parse(process.argv[2])
let noted = 0
/** The numbers of the requests that were handled here. */
const handled = []
const note = (bytes) => void handled.push(Number(Buffer.from(bytes).toString()))
const done = new TextEncoder().encode('done')
const work = async (bytes) => {
  note(bytes)
  await sleep(workMs)
  return done
}
const cluster = await joinCluster({
  name: 'rolling',
  secret: false,
  roles: ['worker'],
  ...options,
  messaging: {
    handlers: {
      work,
      note: () => {
        noted += 1
      },
    },
  },
})
const router = cluster.router('worker', { includeSelf: false })
// An accepted request may need other nodes, even while this one is leaving.
cluster.handle('chain', (bytes) => router.request('work', new Uint8Array(bytes)))
cluster.handleStream('feed', async function* (incoming) {
  for await (const chunk of incoming) {
    await sleep(workMs)
    yield chunk
  }
})
cluster.sharded('carts', CARTS(workMs, note))
process.on('disconnect', () => process.exit(1))
process.on('SIGTERM', () => void cluster.leave().catch(() => cluster.close()))
process.send({ uid: cluster.self.uid })
const { reason } = await cluster.closed
process.send({ reason, noted, handled }, () => process.exit())
