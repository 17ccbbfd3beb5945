/** Defines `skein accuracy`, which compares failure detectors. */
import { Command } from 'commander'
import { exitHelp } from '../../../cli/exit.js'
import { linePrinter } from '../../../cli/line-printer.js'
import { tableLines } from '../../../cli/table.js'
import { whole } from '../../../cli/whole.js'
import type { CustomScenario } from '../../accuracy/custom/scenario.js'
import type { EngineName } from '../../accuracy/result.js'
import { SCENARIOS, type ScenarioId, SHIPPED } from '../../accuracy/scenarios.js'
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
  readonly scenarios?: readonly (ScenarioId | CustomScenario)[]
  readonly engines?: readonly EngineName[]
  readonly detectors?: readonly string[]
  readonly seed: number
  readonly repeat: number
  readonly json: boolean
  readonly details: boolean
  readonly csv?: string
  readonly report?: string
  readonly list?: boolean
}

const ENGINES: readonly EngineName[] = ['A', 'B', 'C']

export function accuracyCommand(): Command {
  const command = new Command('accuracy')
    .description('compare failure detectors by detection time and false-positive rate')
    .enablePositionalOptions()
    .option(
      '--quick',
      'compare five systems with their defaults and at equal detection time, in about a minute; with a selection or an output flag, sample each scenario',
      false,
    )
    .option(
      '--scenarios <ids>',
      'scenario ids or files, such as S0,S5a,./wifi.json (default: all)',
      scenariosIn,
    )
    .option(
      '--engines <names>',
      'A replays heartbeats, B simulates clusters, C runs live processes (default: all)',
      listOf(ENGINES),
    )
    .option('--detectors <names>', DETECTORS_HELP, namesIn)
    .option('--seed <number>', 'random seed', whole, 1)
    .option('--repeat <times>', 'multiply the number of runs, for narrower confidence intervals', repeats, 1)
  return withOutputs(command)
    .option('--details', 'print the result tables as well as the conclusion', false)
    .option('--list', 'list the scenarios')
    .addHelpText('after', HELP)
    .addCommand(replayCommand())
    .addCommand(recordCommand())
    .addCommand(exportCommand())
    .action(async function (this: Command, flags: AccuracyFlags) {
      if (flags.list === true) return printScenarios(flags.json)
      const scenarios = flags.scenarios ?? (showsOnlyShipped(flags) ? [SHIPPED.id] : SCENARIO_IDS)
      const { engines = ENGINES, quick, seed, repeat, json, csv, report } = flags
      expectOutputs(this, flags)
      const { engines: capableEngines, ...chosen } = await detectorsNamed(this, flags.detectors)
      const all = jobsOf({ scenarios, engines, quick, seed, repeat, ...chosen })
      if (all.length === 0)
        this.error('error: the selected engines run none of the selected scenarios. See --list')
      const jobs = all.filter(({ engine }) => capableEngines.includes(engine))
      if (jobs.length === 0)
        this.error(
          `error: only engine ${capableEngines.join(', ')} runs these detectors, and none of its scenarios is selected. See --list`,
        )
      const origin = { seed, ...(quick ? { isQuick: true } : {}) }
      process.exitCode = await accuracy(jobs, {
        details: flags.details,
        json,
        csv,
        report,
        origin,
      })
    })
}

/** A plain quick run prints only the comparison of systems, so it skips the other scenarios. */
function showsOnlyShipped({ quick, details, json, csv, report, engines, detectors }: AccuracyFlags): boolean {
  return quick && !details && !json && [csv, report, engines, detectors].every((flag) => flag === undefined)
}

const HELP = exitHelp({
  done: 'done',
  failed: 'a job failed; the other results are reported',
  notBegun: 'invalid usage or input',
  SIGINT: 'interrupted; partial results are reported',
})

function printScenarios(json: boolean): void {
  const rows = SCENARIOS.map(({ id, title, engines, happens }) => [id, title, engines.join(' '), happens])
  const lines = json
    ? SCENARIOS.map(({ id, title, engines, happens }) => JSON.stringify({ id, title, engines, happens }))
    : tableLines(['', 'SCENARIO', 'ENGINES', 'WHAT HAPPENS'], rows)
  const print = linePrinter()
  for (const line of lines) print(line)
}
