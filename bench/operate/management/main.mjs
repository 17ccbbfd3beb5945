// Measures the management server with many event subscribers, and under malformed requests.
import { once } from 'node:events'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { launchNode, startRemote, terminate } from '../../lib/launch.mjs'
import { renderTargets, target } from '../../lib/target.mjs'
import { FOLLOWERS, measureSubscribers } from './subscriber-cost.mjs'

const HOSTS = ['uws', 'http']
const HELP = `npm run bench -- management [options]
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
const SLOW_CLIENTS = 200
/** Differs from the ordinary client's address, because rate limits apply per address. */
const ATTACKER = '127.0.0.2'

if (!values.json) process.stdout.write(`${machineText(describeMachine())}\n`)
const loads = await measureSubscribers(hosts, seconds)
for (const [at, host] of hosts.entries()) {
  const result = {
    host,
    followers: FOLLOWERS,
    loads: loads[at],
    ...(await attacked(host)),
    load: describeMachine().load,
  }
  if (values.json) process.stdout.write(`${JSON.stringify(result)}\n`)
  else process.stdout.write(`\n${host}${renderTargets(targetsOf(result))}`)
}

async function attacked(host) {
  const server = await startRemote(
    new URL('server.mjs', import.meta.url),
    { host, token: TOKEN },
    { execArgv: ['--expose-gc'] },
  )
  const { port } = await server.ready
  const user = await startRemote(new URL('observer.mjs', import.meta.url), { port, perSecond: 100 })
  await new Promise((over) => setTimeout(over, 5000))
  const quiet = await user.call('report')
  // A first run makes the one-time allocations, so that they do not count as growth.
  await attack(port)
  const before = await settled(server)
  const loris = await startRemote(new URL('loris.mjs', import.meta.url), {
    port,
    count: SLOW_CLIENTS,
    from: ATTACKER,
  })
  await user.call('report')
  const { sent, successes, tookMs } = await attack(port)
  const meanwhile = await user.call('report')
  const { closed } = await loris.call('report')
  await terminate(loris)
  const after = await settled(server)
  await terminate(user)
  await terminate(server)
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
  return server.call('state')
}

async function attack(port) {
  const attacker = launchNode(new URL('attack.mjs', import.meta.url), {
    port,
    count: attacks,
    huge: Math.ceil(attacks / 100),
    from: ATTACKER,
  })
  await once(attacker, 'message')
  const [{ outcomes, sent, tookMs }] = await once(attacker, 'message')
  await terminate(attacker)
  const successes = Object.values(outcomes).flatMap((outcome) =>
    Object.entries(outcome).filter(([how]) => how.split(',').some((status) => status.startsWith('2'))),
  )
  return { sent, tookMs, successes: successes.reduce((sum, [, count]) => sum + count, 0) }
}

function targetsOfLoad({ form, perSecond, coreShare, tellingShare, receivedShare }) {
  return [
    target(`${form}, ${perSecond}/s to ${FOLLOWERS}: CPU of one core`, '<= 20%', 100 * coreShare),
    target('  excluding event generation', '<= 20%', 100 * tellingShare, false),
    target('  events received', '>= 98%', 100 * receivedShare),
  ]
}

function targetsOf(result) {
  const { loads, quiet, meanwhile, heapGrowthBytes, successes, members } = result
  return [
    ...loads.flatMap(targetsOfLoad),
    target('answers to an ordinary user, p99, undisturbed', '<= 50ms', quiet.p99, false),
    target(`the same under ${result.malformed} malformed requests`, '<= 50ms', meanwhile.p99),
    target('requests of the ordinary user that failed', '<= 0', failuresOf(meanwhile)),
    target('malformed requests that succeeded', '<= 0', successes + (1 - members)),
    target('heap growth after garbage collection', '<= 1MB', heapGrowthBytes / 1e6),
  ]
}

function failuresOf({ failures }) {
  return Object.values(failures).reduce((sum, count) => sum + count, 0)
}
