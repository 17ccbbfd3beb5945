// An election, a lock and a cron task. Every member runs this program, but each of the three has one holder.
import { setTimeout as sleep } from 'node:timers/promises'
import cron from 'node-cron'
import { joinCluster, keepMajority } from 'skein'
import { cronCoordinator } from 'skein/locks'

const { LISTEN: listen = '127.0.0.1:7355', SEEDS = listen, SKEIN_SECRET: secret } = process.env
const downing = keepMajority({ stableAfterMs: 4000 })
const cluster = await joinCluster({ name: 'books', listen, secret, seeds: SEEDS.split(','), downing })
for (const name of ['SIGTERM', 'SIGINT'])
  process.on(name, () => cron.shutdown().then(() => cluster.shutdown()))

async function book(date: Date) {
  await using lock = await cluster.lock('account:42')
  console.log('booked', date.toISOString(), 'with fence', lock.fence) // send this token with writes
}
cron.setRunCoordinator(cronCoordinator(cluster))
cron.schedule('* * * * * *', ({ date }) => book(date), { name: 'book', distributed: true })

for await (const { fence, signal } of cluster.election('auditor')) {
  console.log('leading with fence', fence)
  while (!signal.aborted) await sleep(100) // simulates the leader's work
}
process.exit((await cluster.closed).reason === 'left' ? 0 : 1)
