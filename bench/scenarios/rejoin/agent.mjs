// One member. Reports when it is up, when its directory is complete, and all events about the nodeId
// `subject`.
import { joinCluster } from '../../../dist/entries/index.js'

const { nodeId, seeds, nodeSecret, subject, records } = JSON.parse(process.argv[2])
const joiningAtMs = Date.now()

process.on('disconnect', () => process.exit())
try {
  const cluster = await joinCluster({
    name: 'rejoin',
    listen: '127.0.0.1:0',
    nodeId,
    ...(seeds.length === 0 ? {} : { seeds }),
    ...(nodeSecret === undefined ? {} : { nodeSecret }),
  })
  const { uid, address } = cluster.self
  process.send({ up: { atMs: Date.now(), joiningAtMs, uid, address: `${address.host}:${address.port}` } })
  for (const type of [
    'unreachable',
    'reachable',
    'stalled',
    'memberDowned',
    'memberRemoved',
    'quarantined',
    'impostorRefused',
  ])
    cluster.on(type, (event) => {
      const about = event.members ?? [event.member ?? event.node]
      if (about.some((node) => node.nodeId === subject))
        process.send({ event: { type, uids: about.map((node) => node.uid), atMs: Date.now() } })
    })
  const tellWhole = () => {
    if (cluster.directory.list('unit/').length >= records) process.send({ whole: { atMs: Date.now() } })
  }
  cluster.directory.onChange(tellWhole)
  tellWhole()
  process.on('message', ({ unit }) => cluster.directory.put(`unit/${unit}`, { nodeId, uid }))
} catch (error) {
  process.send({ refused: { code: error.code, atMs: Date.now(), joiningAtMs } })
}
