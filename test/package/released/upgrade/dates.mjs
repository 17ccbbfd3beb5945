// One member, on either release. On command it sends a date to a peer in a call, a topic or a durable session, and it
// reports each date that it receives. The argument is its configuration in JSON.
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { z } from 'zod'

const { library, peer, ...options } = JSON.parse(process.argv[2])
const { joinCluster, keepMajority, message } = await import(pathToFileURL(library).href)

process.once('disconnect', () => process.exit(1))
const cluster = await joinCluster({ name: 'dates', downing: keepMajority(), ...options })
const report = (way) => (row) => void process.send({ way, ...row })
// The schema of the response strips a field and adds defaults. zod would refuse the second default as an input.
const fields = { id: z.number(), at: z.date(), tries: z.number().default(1) }
const echoes = [fields, { ...fields, email: z.email().default('') }].map((shape, at) =>
  message(`echo.${at}`, { output: z.object(shape) }),
)
const queued = message('queued')
const newsFor = (nodeId) => cluster.topic(message(`news.${nodeId}`))

for (const echo of echoes)
  cluster.handle(echo, (row) => {
    report('request')(row)
    return { ...row, passwordHash: 'x' }
  })
cluster.handle(queued, report('session'))
newsFor(options.nodeId).subscribe(report('topic'))

let session
async function open() {
  session ??= await cluster.session(peer, { durable: 'dates' })
  return session
}

const commands = {
  async queue(row) {
    ;(await open()).send(queued, row)
    await session.stored()
  },
  flush: async () => (await open()).flushed(),
  async call(row) {
    // The peer has started a moment ago.
    while (newsFor(peer).publish(row) === 0) await sleep(20)
    for (const echo of echoes) report('response')(await cluster.request(peer, echo, row))
  },
  async leave() {
    await cluster.shutdown()
    process.exit(0)
  },
}

process.on('message', async ({ command, id }) => {
  await commands[command]({ id, at: new Date(id) })
  process.send('done')
})
process.send('done')
