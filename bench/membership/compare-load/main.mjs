// Compares `skein load` of this checkout with that of another one, in alternating runs.
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { readScenarios } from '../../../dist/lab/load/scenarios.js'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { number, readFlags, usageError } from '../../lib/flags.mjs'
import { compare, SIDES } from './compare.mjs'
import { CLI, runLoad } from './run.mjs'
import { comparisonLines, failureLines, progressText } from './text.mjs'

const HELP = `usage: npm run bench -- compare-load --against <checkout> [options] [-- flags of skein load]

  --against <checkout>     a built checkout: the baseline
  --nodes <count>          the cluster size (default: 1000)
  --scenario <list>        as for skein load (default: form,add:1,add:20,crash:10)
  --rounds <count>         runs of each checkout (default: 5)
  --timeout <seconds>      as for skein load (default: 120)
  --run-timeout <seconds>  ends a run that takes longer in total (default: 900)
  --json                   one JSON object per run, then one per scenario

Each run starts in its own checkout. Exits with 1 if a run of this checkout failed.
`
const OPTIONS = {
  against: { type: 'string' },
  nodes: { type: 'string', default: '1000' },
  scenario: { type: 'string', multiple: true, default: ['form,add:1,add:20,crash:10'] },
  rounds: { type: 'string', default: '5' },
  timeout: { type: 'string', default: '120' },
  'run-timeout': { type: 'string', default: '900' },
  json: { type: 'boolean', default: false },
}

const { checkouts, scenarios, rounds, args, timeoutMs, json } = readConfig(process.argv.slice(2))
const machine = machineText(describeMachine())
const runs = []
for (let round = 1; round <= rounds; round++) {
  // Alternate the order, because a run inherits the TIME_WAIT sockets of the previous one.
  for (const side of round % 2 === 1 ? SIDES : SIDES.toReversed()) {
    const progress = (text) => console.error(`round ${round} of ${rounds}, ${side}: ${text}`)
    progress('starting')
    const onResult = (result) => progress(progressText(result))
    const run = { round, side, ...(await runLoad(checkouts[side], args, { timeoutMs, onResult })) }
    if (run.failure !== null) progress(run.failure)
    if (json) console.log(JSON.stringify(run))
    runs.push(run)
  }
}

const comparisons = compare(scenarios, runs)
const heading = [`skein load ${args.join(' ')}`, `Baseline: ${checkouts.baseline}`, machine]
const lines = json
  ? comparisons.map((comparison) => JSON.stringify(comparison))
  : [...heading, ...comparisonLines(comparisons), '', ...failureLines(runs)]
console.log(lines.join('\n'))
process.exitCode = runs.some(({ side, failure }) => side === 'current' && failure !== null) ? 1 : 0

function readConfig(argv) {
  const end = argv.includes('--') ? argv.indexOf('--') : argv.length
  const flags = readFlags(argv.slice(0, end), OPTIONS, HELP)
  const passed = argv.slice(end + 1)
  const reserved = passed.find((word) => /^--(nodes|scenario|sweep)(=|$)/.test(word))
  if (reserved !== undefined)
    usageError(`${reserved} cannot follow --: set the size and scenarios with the benchmark's own options`)
  if (!flags.against) usageError('--against is missing: name the checkout to compare this one with')
  const baseline = resolve(flags.against)
  if (!existsSync(join(baseline, CLI))) usageError(`${baseline} has no ${CLI}: run npm run build there`)
  const scenarios = scenarioNames(flags.scenario.join())
  const nodes = number('nodes', flags.nodes, 1, 100_000, true)
  const timeout = number('timeout', flags.timeout, 1, 86_400, true)
  return {
    checkouts: { current: fileURLToPath(new URL('../../..', import.meta.url)), baseline },
    scenarios,
    rounds: number('rounds', flags.rounds, 1, 100, true),
    args: ['--nodes', `${nodes}`, '--scenario', scenarios.join(), '--timeout', `${timeout}`, ...passed],
    timeoutMs: 1000 * number('run-timeout', flags['run-timeout'], 1, 86_400),
    json: flags.json,
  }
}

function scenarioNames(text) {
  try {
    return readScenarios(text).map(({ name }) => name)
  } catch (error) {
    return usageError(error.message)
  }
}
