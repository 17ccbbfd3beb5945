// A client process that sends requests for each message from its parent, and reports the outcomes.
import { connectCluster, text } from '../../../dist/node/index.js'

const client = await connectCluster({ name: 'shop', contacts: process.argv[2], timeoutMs: 60_000 })
const router = client.router('worker')
const peer = client.peer('seed')
const options = { timeoutMs: 30_000 }

process.on('message', async ({ worker, topic }) => {
  const requests = [
    router.request('who', '', options),
    client.request(worker, 'who', '', options),
    peer.request(topic, '', options),
  ]
  process.send({ topic, outcomes: await Promise.all(requests.map((request) => request.then(text, String))) })
})
process.on('disconnect', () => client.close())
process.send('ready')
