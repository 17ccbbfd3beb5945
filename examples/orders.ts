// Typed requests: GET /7 fetches order 7 from any member. On SIGTERM, accepted requests still complete.
import { createServer } from 'node:http'
import { type Cluster, joinCluster, message } from 'skein'
import { z } from 'zod'

const { LISTEN: listen = '127.0.0.1:7355', SEEDS = listen, SKEIN_SECRET: secret, PORT = '8080' } = process.env
const Order = z.object({ id: z.int(), from: z.string() })
const getOrder = message('order.get', { input: Order.pick({ id: true }), output: Order })
const setup = (node: Cluster) => node.handle(getOrder, ({ id }) => ({ id, from: node.self.nodeId }))
const options = { listen, secret, seeds: SEEDS.split(',') }
const cluster = await joinCluster({ name: 'orders', setup, ...options })
const orders = cluster.router({ strategy: 'roundRobin' })

const server = createServer((request, response) => {
  if (request.url === '/ready') return response.writeHead(cluster.health().ready ? 200 : 503).end()
  orders.request(getOrder, { id: Number(request.url?.slice(1)) }, { idempotent: true }).then(
    (order) => response.end(JSON.stringify(order)),
    ({ code }) => response.writeHead(code === 'ERR_SKEIN_INVALID_MESSAGE' ? 400 : 503).end(code),
  )
})
server.listen(Number(PORT), '127.0.0.1', () => console.log('serving %j', server.address()))
cluster.beforeExit(() => new Promise((done) => server.close(() => done())))
for (const name of ['SIGTERM', 'SIGINT']) process.on(name, () => cluster.shutdown())
const { reason } = await cluster.closed
process.exit(reason === 'left' ? 0 : 1)
