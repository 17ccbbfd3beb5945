// Every member runs this. One leads, one at a time holds the lock, and each second of the task runs on one of them.
import { setTimeout as sleep } from 'node:timers/promises'
import cron from 'node-cron'
import { joinCluster, keepMajority } from 'skein'
import { cronCoordinator } from 'skein/locks'

const { LISTEN: listen = '127.0.0.1:7355', SEEDS = listen } = process.env
const downing = keepMajority({ stableAfterMs: 4000 })
const cluster = await joinCluster({ name: 'books', listen, seeds: SEEDS.split(','), downing })
for (const name of ['SIGTERM', 'SIGINT'])
  process.on(name, () => cron.shutdown().then(() => cluster.shutdown()))

async function book(date: Date) {
  await using lock = await cluster.lock('account:42')
  console.log('booked', date.toISOString(), 'with fence', lock.fence) // write it along: the database refuses a lower one
}
cron.setRunCoordinator(cronCoordinator(cluster))
cron.schedule('* * * * * *', ({ date }) => book(date), { name: 'book', distributed: true })

for await (const { fence, signal } of cluster.election('auditor')) {
  console.log('leading with fence', fence)
  while (!signal.aborted) await sleep(100) // the work of the leader
}
process.exit((await cluster.closed).reason === 'left' ? 0 : 1)
