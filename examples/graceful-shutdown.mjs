/**
 * A web service with a graceful shutdown. On SIGTERM it finishes its requests, leaves the cluster and exits
 * with 0. If the cluster removes it instead, it exits with 1, so that a supervisor restarts it.
 *
 *   npm run build && node examples/graceful-shutdown.mjs
 */
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { joinCluster } from 'skein'

const { LISTEN = '127.0.0.1:7355', SEEDS = LISTEN, SKEIN_SECRET, PORT = '8080' } = process.env

// The first signal starts the shutdown. A second one exits at once.
const stop = new AbortController()
const onSignal = () => (stop.signal.aborted ? process.exit(1) : stop.abort())
for (const name of ['SIGTERM', 'SIGINT']) process.on(name, onSignal)

const cluster = await joinCluster({
  name: 'shop',
  listen: LISTEN,
  secret: SKEIN_SECRET,
  seeds: SEEDS.split(','),
  signal: stop.signal, // a signal may arrive during the join
}).catch((error) => {
  console.log(error.message)
  process.exit(stop.signal.aborted ? 0 : 1)
})

const server = createServer(async (_request, response) => {
  await sleep(500) // simulates work
  response.end(`${cluster.self.nodeId}, one of ${cluster.state.members.length}\n`)
})
server.listen(Number(PORT), '127.0.0.1', () => console.log(`serving on ${server.address().port}`))

// The node waits for this task before it exits, within the shutdown deadline.
cluster.beforeExit(async () => {
  const answered = new Promise((done) => server.close(done))
  // Keep-alive connections would otherwise hold the server open.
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
