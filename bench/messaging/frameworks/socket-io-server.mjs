// One Socket.IO server with the adapter under test.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Server } from 'socket.io'
import { until } from '../../lib/until.mjs'
import { latencyOf, nodeOptions, PAYLOAD, paced, rateOf, skein } from './measure.mjs'

const BATCH = 200
const ASKED_PER_SECOND = 100
let io

const ADAPTERS = {
  async skein({ ports, index }) {
    const cluster = await (await skein()).joinCluster(await nodeOptions(ports, index))
    return (await skein('socket.io')).createAdapter(cluster)
  },
  async redis({ brokerPort }) {
    const { Redis } = await import('ioredis')
    const client = new Redis(brokerPort, '127.0.0.1')
    const { createAdapter } = await import('@socket.io/redis-adapter')
    return createAdapter(client, client.duplicate(), { publishOnSpecificResponseChannel: true })
  },
  cluster: async () => (await import('@socket.io/cluster-adapter')).createAdapter(),
}

const ASKING = {
  fetchSockets: () => io.fetchSockets(),
  serverSideEmitWithAck: () => io.serverSideEmitWithAck('ask', PAYLOAD),
  emitWithAck: () => io.timeout(5000).emitWithAck('ask', PAYLOAD),
}

export async function start(setup) {
  const http = createServer().listen({ port: 0, host: '127.0.0.1', exclusive: true })
  await once(http, 'listening')
  io = new Server(http, { adapter: await ADAPTERS[setup.kind](setup) })
  io.on('ask', (value, ack) => ack(value))
  io.on('connection', (socket) => {
    socket.join('all')
    socket.on('pass', (to, value) => io.to(to).emit('passed', value))
  })
  return `http://127.0.0.1:${http.address().port}`
}

export const awaitOthers = () => until(async () => (await io.fetchSockets()).length === 3, 'three clients')

export const latency = (name, forMs) => latencyOf(ASKING[name], forMs)

/** Broadcast throughput. A batch counts once its last message is acknowledged. */
export async function rate(room, forMs) {
  const batch = () => {
    for (let sent = 1; sent < BATCH; sent++) io.to(room).emit('news', PAYLOAD)
    return io.to(room).timeout(60_000).emitWithAck('ask', PAYLOAD)
  }
  const { count, perSecond } = await rateOf(batch, forMs, 2)
  return { count: BATCH * count, perSecond: BATCH * perSecond }
}

export async function load({ forMs, broadcastsPerSecond }) {
  const broadcasting = paced(async () => io.emit('counted', PAYLOAD), broadcastsPerSecond, forMs)
  const asking = Object.entries(ASKING).map(async ([name, ask]) => [
    name,
    await paced(ask, ASKED_PER_SECOND, forMs),
  ])
  return { ...Object.fromEntries(await Promise.all(asking)), broadcasts: (await broadcasting).calls }
}
