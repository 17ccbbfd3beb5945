/** `skein accuracy`: failure detectors against each other. */
import { Command } from 'commander'
import type { OwnScenario } from '../../lab/accuracy/own/scenario.js'
import type { EngineName } from '../../lab/accuracy/result.js'
import { SCENARIOS, type ScenarioId } from '../../lab/accuracy/scenarios.js'
import { exitHelp } from '../exit.js'
import { linePrinter } from '../line-printer.js'
import { tableLines } from '../table.js'
import { whole } from '../whole.js'
import { accuracy } from './accuracy.js'
import { exportCommand } from './export-command.js'
import {
  DETECTORS_HELP,
  detectorsNamed,
  expectOutputs,
  listOf,
  namesIn,
  repeats,
  SCENARIO_IDS,
  scenariosIn,
  withOutputs,
} from './flags.js'
import { jobsOf } from './jobs.js'
import { recordCommand } from './record-command.js'
import { replayCommand } from './replay-command.js'

interface AccuracyFlags {
  readonly quick: boolean
  readonly scenarios?: readonly (ScenarioId | OwnScenario)[]
  readonly engines?: readonly EngineName[]
  readonly detectors?: readonly string[]
  readonly seed: number
  readonly repeat: number
  readonly json: boolean
  readonly csv?: string
  readonly report?: string
  readonly list?: boolean
}

const ENGINES: readonly EngineName[] = ['A', 'B', 'C']

export function accuracyCommand(): Command {
  const command = new Command('accuracy')
    .description('measure how fast and how often wrong failure detectors are, and compare them')
    .enablePositionalOptions()
    .option('--quick', 'a sample of everything, within a minute', false)
    .option(
      '--scenarios <ids>',
      'only these, as S0,S5a (default: all), or files of your own, as ./wifi.json',
      scenariosIn,
    )
    .option(
      '--engines <names>',
      'only these: A replays beats, B simulates clusters, C runs live processes (default: all)',
      listOf(ENGINES),
    )
    .option('--detectors <names>', DETECTORS_HELP, namesIn)
    .option('--seed <number>', 'decides everything that is drawn', whole, 1)
    .option(
      '--repeat <times>',
      'so many times as many recordings and runs, for narrower intervals',
      repeats,
      1,
    )
  return withOutputs(command)
    .option('--list', 'list the scenarios')
    .addHelpText('after', HELP)
    .addCommand(replayCommand())
    .addCommand(recordCommand())
    .addCommand(exportCommand())
    .action(async function (this: Command, flags: AccuracyFlags) {
      if (flags.list === true) return printScenarios(flags.json)
      const { scenarios = SCENARIO_IDS, engines = ENGINES, quick, seed, repeat, json, csv, report } = flags
      expectOutputs(this, flags)
      const { engines: able, ...chosen } = await detectorsNamed(this, flags.detectors)
      const all = jobsOf({ scenarios, engines, quick, seed, repeat, ...chosen })
      if (all.length === 0)
        this.error('error: none of these engines plays any of these scenarios: see --list')
      const jobs = all.filter(({ engine }) => able.includes(engine))
      if (jobs.length === 0)
        this.error(
          `error: only engine ${able.join(', ')} plays these detectors, and no scenario of it is chosen: see --list`,
        )
      const origin = { seed, ...(quick ? { isQuick: true } : {}) }
      process.exitCode = await accuracy(jobs, {
        json,
        csv,
        report,
        origin,
        remarks: quick ? [QUICK_REMARK] : [],
      })
    })
}

const QUICK_REMARK = 'A quick sample, to see that everything works: no figure here is one to quote.'

const HELP = exitHelp({
  done: 'done',
  failed: 'something broke down, the rest was measured',
  notBegun: 'wrong usage',
  SIGINT: 'interrupted, with what was known by then',
})

function printScenarios(json: boolean): void {
  const rows = SCENARIOS.map(({ id, title, engines, happens }) => [id, title, engines.join(' '), happens])
  const lines = json
    ? SCENARIOS.map(({ id, title, engines, happens }) => JSON.stringify({ id, title, engines, happens }))
    : tableLines(['', 'SCENARIO', 'ENGINES', 'WHAT HAPPENS'], rows)
  const print = linePrinter()
  for (const line of lines) print(line)
}
