// Five processes with disks, each in its own network namespace, save counters and take locks while the
// cluster changes. The run fails if the callers' history shows a lost write, a stale read or two holders.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { HostNetwork, noHostNetwork } from '../../../dist/lab/live/host-network.js'
import { list, number, readFlags, usageError } from '../../lib/flags.mjs'
import { startRemote, terminate } from '../../lib/launch.mjs'
import { until } from '../../lib/until.mjs'
import { checkHistory } from './check.mjs'

const HELP = `Usage: npm run bench -- history [options]
  --plan <name>      faults: a partition, a pause and a crash of all nodes (default)
                     scale: 5, 1, 5, 0 and 5 nodes, with graceful stops
                     upgrade: a rolling upgrade from --with, back, and forward again
  --with <checkout>  a built checkout of an earlier release
  --entities <n>     counters (default: 1000)
`
const text = (value) => ({ type: 'string', default: value })
const flags = readFlags(
  process.argv.slice(2),
  { plan: text('faults'), with: text(), entities: text('1000') },
  HELP,
)
const [plan] = list('plan', flags.plan, ['faults', 'scale', 'upgrade'])
const entities = number('entities', flags.entities, 1, 10_000, true)
if (plan === 'upgrade' && flags.with === undefined) usageError('--plan upgrade needs --with')
if (noHostNetwork() !== undefined) usageError(noHostNetwork())

const ALL = [0, 1, 2, 3, 4]
const CURRENT = new URL('../../../dist/entries/index.js', import.meta.url).href
const EARLIER = flags.with && pathToFileURL(resolve(flags.with, 'dist/entries/index.js')).href
const folder = mkdtempSync(join(tmpdir(), 'skein-history-'))
const file = join(folder, 'history')
const network = await HostNetwork.open(ALL.length)
const nodes = new Map()
const ungraceful = []
process.on('exit', () => {
  network.close()
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
})

const addressOf = (host) => `${network.address(host)}:7355`
const askAll = (...call) => Promise.all([...nodes.values()].map((node) => node.call(...call)))
const whole = () => until(async () => !(await askAll('isWhole', nodes.size)).includes(false), 'one cluster')
const incrementAll = () => [...nodes.values()][0].call('callAll', 'increment')

async function start(hosts, library = CURRENT) {
  const stableAfterMs = plan === 'faults' ? 7000 : undefined
  const common = { library, file, entities, stableAfterMs, seeds: [0, 1, 2].map(addressOf) }
  const startOne = async (host) => {
    const own = { nodeId: `n${host}`, listen: addressOf(host), dataDir: join(folder, `n${host}`) }
    const wrap = (words) => network.command(host, words)
    nodes.set(
      host,
      await startRemote(new URL('./node.mjs', import.meta.url), { ...common, ...own }, { wrap }),
    )
  }
  await Promise.all(hosts.map(startOne))
  await whole()
}

async function stop(hosts, isGraceful = true) {
  const stopOne = async (host) => {
    const node = nodes.get(host)
    nodes.delete(host)
    const closed = isGraceful ? await node.call('shutdown') : undefined
    if (closed !== undefined && closed.reason !== 'left') ungraceful.push(`n${host}: ${closed.detail}`)
    await terminate(node)
  }
  await Promise.all(hosts.map(stopOne))
}

/** Waits until `host` sees only `size` members, and all counters have answered there. */
async function failover(host, size) {
  await until(() => nodes.get(host).call('isWhole', size), 'the removal')
  await nodes.get(host).call('callAll', 'increment')
}

const PLANS = {
  async faults() {
    network.cut([0, 1], [2, 3, 4])
    await failover(2, 3)
    network.heal()
    await whole()
    nodes.get(2).kill('SIGSTOP')
    await failover(3, 4)
    nodes.get(2).kill('SIGCONT')
    await whole()
    await stop(ALL, false)
    // A minority forms a cluster first, and gets requests.
    await start([0, 1])
    await sleep(2000)
    await start([2, 3, 4])
  },
  async scale() {
    await stop([0, 1, 3, 4])
    await incrementAll()
    await start([0, 1, 3, 4])
    await incrementAll()
    await stop(ALL)
    await start(ALL)
  },
  async upgrade() {
    for (const library of [CURRENT, EARLIER, CURRENT]) {
      for (const host of ALL) {
        await stop([host])
        await start([host], library)
      }
      await incrementAll()
      console.log(`all run ${library === CURRENT ? 'this' : 'the earlier'} release: ${await askAll('basis')}`)
    }
  },
}

await start(ALL, plan === 'upgrade' ? EARLIER : CURRENT)
await incrementAll()
await PLANS[plan]()
const finalMs = Number(process.hrtime.bigint()) / 1e6
await nodes.get(0).call('callAll', 'read')
await stop(ALL, false)

const history = readFileSync(file, 'utf8')
  .split('\n')
  .slice(0, -1)
  .map((line) => JSON.parse(line))
const failures = history.filter(({ type }) => type === 'failure')
const violations = checkHistory(history, entities, finalMs)
const writes = history.filter(({ type }) => type === 'increment').length
for (const line of [...ungraceful, ...failures.slice(0, 3).map(({ why }) => why)]) console.log(line)
console.log(
  JSON.stringify({
    writes,
    ...violations,
    failedRequests: failures.length,
    ungracefulStops: ungraceful.length,
  }),
)
// Requests may fail in a fault, and on an earlier release while it leaves.
const isSmooth = plan !== 'scale' || failures.length + ungraceful.length === 0
process.exit(isSmooth && Object.values(violations).every((count) => count === 0) ? 0 : 1)
