// Measures timely responses from below to far above the capacity of a member. Exits with 1 if a target is missed.
import { writeFileSync } from 'node:fs'
import { connectCluster } from '../../../dist/entries/index.js'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { install } from '../../lib/install.mjs'
import { startRemote, terminate } from '../../lib/launch.mjs'
import { figure, table } from '../../lib/markdown.mjs'
import { renderTargets, target } from '../../lib/target.mjs'
import { capacityOf, runAt } from './measure.mjs'

const HELP = `usage: npm run bench -- overload [options]

  --only <list>       handler (synchronous), pool (async, with concurrency), entity (default: all)
  --loads <list>      multiples of the measured capacity (default: 0.5,1,2,5,10)
  --seconds <n>       at each load (default: 5)
  --transport <name>  auto, native or net (default: auto)
  --json <file>       write the results as JSON
  --plot <file>       write them as SVG
`
const TITLES = { handler: 'Synchronous handler', pool: 'Handler with concurrency', entity: 'Entity' }
const DEFAULTS = {
  only: Object.keys(TITLES).join(),
  loads: '0.5,1,2,5,10',
  seconds: '5',
  transport: 'auto',
  json: '',
  plot: '',
}
/** Longer than the target for recovery, so that a miss shows. */
const CALM_MS = 3500

const options = Object.entries(DEFAULTS).map(([name, value]) => [name, { type: 'string', default: value }])
const flags = readFlags(process.argv.slice(2), Object.fromEntries(options), HELP)
const names = list('only', flags.only, Object.keys(TITLES))
const loads = flags.loads.split(',').map((load) => number('loads', load, 0.1, 50))
const durationMs = 1000 * number('seconds', flags.seconds, 2, 120)
const [transport] = list('transport', flags.transport, ['auto', 'native', 'net'])
if (flags.plot) install()

const server = await startRemote(new URL('./server.mjs', import.meta.url), { transport })
const client = await connectCluster({ name: 'overload', contacts: [await server.ready], transport })
const router = client.router()
const entity = (await client.shardedProxy('entity')).entity('hot')
const rows = []
for (const name of names) {
  const call = (timeoutMs) =>
    name === 'entity' ? entity.request('x', { timeoutMs }) : router.request(name, 'x', { timeoutMs })
  const capacity = await capacityOf(call, 2000)
  process.stderr.write(`${TITLES[name]}: the capacity is ${figure(capacity)} requests/s\n`)
  for (const load of loads)
    rows.push({
      title: TITLES[name],
      capacity,
      ...(await runAt(call, capacity, load, durationMs, load > 1 ? CALM_MS : 0)),
    })
}
await client.close()
await terminate(server)

const cells = rows.map(({ title, load, timely, timedOut, refusalMs, recoveryMs }) => [
  title,
  ...[load, timely, timedOut, refusalMs, recoveryMs].map((value) =>
    value === undefined ? '' : figure(value),
  ),
])
const targets = names.flatMap((name) => {
  const overloaded = rows.filter(({ title, load }) => title === TITLES[name] && load > 1)
  if (overloaded.length === 0) return []
  return [
    target(
      `${name}: timely responses under overload`,
      '>= 0.8x',
      Math.min(...overloaded.map(({ timely }) => timely)),
    ),
    target(
      `${name}: normal again after`,
      '<= 3s',
      Math.max(...overloaded.map(({ recoveryMs }) => recoveryMs)) / 1000,
    ),
  ]
})
console.log(
  table(
    ['Rates as multiples of capacity', 'Offered', 'Timely', 'Timed out', 'Refusal (p50), ms', 'Recovery, ms'],
    cells,
  ),
)
console.log(renderTargets(targets))
if (flags.json) writeFileSync(flags.json, JSON.stringify({ rows, targets }))
if (flags.plot) writeFileSync(flags.plot, (await import('./plot.mjs')).plot({ rows }))
process.exitCode = targets.every(({ met }) => met) ? 0 : 1
