// Measures `requestAll` to 1,000 members, shortly after ten of them were killed.
import { setTimeout as sleep } from 'node:timers/promises'
import { joinAsMember } from '../../../dist/cluster/join-as-member.js'
import { Places } from '../../../dist/lab/load/places.js'
import { manual, text } from '../../../dist/node/index.js'
import { number, readFlags } from '../../lib/flags.mjs'
import { startRemote } from '../../lib/launch.mjs'
import { median } from '../../lib/statistics.mjs'

const HELP = `npm run bench -- request-all [--nodes 1000] [--killed 10] [--after-ms 20] [--rounds 3] [--direct] [--tcp]

The caller runs in one process, the surviving members in two, and the victims in another. Each round starts
the victims, waits for convergence and calls requestAll. It then kills them, and calls again after --after-ms.
The first call also has to open its connections.
--direct asks without delegates; --tcp keeps messages off Unix sockets, as between hosts.
`
const flags = readFlags(
  process.argv.slice(2),
  {
    nodes: { type: 'string', default: '1000' },
    killed: { type: 'string', default: '10' },
    'after-ms': { type: 'string', default: '20' },
    rounds: { type: 'string', default: '3' },
    direct: { type: 'boolean' },
    tcp: { type: 'boolean' },
  },
  HELP,
)
const count = number('nodes', flags.nodes, 8, 1500, true)
const killed = number('killed', flags.killed, 1, Math.floor(count / 4), true)
const afterMs = number('after-ms', flags['after-ms'], 0, 60_000)
const rounds = number('rounds', flags.rounds, 1, 20, true)
const WAIT_MS = 300_000
const TARGET_MS = 1000

const places = await Places.open(undefined, count, [])
const [own] = places.take(0, 1)
const options = { name: 'request-all', seeds: [own.listen], joinTimeoutMs: WAIT_MS, unixSockets: !flags.tcp }
const caller = await joinAsMember({ ...options, ...own, downing: manual() })
caller.handle('who', () => own.nodeId)
const started = []

async function start(nodes) {
  const host = await startRemote(new URL('host.mjs', import.meta.url))
  started.push(host)
  await host.call('run', { cmd: 'start', places: nodes, options })
  return host
}

/** Waits until all views have converged, then up to 10 s until the hosts use less than one core together. */
async function settle(hosts) {
  const all = async (cmd) =>
    (await Promise.all(hosts.map((host) => host.call('run', { cmd, count })))).reduce((a, b) => a + b)
  let usedMs = await all('agree')
  await caller.until(({ members, unreachable }) => members.length === count && unreachable.length === 0, {
    timeoutMs: WAIT_MS,
  })
  for (let second = 0; second < 10; second++) {
    await sleep(1000)
    const before = usedMs
    usedMs = await all('look')
    if (usedMs - before < 1000) return
  }
}

/** Total CPU time of these processes, in ms. */
async function usedBy(hosts) {
  const each = await Promise.all(hosts.map((host) => host.call('run', { cmd: 'look' })))
  return each.reduce((a, b) => a + b)
}

/** Measures one `requestAll`. `usedMs` is the hosts' CPU time just before it. */
async function ask(what, hosts, usedMs) {
  const [startedMs, usage] = [performance.now(), process.cpuUsage()]
  const answers = caller.requestAll('who', '', {
    timeoutMs: 30_000,
    ...(flags.direct && { directMax: count }),
  })
  const times = []
  try {
    for await (const { member, value } of answers) {
      if (text(value) !== member.nodeId) throw new Error(`the answer of ${member.nodeId} is ${text(value)}`)
      times.push(performance.now() - startedMs)
    }
  } catch (error) {
    if (error.silent === undefined) throw error
  }
  const endMs = performance.now() - startedMs
  const { user, system } = process.cpuUsage(usage)
  const othersMs = (await usedBy(hosts)) - usedMs
  const reasons = answers.silent.map(({ reason }) => reason)
  const told = [...new Set(reasons)].map(
    (reason) => `${reasons.filter((one) => one === reason).length} ${reason}`,
  )
  const lanes = caller.peers().filter((peer) => peer.lanes?.length > 0).length
  const ms = (value) => `${Math.round(value)} ms`
  console.log(
    `${what.padEnd(16)} ${times.length} answers, p50 ${ms(median(times))}, all after ${ms(times.at(-1))}; ` +
      `silent: ${told.join(', ') || 'none'}; ended after ${ms(endMs)}; caller: ${ms((user + system) / 1000)} CPU, lanes to ${lanes}; others: ${ms(othersMs)} CPU`,
  )
  return (
    times.length === count - killed &&
    times.at(-1) <= TARGET_MS &&
    reasons.filter((one) => one === 'unreachable').length === killed
  )
}

try {
  const steady = count - killed - 1
  const halves = [places.take(0, steady >> 1), places.take(0, steady - (steady >> 1))]
  const doomed = places.take(0, killed)
  const forming = Promise.all(halves.map((nodes) => start(nodes)))
  let met = 0
  for (let round = 0; round < rounds; round++) {
    const [hosts, victim] = await Promise.all([forming, start(doomed)])
    await settle([...hosts, victim])
    await ask(round === 0 ? 'first ever' : 'all alive', hosts, await usedBy(hosts))
    await settle([...hosts, victim])
    const usedMs = await usedBy(hosts)
    victim.kill('SIGKILL')
    await victim.ended
    await sleep(afterMs)
    if (await ask(`${killed} killed`, hosts, usedMs)) met += 1
  }
  console.log(
    `${count - killed} answers within ${TARGET_MS} ms, and ${killed} reasons: in ${met} of ${rounds} rounds`,
  )
  process.exitCode = met === rounds ? 0 : 1
} finally {
  for (const host of started) host.kill('SIGKILL')
  await caller.close()
}
