// Measures the management server with many event subscribers, and under malformed requests.
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { bar } from '../../lib/target.mjs'
import { renderBars } from '../../messaging/transport/table.mjs'
import { start } from './children.mjs'
import { FOLLOWERS, followed } from './followed.mjs'

const HOSTS = ['uws', 'http']
const HELP = `npm run bench:management [-- options]
  --json           one line of JSON for each host instead of the table
  --hosts a,b      default ${HOSTS.join(',')}
  --seconds N      rounds of a second for each host and load, default 10
  --attacks N      malformed requests, default 10000
`
const values = readFlags(
  process.argv.slice(2),
  {
    json: { type: 'boolean', default: false },
    hosts: { type: 'string', default: HOSTS.join(',') },
    seconds: { type: 'string', default: '10' },
    attacks: { type: 'string', default: '10000' },
  },
  HELP,
)
const hosts = list('hosts', values.hosts, HOSTS)
const seconds = number('seconds', values.seconds, 1, 600, true)
const attacks = number('attacks', values.attacks, 100, 1_000_000, true)

const TOKEN = 'a-token-of-the-bench'
const DAWDLERS = 200
/** Differs from the ordinary client's address, because rate limits apply per address. */
const ATTACKER = '127.0.0.2'

if (!values.json) process.stdout.write(`${machineText(describeMachine())}\n`)
const loads = await followed(hosts, seconds)
for (const [at, host] of hosts.entries()) {
  const result = {
    host,
    followers: FOLLOWERS,
    loads: loads[at],
    ...(await attacked(host)),
    load: describeMachine().load,
  }
  if (values.json) process.stdout.write(`${JSON.stringify(result)}\n`)
  else process.stdout.write(`\n${host}${renderBars(barsOf(result))}`)
}

async function attacked(host) {
  const server = await start('server', { host, token: TOKEN }, ['--expose-gc'])
  const { port } = server.ready
  const user = await start('observer', { port, perSecond: 100 })
  await new Promise((over) => setTimeout(over, 5000))
  const quiet = await user.ask()
  // A first run makes the one-time allocations, so that they do not count as growth.
  await attack(port)
  const before = await settled(server)
  const loris = await start('loris', { port, count: DAWDLERS, from: ATTACKER })
  await user.ask()
  const { sent, successes, tookMs } = await attack(port)
  const meanwhile = await user.ask()
  const { closed } = await loris.ask()
  await loris.end()
  const after = await settled(server)
  await user.end()
  await server.end()
  return {
    malformed: sent,
    malformedPerSecond: (1000 * sent) / tookMs,
    /** Malformed or unauthorized requests that got a 2xx response. */
    successes,
    dawdlersClosed: closed,
    members: after.members,
    quiet,
    meanwhile,
    heapGrowthBytes: after.heapUsed + after.external - before.heapUsed - before.external,
    rssGrowthBytes: after.rss - before.rss,
  }
}

/** Waits until the buffers of closed connections are released, then reads the server's state. */
async function settled(server) {
  await new Promise((over) => setTimeout(over, 2000))
  return server.ask({ ask: 'state' })
}

async function attack(port) {
  const attacker = await start('attack', {
    port,
    count: attacks,
    huge: Math.ceil(attacks / 100),
    from: ATTACKER,
  })
  const { outcomes, sent, tookMs } = await attacker.ask()
  await attacker.end()
  const successes = Object.values(outcomes).flatMap((outcome) =>
    Object.entries(outcome).filter(([how]) => how.split(',').some((status) => status.startsWith('2'))),
  )
  return { sent, tookMs, successes: successes.reduce((sum, [, count]) => sum + count, 0) }
}

function barsOfLoad({ form, perSecond, coreShare, tellingShare, receivedShare }) {
  return [
    bar(`${form}, ${perSecond}/s to ${FOLLOWERS}: CPU of one core`, '<= 20%', 100 * coreShare),
    bar('  without the making of the events', '<= 20%', 100 * tellingShare, false),
    bar('  events received', '>= 98%', 100 * receivedShare),
  ]
}

function barsOf(result) {
  const { loads, quiet, meanwhile, heapGrowthBytes, successes, members } = result
  return [
    ...loads.flatMap(barsOfLoad),
    bar('answers to an ordinary user, p99, undisturbed', '<= 50ms', quiet.p99, false),
    bar(`the same under ${result.malformed} malformed requests`, '<= 50ms', meanwhile.p99),
    bar('requests of the ordinary user that failed', '<= 0', failuresOf(meanwhile)),
    bar('malformed requests that were obeyed', '<= 0', successes + (1 - members)),
    bar('memory kept after them, without garbage', '<= 1MB', heapGrowthBytes / 1e6),
  ]
}

function failuresOf({ failures }) {
  return Object.values(failures).reduce((sum, count) => sum + count, 0)
}
