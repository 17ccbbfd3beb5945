/** `skein decide`: a dry run of the downing strategies. */
import { Command } from 'commander'
import { BadText, readJsonText } from '../../base/options/text-file.js'
import { EXIT, exitHelp } from '../exit.js'
import { printFailure } from '../failure.js'
import { linePrinter } from '../line-printer.js'
import {
  addAgentFlag,
  addUrlFlags,
  OPERATE_MEANINGS,
  type OperatorFlags,
} from '../operate/operator-command.js'
import { exitCodeOf } from '../operate/operator-error.js'
import { Output } from '../output.js'
import { stdoutFlushed, stdoutSink } from '../stdout.js'
import { type DecideLine, decideFile } from './decide-file.js'
import { decideLive } from './decide-live.js'

interface DecideFlags extends OperatorFlags {
  readonly vectors?: string
  readonly live?: boolean
}

const FILE_BYTES_MAX = 64 * 1024 * 1024

export function decideCommand(): Command {
  const command = new Command('decide')
    .description('show what the downing strategies would decide (dry run)')
    .option('--vectors <file>', 'JSON file of situations and timelines to evaluate')
    .option('--live', 'evaluate every strategy on the current view of a running node')
  return addUrlFlags(addAgentFlag(command))
    .option('--json', 'print one JSON object per line', false)
    .addHelpText(
      'after',
      exitHelp({
        done: 'all situations were evaluated',
        failed: 'the file or one of its situations is invalid',
        notBegun: OPERATE_MEANINGS.notBegun,
      }),
    )
    .action(async function (this: Command, { vectors, live, ...flags }: DecideFlags) {
      if ((vectors === undefined) === (live === undefined))
        this.error('error: give either --vectors or --live')
      process.exitCode =
        vectors === undefined
          ? await exitCodeOf(() => printLive(flags, linePrinter()))
          : await decideAndPrint(vectors, flags.json)
    })
}

async function printLive(flags: OperatorFlags, print: (line: string) => void): Promise<void> {
  const { json } = flags
  const { now, isDue, lines } = await decideLive(flags)
  if (!json) print(now)
  if (json || isDue) for (const line of lines) print(json ? JSON.stringify(line) : sentence(line))
}

async function decideAndPrint(vectors: string, json: boolean): Promise<number> {
  const sink = stdoutSink(() => output.failed())
  const output = new Output(sink, (lines) => `${lines} line(s) before this one could not be written\n`)
  let code: number = EXIT.done
  try {
    for (const line of decideFile(readJsonText(vectors, FILE_BYTES_MAX))) {
      if ('error' in line) code = EXIT.failed
      output.write(`${json ? JSON.stringify(line) : sentence(line)}\n`)
      if (process.stdout.writableNeedDrain) await stdoutFlushed()
    }
  } catch (error) {
    if (!(error instanceof BadText)) throw error
    printFailure({ code: 'ERR_BAD_FILE', message: `${vectors} cannot be used: ${error.message}` })
    return EXIT.failed
  }
  return output.lost > 0 ? EXIT.failed : code
}

function sentence(line: DecideLine): string {
  if ('error' in line) return `${line.id}: invalid: ${line.error}`
  const { decision, down, evidence } = line
  const at = evidence['t'] === undefined ? '' : ` at ${evidence['t']} ms`
  const whom = down.length === 0 ? 'no member is downed' : `down ${down.join(', ')}`
  return `${line.id}${at}: ${decision ?? 'no decision'}: ${whom} (${evidence['why']})`
}
