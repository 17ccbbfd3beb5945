// WebSocket fan-out: a message from any client reaches the clients of all members.
import { once } from 'node:events'
import { joinCluster } from 'skein'
import { WebSocketServer } from 'ws'
import { z } from 'zod'

const { LISTEN: listen = '127.0.0.1:7355', SEEDS = listen, SKEIN_SECRET: secret, PORT = '8080' } = process.env
const options = { listen, secret, seeds: SEEDS.split(',') }
const cluster = await joinCluster({ name: 'chat', ...options })
const chat = cluster.topic('chat', z.string())
const server = new WebSocketServer({ host: '127.0.0.1', port: Number(PORT), maxPayload: 4096 })
server.on('listening', () => console.log('serving %j', server.address()))
server.on('connection', (ws) => ws.on('message', (data) => chat.publish(`${data}`)).on('error', console.warn))
cluster.beforeExit(async () => {
  server.close()
  for (const ws of server.clients) ws.close(1001) // clients should reconnect to another member
  await once(server, 'close')
})
for (const name of ['SIGTERM', 'SIGINT']) process.on(name, () => cluster.shutdown())
cluster.closed.then(({ reason }) => process.exit(reason === 'left' ? 0 : 1))

for await (const line of chat)
  for (const ws of server.clients)
    if (ws.bufferedAmount < 1_000_000) ws.send(line)
    else ws.terminate() // drop a slow client
