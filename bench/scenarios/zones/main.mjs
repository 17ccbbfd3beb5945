// Tests the loss of a host with its disks, and the partition of a zone, with real processes. Exits with 1 if
// a target is missed.
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { hostLost } from './host-lost.mjs'
import { distance, zonePartition } from './zone-partition.mjs'

const CASES = {
  'host-lost': hostLost,
  'cut-30s': () => zonePartition(30_000),
  'cut-60s': () => zonePartition(60_000),
  distance,
}

const HELP = `usage: npm run bench -- zones [options]

  --cases <list>  ${Object.keys(CASES).join(', ')}
  --runs <n>      of each (default: 1); host-lost alternates between the hosts
  --at-once <n>   concurrent runs (default: 1)
`
const flags = readFlags(
  process.argv.slice(2),
  {
    cases: { type: 'string', default: Object.keys(CASES).join() },
    runs: { type: 'string', default: '1' },
    'at-once': { type: 'string', default: '1' },
  },
  HELP,
)
const runs = number('runs', flags.runs, 1, 1000, true)
const atOnce = number('at-once', flags['at-once'], 1, 16, true)

process.stdout.write(`${machineText(describeMachine())}\n`)
let isMet = true
for (const name of list('cases', flags.cases, Object.keys(CASES))) {
  let [begun, good] = [0, 0]
  const work = async () => {
    while (begun < runs) {
      begun += 1
      const run = begun
      const { met, text } = await CASES[name](run)
      good += Number(met)
      process.stdout.write(`${name} ${run}: ${text}: ${met ? 'met' : 'NOT MET'}\n`)
    }
  }
  await Promise.all(Array.from({ length: atOnce }, work))
  if (runs > 1) process.stdout.write(`${name}: ${good} of ${runs}\n`)
  isMet &&= good === runs
}
process.exit(isMet ? 0 : 1)
