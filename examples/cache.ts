// A read-through cache on each member. GET /key reads a key, and DELETE /key invalidates it everywhere.
import { randomUUID } from 'node:crypto'
import { createServer } from 'node:http'
import { joinCluster, message } from 'skein'

const { LISTEN: listen = '127.0.0.1:7355', SEEDS = listen, SKEIN_SECRET: secret, PORT = '8080' } = process.env
const options = { listen, secret, seeds: SEEDS.split(',') }
const cluster = await joinCluster({ name: 'cache', ...options })
const cache = new Map<string, string>()
const forget = message<string>('cache.forget')
cluster.handle(forget, (key) => cache.delete(key))
setInterval(() => cache.clear(), 60_000) // an unreachable member misses invalidations

const server = createServer(({ method, url: key = '/' }, response) => {
  if (method === 'DELETE') {
    cache.delete(key)
    cluster.sendToAll(forget, key) // excludes this node
  } else if (!cache.has(key)) cache.set(key, randomUUID()) // simulates a database read
  response.end(cache.get(key))
})
server.listen(Number(PORT), '127.0.0.1', () => console.log('serving %j', server.address()))
cluster.beforeExit(() => new Promise((done) => server.close(() => done())))
for (const name of ['SIGTERM', 'SIGINT']) process.on(name, () => cluster.shutdown())
const { reason } = await cluster.closed
process.exit(reason === 'left' ? 0 : 1)
