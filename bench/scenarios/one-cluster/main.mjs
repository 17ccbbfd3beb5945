// Runs real processes through seed restarts, partitions, differing seed orders and the loss of a majority.
// Reports the time until there is one cluster again, and whether a singleton ever had two owners. Exits with
// 1 if a target is missed.
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '../../../dist/lab/live/free-ports.js'
import { HostNetwork, noHostNetwork } from '../../../dist/lab/live/host-network.js'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { Fleet } from './fleet.mjs'

const CASES = {
  'restart-1s': () => restart(1000),
  'restart-60s': () => restart(60_000),
  'restart-without-disk': () => restart(1000, false),
  'restart-without-disk-on-hosts': (run) => restartOnHosts([1000, 30_000, 0][(run - 1) % 3]),
  'restart-all': () => restartAll(),
  'seed-cut-off': () => cut(5, [0]),
  'seeds-smaller-side': () => cut(7, [0, 1, 2]),
  together: (run) => together(2 + (run % 6)),
  'majority-dead': () => majorityDead(),
  'majority-dead-on-hosts': () => majorityDeadOnHosts(),
  'majority-silent': () => majoritySilent(),
  'majority-silent-by-word': () => majoritySilent(true),
}

const HELP = `usage: npm run bench -- one-cluster [options]

  --cases <list>  ${Object.keys(CASES).join(', ')}
  --runs <n>      of each (default: 1)
  --discovery     cases on separate hosts use contact points (three required) instead of seeds
  --json          one JSON object per line
`
const flags = readFlags(
  process.argv.slice(2),
  {
    cases: { type: 'string', default: Object.keys(CASES).join() },
    runs: { type: 'string', default: '1' },
    discovery: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
  HELP,
)
const runs = number('runs', flags.runs, 1, 1000, true)
const PORT = 7355
const CONTACT_PORT = 7626
const FORM_MS = 30_000
const CUT_MS = 45_000
/** Twice the removal margin, plus the additional wait of units. */
const OWNED_MS = 60_000

if (!flags.json) process.stdout.write(`${machineText(describeMachine())}\n`)
let isMet = true
for (const name of list('cases', flags.cases, Object.keys(CASES))) {
  for (let run = 1; run <= runs; run += 1) {
    const { barMs, ms, fleet, foundingsMax = 1, ...more } = await CASES[name](run)
    // An overlap is only visible once the singleton runs again.
    const ownedMs = await fleet.until(() => fleet.hasOwner(), OWNED_MS)
    const owners = fleet.doubleOwners()
    await fleet.close()
    more.network?.close()
    delete more.network
    const met =
      ms !== undefined &&
      ms <= barMs &&
      ownedMs !== undefined &&
      owners.length === 0 &&
      fleet.foundings <= foundingsMax
    isMet &&= met
    print({
      case: name,
      run,
      ms: ms ?? null,
      barMs,
      ownedMs: ownedMs ?? null,
      doubleOwners: owners,
      foundings: fleet.foundings,
      ...more,
      met,
    })
  }
}
process.exit(isMet ? 0 : 1)

async function restart(afterMs, hasDisk = true) {
  const fleet = new Fleet()
  const [port] = await freePorts(1)
  const seeds = [`127.0.0.1:${port}`]
  const first = fleet.start({ nodeId: 'a', listen: seeds[0], seeds }, { hasDisk })
  for (const nodeId of ['b', 'c']) fleet.start({ nodeId, listen: '127.0.0.1:0', seeds }, { hasDisk })
  await form(fleet)
  await fleet.crash(first, afterMs)
  // On loopback, a sole seed without a disk founds a cluster at once, and then merges.
  const foundingsMax = hasDisk ? 1 : 2
  return { fleet, foundingsMax, barMs: 10_000, ms: await fleet.until(() => fleet.isOne(), 60_000) }
}

async function restartOnHosts(afterMs) {
  const { network, fleet } = await hosts(3, { seedHosts: [0], hasDisk: false })
  await fleet.crash(fleet.nodes[0], afterMs)
  return { network, fleet, barMs: 10_000, ms: await fleet.until(() => fleet.isOne(), 60_000) }
}

async function hosts(count, { seedHosts = [0, 1, 2], hasDisk = true } = {}) {
  const missing = noHostNetwork()
  if (missing !== undefined) throw new Error(missing)
  const network = await HostNetwork.open(count)
  const fleet = new Fleet((host, words) => network.command(host, words))
  const seeds = seedHosts.map((host) => `${network.address(host)}:${PORT}`)
  const contactPoints = Array.from({ length: count }, (_, host) => `${network.address(host)}:${CONTACT_PORT}`)
  for (const [host, listen] of contactPoints.entries()) {
    const way = flags.discovery ? { contactPoints, management: { listen } } : { seeds }
    fleet.start({ nodeId: `host-${host}`, listen: `${network.address(host)}:${PORT}`, ...way }, { hasDisk })
  }
  await form(fleet)
  return { network, fleet }
}

async function cut(count, away) {
  const { network, fleet } = await hosts(count)
  const others = fleet.nodes.map(({ index }) => index).filter((host) => !away.includes(host))
  network.cut(away, others)
  await sleep(CUT_MS)
  network.heal()
  return { network, fleet, barMs: 15_000, ms: await fleet.until(() => fleet.isOne(), 60_000) }
}

async function together(count) {
  const fleet = new Fleet()
  const ports = await freePorts(count)
  for (const port of ports) {
    const seeds = [port, ...ports.filter((other) => other !== port)].map((each) => `127.0.0.1:${each}`)
    fleet.start({ nodeId: `n${port}`, listen: seeds[0], seeds })
  }
  return { fleet, nodes: count, barMs: 15_000, ms: await fleet.until(() => fleet.isOne(), 30_000) }
}

async function restartAll() {
  const { fleet } = await together(5)
  await form(fleet)
  await Promise.all(fleet.nodes.map((node) => fleet.crash(node, 1000)))
  return { fleet, foundingsMax: 2, barMs: 15_000, ms: await fleet.until(() => fleet.isOne(), 30_000) }
}

/** Kills three of five processes permanently, including the first seed. */
async function majorityDead() {
  const fleet = new Fleet()
  const ports = await freePorts(5)
  const seeds = ports.slice(0, 3).map((port) => `127.0.0.1:${port}`)
  for (const port of ports) fleet.start({ nodeId: `n${port}`, listen: `127.0.0.1:${port}`, seeds })
  await form(fleet)
  return killMost(fleet)
}

async function majorityDeadOnHosts() {
  const { network, fleet } = await hosts(5)
  return { network, ...(await killMost(fleet)) }
}

async function killMost(fleet) {
  await Promise.all(fleet.nodes.slice(0, 3).map((node) => fleet.crash(node)))
  return recover(fleet, 60_000)
}

/** The survivors form a cluster unaided. The singleton needs an override, because the lost voters had disks. */
async function recover(fleet, barMs, needsOverride = true) {
  const rest = fleet.nodes.slice(3)
  const ms = await fleet.until(() => fleet.isOne(rest), barMs + 20_000)
  if (needsOverride) rest[0].process.send('found')
  return { fleet, barMs, ms, foundingsMax: 2 }
}

/** The majority's hosts drop all packets, so the survivors cannot tell a crash from a partition. */
async function majoritySilent(byOperator = false) {
  const { network, fleet } = await hosts(5)
  network.cut([0, 1, 2], [3, 4])
  await Promise.all(fleet.nodes.slice(0, 3).map((node) => fleet.crash(node)))
  const rest = fleet.nodes.slice(3)
  if (byOperator) {
    const hasMissed = ({ members }) => members.filter(({ isWell }) => !isWell).length === 3
    await fleet.until(() => rest.every(hasMissed), 15_000)
    rest[0].process.kill('SIGUSR2')
  }
  const barMs = byOperator ? 5000 : 150_000
  return { network, ...(await recover(fleet, barMs, !byOperator)) }
}

async function form(fleet) {
  if ((await fleet.until(() => fleet.isOne(), FORM_MS)) === undefined)
    throw new Error('the nodes do not form a cluster')
  // Let the singleton start and the views converge.
  await sleep(2000)
}

function print(result) {
  if (flags.json) return void process.stdout.write(`${JSON.stringify(result)}\n`)
  const { case: name, run, ms, barMs, ownedMs, doubleOwners, foundings, met } = result
  const time = ms === null ? 'never one cluster' : `one cluster after ${(ms / 1000).toFixed(1)} s`
  const owned = ownedMs === null ? 'no owner' : `an owner ${(ownedMs / 1000).toFixed(1)} s later`
  const owners =
    doubleOwners.length === 0 ? 'never two owners' : `two owners: ${JSON.stringify(doubleOwners)}`
  process.stdout.write(
    `${name} ${run}: ${time} (<= ${barMs / 1000} s), ${foundings} founded, ${owned}, ${owners}: ${met ? 'met' : 'NOT MET'}\n`,
  )
}
