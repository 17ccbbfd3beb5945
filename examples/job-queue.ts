// A job queue. Each input line is a job for the node WORKER, and waits while that node is down. Accepted jobs
// run in order, at least once. A job is lost only with this node's disk, or if its handler keeps throwing.
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { joinCluster, message } from 'skein'

const { LISTEN: listen = '127.0.0.1:7355', SEEDS = listen, SKEIN_SECRET: secret } = process.env
const { NODE_ID = 'a', WORKER = 'a' } = process.env
const options = { listen, secret, seeds: SEEDS.split(',') }
const cluster = await joinCluster({ name: 'jobs', nodeId: NODE_ID, dataDir: `data/${NODE_ID}`, ...options })
for (const name of ['SIGTERM', 'SIGINT']) process.on(name, () => cluster.shutdown())
cluster.closed.then(({ reason }) => process.exit(reason === 'left' ? 0 : 1))

const job = message<string>('job')
cluster.handle(job, (name) => sleep(100).then(() => console.log('done', name))) // simulates work
const queue = await cluster.session(WORKER, { durable: 'jobs' })
async function accept(line: string) {
  queue.send(job, line)
  await queue.stored()
  console.log('accepted', line)
}
for await (const line of createInterface(process.stdin))
  await accept(line).catch(({ code }) => console.log('refused', line, code))
