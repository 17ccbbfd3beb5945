// Checks reliable sessions under faults, and measures their throughput without faults.
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { renderTargets, target } from '../../lib/target.mjs'
import { measureFaults } from './faults.mjs'
import { measureThroughput } from './throughput.mjs'

const CASES = ['faults', 'throughput']
/** A run is only valid if each of these faults occurred. */
const FAULTS = {
  connectionsCut: 'connections cut',
  framesLost: 'frames lost',
  pauses: 'pauses',
  receiverRestarts: 'receiver restarts',
  senderRestarts: 'sender restarts',
}
const HELP = `npm run bench -- sessions [options]
  --json          one line of JSON for each case instead of the table
  --cases a,b     default ${CASES.join(',')}
  --messages N    of each case, or of each round, default 1000000
  --seconds N     over which the faulty case sends them, default 90
  --rounds N      of throughput, default 15
`
const values = readFlags(
  process.argv.slice(2),
  {
    json: { type: 'boolean', default: false },
    cases: { type: 'string', default: CASES.join(',') },
    messages: { type: 'string', default: '1000000' },
    seconds: { type: 'string', default: '90' },
    rounds: { type: 'string', default: '15' },
  },
  HELP,
)
const cases = list('cases', values.cases, CASES)
const messages = number('messages', values.messages, 1000, 100_000_000, true)
const seconds = number('seconds', values.seconds, 1, 3600)
const rounds = number('rounds', values.rounds, 1, 1000, true)

if (!values.json) process.stdout.write(`${machineText(describeMachine())}\n`)
for (const name of cases) {
  const figures =
    name === 'faults' ? await measureFaults(messages, seconds) : await measureThroughput(messages, rounds)
  const bars = targetsOf(name, figures)
  const result = { case: name, ...figures, met: bars.every(({ met }) => met), load: describeMachine().load }
  process.stdout.write(
    values.json ? `${JSON.stringify(result)}\n` : `\n${name}${renderTargets(bars)}${detail(result)}\n`,
  )
  if (!result.met) process.exitCode = 1
  const missing = name === 'faults' ? Object.keys(FAULTS).filter((fault) => !(figures[fault] > 0)) : []
  if (missing.length > 0) {
    const words = missing.map((fault) => FAULTS[fault]).join(', ')
    process.stderr.write(`the run had no ${words}, and shows nothing about that: give it more --seconds\n`)
  }
}
process.exit()

function targetsOf(name, figures) {
  if (name === 'throughput') return [target('a session beside plain send', '>= 0.5x', figures.ratio)]
  const faults = Object.entries(FAULTS).map(([fault, what]) => target(what, '>= 1', figures[fault] ?? 0))
  return [
    ...['lost', 'duplicated', 'reordered'].map((what) => target(what, '<= 0', figures[what])),
    ...faults,
  ]
}

function detail({ case: _, met: __, load: ___, ...figures }) {
  return Object.entries(figures)
    .map(([name, value]) => `${name} ${Number(value.toPrecision(4))}`)
    .join(', ')
}
