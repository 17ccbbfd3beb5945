// Runs real skein and Serf agents under the conditions of `skein accuracy --quick`, beside their simulation.
import { spawnSync } from 'node:child_process'
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { getPriority } from 'node:os'
import { AT_EQUAL_TIME } from '../../../../dist/lab/accuracy/protocols/protocols.js'
import { SHIPPED } from '../../../../dist/lab/accuracy/scenarios.js'
import { HostNetwork, noHostNetwork } from '../../../../dist/lab/live/host-network.js'
import { list, number, readFlags, usageError } from '../../../lib/flags.mjs'
import { startSerf, startSkein } from './agents.mjs'
import { compare } from './compare.mjs'
import { RealCluster, runReal } from './real.mjs'
import { EXPERIMENTS, faultsByRun } from './simulated.mjs'
import { comparisonTable } from './table.mjs'

const { tuning } = AT_EQUAL_TIME.skein
const SYSTEMS = [
  { name: 'skein', model: 'skein', start: startSkein },
  { name: 'skein-3', model: 'skein', tuning, start: (agent) => startSkein(agent, tuning) },
  // A Serf agent contains no application.
  { name: 'Serf', model: 'memberlist', start: startSerf, skips: 'blocked application' },
]
const LOGS = new URL('../../../results/real-agents.jsonl', import.meta.url)
const CONDITIONS = Object.keys(EXPERIMENTS).map((name) => name.replace(' ', '-'))
const HELP = `npm run bench -- real-agents [options]
  --runs N          runs per condition, of about a minute each, default 3
  --conditions a,b  default ${CONDITIONS}
  --tuned           run skein-3, with three observers and a freeze tolerance, instead of the defaults
  --nice=N          the niceness of the agents, for a busy machine; below 0 it needs root
  --reuse           compare the simulation with the last real runs, in bench/results
  --json            one line of JSON for each system and condition instead of the table
`

const flags = readFlags(
  process.argv.slice(2),
  {
    runs: { type: 'string', default: '3' },
    conditions: { type: 'string', default: CONDITIONS.join() },
    nice: { type: 'string', default: `${getPriority()}` },
    tuned: { type: 'boolean' },
    reuse: { type: 'boolean' },
    json: { type: 'boolean' },
  },
  HELP,
)
const runs = number('runs', flags.runs, 1, 60, true)
const nice = number('nice', flags.nice, -20, 19, true)
const conditions = list('conditions', flags.conditions, CONDITIONS).map((name) => name.replace('-', ' '))
const measured = SYSTEMS.filter(({ name }) => name !== (flags.tuned ? 'skein' : 'skein-3'))

if (!flags.reuse) await measure()
else if (!existsSync(LOGS)) usageError('there are no real runs yet: run it without --reuse')
const logs = readFileSync(LOGS, 'utf8')
  .split('\n')
  .filter(Boolean)
  .map((line) => JSON.parse(line))
const rows = SYSTEMS.flatMap((system) =>
  conditions.flatMap((condition) => {
    const own = logs.filter((log) => log.system === system.name && log.condition === condition)
    return own.length === 0 ? [] : [compare(system, condition, own.slice(0, runs))]
  }),
)
console.log(flags.json ? rows.map((row) => JSON.stringify(row)).join('\n') : comparisonTable(rows))

async function measure() {
  if (spawnSync('serf', ['version']).error !== undefined)
    usageError('serf is not installed: on Debian and Ubuntu, apt-get install serf. Nothing was measured')
  const obstacle = noHostNetwork()
  if (obstacle !== undefined) usageError(`${obstacle}. Nothing was measured`)
  mkdirSync(new URL('.', LOGS), { recursive: true })
  writeFileSync(LOGS, '')
  const faults = new Map(conditions.map((name) => [name, faultsByRun(EXPERIMENTS[name], runs)]))
  const networks = await Promise.all(measured.map(() => HostNetwork.open(SHIPPED.nodes)))
  for (let run = 0; run < runs; run++)
    for (const condition of conditions) {
      console.error(`bench: run ${run + 1} of ${runs}, ${condition}`)
      await measureRun(networks, condition, faults.get(condition)[run])
    }
  for (const network of networks) network.close()
}

/** The systems run at the same time, on separate networks. No agent starts or stops during a measurement. */
async function measureRun(networks, condition, faults) {
  const systems = measured.filter(({ skips }) => skips !== condition)
  const clusters = systems.map((_, i) => new RealCluster(networks[i]))
  await Promise.all(clusters.map((cluster, i) => cluster.start(systems[i].start, nice)))
  // skein forms last, because its detector depends on the age of the cluster.
  for (const cluster of clusters.toReversed()) await cluster.form()
  const results = await Promise.all(clusters.map((cluster) => runReal(cluster, faults)))
  for (const [i, result] of results.entries())
    appendFileSync(LOGS, `${JSON.stringify({ system: systems[i].name, condition, ...result })}\n`)
  await Promise.all(clusters.map((cluster) => cluster.close()))
}
