// Measures the headline figures, and formats them as the tables of bench/README.md.
import { readFileSync, writeFileSync } from 'node:fs'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { tablesOf, withSection } from './markdown.mjs'
import { PARTS } from './parts.mjs'

const README = new URL('../../README.md', import.meta.url)
const HELP = `usage: npm run bench -- headline [options]

  --parts <list>  ${Object.keys(PARTS).join(', ')} (default: all)
  --rounds <n>    of each, interleaved (default: 5)
  --nodes <n>     of the load test (default: 1000)
  --write         puts the tables into bench/README.md
  --json          one JSON object per figure instead of the tables
`
const flags = readFlags(
  process.argv.slice(2),
  {
    parts: { type: 'string', default: Object.keys(PARTS).join() },
    rounds: { type: 'string', default: '5' },
    nodes: { type: 'string', default: '1000' },
    write: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
  HELP,
)
const rounds = number('rounds', flags.rounds, 1, 100, true)
const nodes = number('nodes', flags.nodes, 2, 10_000, true)
const parts = list('parts', flags.parts, Object.keys(PARTS))

const machine = machineText(describeMachine())
const samples = Object.fromEntries(parts.map((part) => [part, []]))
for (let round = 1; round <= rounds; round += 1) {
  for (const part of parts) {
    const sample = PARTS[part].run({ nodes })
    if (sample === undefined) process.exitCode = 1
    else samples[part].push(sample)
    const outcome = sample === undefined ? 'failed' : 'done'
    process.stderr.write(`bench: round ${round} of ${rounds}, ${part}: ${outcome}\n`)
  }
}
const measured = parts.filter((part) => samples[part].length > 0)
if (flags.json) {
  for (const part of measured)
    for (const row of PARTS[part].rows(samples[part], { nodes }))
      process.stdout.write(`${JSON.stringify({ part, ...row })}\n`)
} else {
  const text = tablesOf(measured, samples, { machine, rounds, nodes })
  process.stdout.write(`${text}\n`)
  if (flags.write && process.exitCode !== 1)
    writeFileSync(README, withSection(readFileSync(README, 'utf8'), 'headline figures', text))
  else if (flags.write) process.stderr.write('bench: a part failed, so bench/README.md was not changed\n')
}
