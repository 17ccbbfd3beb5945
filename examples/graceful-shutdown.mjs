/**
 * A web service that ends well. On SIGTERM it leaves the cluster: other members send it nothing new from then on, every request that it has
 * accepted is answered, and the process ends with 0. When the cluster has removed it instead, it ends with 1, for a supervisor to start it again.
 *
 *   npm run build && node examples/graceful-shutdown.mjs
 */
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { joinCluster, keepMajority } from 'skein'

const { LISTEN = '127.0.0.1:7355', SEEDS = LISTEN, PORT = '8080' } = process.env

// The first signal asks, a second one ends the process at once.
const stop = new AbortController()
const onSignal = () => (stop.signal.aborted ? process.exit(1) : stop.abort())
for (const name of ['SIGTERM', 'SIGINT']) process.on(name, onSignal)

const cluster = await joinCluster({
  name: 'shop',
  listen: LISTEN,
  seeds: SEEDS.split(','),
  downing: keepMajority(),
  signal: stop.signal, // it may come before this node is a member
}).catch((error) => {
  console.log(error.message)
  process.exit(stop.signal.aborted ? 0 : 1)
})

const server = createServer(async (_request, response) => {
  await sleep(500) // stands for work
  response.end(`${cluster.self.nodeId}, one of ${cluster.state.members.length}\n`)
})
server.listen(Number(PORT), '127.0.0.1', () => console.log(`serving on ${server.address().port}`))

// The cluster waits for it, at most 10 s, before this node is removed.
cluster.beforeExit(async () => {
  const answered = new Promise((done) => server.close(done))
  // A browser's connection stays open after its last answer unless it is closed from here.
  const sweep = setInterval(() => server.closeIdleConnections(), 100)
  await answered
  clearInterval(sweep)
  console.log('every request is answered')
})

stop.signal.addEventListener('abort', () => {
  console.log('leaving')
  cluster.shutdown({ timeoutMs: 20_000 })
})

const { reason } = await cluster.closed
console.log('ended:', reason)
process.exit(reason === 'left' ? 0 : 1)
