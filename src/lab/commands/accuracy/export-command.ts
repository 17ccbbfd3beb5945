/** Defines `skein accuracy export`, which writes a trace or a scenario's heartbeats as CSV. */
import { createWriteStream } from 'node:fs'
import { pipeline } from 'node:stream/promises'
import { Command, Option } from 'commander'
import { SkeinError } from '../../../base/errors.js'
import { EXIT } from '../../../cli/exit.js'
import { printCodedFailure } from '../../../cli/failure.js'
import { linePrinter } from '../../../cli/line-printer.js'
import { whole } from '../../../cli/whole.js'
import type { CustomScenario } from '../../accuracy/custom/scenario.js'
import { caseText } from '../../accuracy/summary/format.js'
import type { LinkTrace } from '../../accuracy/trace/trace.js'
import { traceCsv } from '../../accuracy/trace/trace-csv.js'
import { readTraceFile } from '../../accuracy/trace/trace-file.js'
import type { ZeroMeaning } from '../../accuracy/trace/zero-round-trips.js'
import { expectFolder } from '../expect-folder.js'
import { scenariosIn, TRACE_HELP, zeroRttOption } from './flags.js'

interface ExportFlags {
  readonly trace?: string
  readonly allowTruncated: boolean
  readonly zeroRtt?: ZeroMeaning
  readonly scenario?: readonly (string | CustomScenario)[]
  readonly case?: number
  readonly seed: number
  readonly out: string
}

export function exportCommand(): Command {
  return new Command('export')
    .description('write the heartbeats of a trace or an engine A scenario as CSV')
    .addOption(new Option('--trace <file>', TRACE_HELP).conflicts(['scenario', 'case', 'seed']))
    .option('--allow-truncated', 'accept a truncated file', false)
    .addOption(zeroRttOption().conflicts('scenario'))
    .option('--scenario <id>', 'an engine A scenario, such as S5a, or a scenario file', scenariosIn)
    .option('--case <number>', 'case of the scenario, starting at 1', whole)
    .option('--seed <number>', 'random seed', whole, 1)
    .requiredOption('--out <file.csv>', 'output file; must not exist')
    .action(async function (this: Command, flags: ExportFlags) {
      const { trace, out } = flags
      expectFolder(this, out, 'trace')
      try {
        const read = trace === undefined ? undefined : await readTraceFile(trace, flags)
        const links = read?.links ?? (await generateLinks(this, flags))
        await pipeline(traceCsv(links), createWriteStream(out, { flags: 'wx' }))
        linePrinter()(summaryOf(out, links))
        for (const note of [...(read?.assumptions ?? []), ...(read?.doubts ?? [])]) console.error(note)
      } catch (error) {
        const { message } = error as Error
        if (!(error instanceof SkeinError)) this.error(`error: cannot write the trace: ${message}`)
        printCodedFailure(error)
        process.exitCode = EXIT.notBegun
      }
    })
}

/** Generates the same heartbeats that the benchmark uses with this seed. */
async function generateLinks(
  command: Command,
  { scenario = [], seed, ...flags }: ExportFlags,
): Promise<LinkTrace[]> {
  const [wanted] = scenario
  if (wanted === undefined || scenario.length > 1)
    command.error('error: pass --trace or exactly one --scenario')
  const { linksOf, scenariosOf } = await import('../../accuracy/replay/engine.js')
  const options = {
    quick: false,
    seed,
    ...(typeof wanted === 'string' ? { scenarios: [wanted] } : { own: wanted }),
  }
  const [{ name, cases } = { name: '', cases: [] }] = scenariosOf(options)
  if (cases.length === 0)
    command.error('error: only engine A scenarios can be exported. See `skein accuracy --list`')
  const chosenCase = cases[(flags.case ?? (cases.length === 1 ? 1 : 0)) - 1]
  if (chosenCase === undefined) {
    const names = cases.map(({ parameters }, i) => `${i + 1} (${caseText(parameters)})`)
    command.error(`error: choose a --case of ${name}: ${names.join(', ')}`)
  }
  // Replicates are independent, so each gets its own observer.
  return (await linksOf(name, chosenCase, options)).map((link, i) => ({
    ...link,
    observer: `${link.observer}-${i + 1}`,
  }))
}

function summaryOf(out: string, links: readonly LinkTrace[]): string {
  const beats = links.reduce((sum, { sentMs }) => sum + sentMs.length, 0)
  const inferred = links.reduce((sum, { inferredLosses = 0 }) => sum + inferredLosses, 0)
  return [
    `${out}: ${beats} heartbeats on ${links.length} link(s)`,
    ...(inferred > 0 ? [`${inferred} of its losses are only inferred from gaps in the times`] : []),
    ...(links.every(({ oneClock }) => oneClock)
      ? ['all times use one clock, so replay it with --one-clock']
      : []),
    ...(links.some(({ pausesMs }) => pausesMs.length > 0) ? ['observer pauses were omitted'] : []),
  ].join('; ')
}
