/** `skein decide`: a dry run of the downing strategies. */
import { Command } from 'commander'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { BadText, jsonExcerpt, parseJson, readJsonText } from '../../base/options/text-file.js'
import { EXIT, exitHelp } from '../exit.js'
import { printFailure } from '../failure.js'
import { linePrinter } from '../line-printer.js'
import { connectAgent } from '../operate/connect.js'
import {
  addAgentFlag,
  addUrlFlags,
  OPERATE_MEANINGS,
  type OperatorFlags,
} from '../operate/operator-command.js'
import { exitCodeOf } from '../operate/operator-error.js'
import { Output } from '../output.js'
import { stdoutFlushed, stdoutSink } from '../stdout.js'
import { type Answer, decisionName } from './answer.js'
import { decideMoment } from './moment.js'
import { fields, id, list, readMoment, typoCheck } from './situation.js'
import { playTimeline } from './timeline.js'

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

/** Asks an agent what each downing strategy would do about what it sees now. Rejects with `OperatorError`. */
async function printLive(flags: OperatorFlags, print: (line: string) => void): Promise<void> {
  const { json } = flags
  const client = await connectAgent(flags)
  const { why, undecided } = (await client.explain()).downing
  const { decisions } = await client.decisions()
  if (!json) print(why)
  // If no member is unreachable, there is nothing to decide.
  if (!json && undecided.length === 0) return
  for (const [i, { strategy, settings, ...decided }] of decisions.entries()) {
    // The format is that of a result for a file. The configured strategy comes first.
    const line = {
      id: strategy,
      decision: decisionName(decided),
      down: decided.down.map((m) => m.nodeId),
      evidence: decided.evidence,
      inForce: i === 0,
      settings,
    }
    print(json ? JSON.stringify(line) : sentence(line))
  }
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

// Evaluates each situation in a file. An invalid situation does not affect the others.

export type DecideLine = { readonly id: string } & (
  | Answer
  /** The path of the invalid value, and what was expected. */
  | { readonly error: string }
)

type Decider = (source: Readonly<Record<string, unknown>>, path: string) => Iterable<Answer>

/**
 * Yields a line per vector (one node's view at one moment), and per timeline tick that downs a member. Throws
 * `BadText` for an invalid file.
 */
export function* decideFile(content: string): Generator<DecideLine> {
  const { vectors, timelines } = readFile(content)
  const decideVector: Decider = (source, path) => [decideMoment(readMoment(source, path))]
  for (const [i, vector] of vectors.entries()) yield* decideOne(vector, `vectors[${i}]`, decideVector)
  for (const [i, timeline] of timelines.entries()) yield* decideOne(timeline, `timelines[${i}]`, playTimeline)
}

function* decideOne(value: unknown, path: string, decider: Decider): Generator<DecideLine> {
  let name = path
  try {
    const source = fields(value, path)
    name = id(source['id'], `${path}.id`)
    for (const answer of decider(source, path)) yield { id: name, ...answer }
  } catch (error) {
    if (error instanceof InvalidOptionError) yield { id: name, error: faultText(error) }
    else throw error
  }
}

const rejectMisspelledKeys = typoCheck({ vectors: true, timelines: true })

function readFile(content: string): Record<'vectors' | 'timelines', readonly unknown[]> {
  const parsed = parseJson(content)
  const anyList = list((item) => item)
  try {
    const { vectors, timelines } = fields(parsed, 'the file')
    rejectMisspelledKeys(parsed)
    if (vectors === undefined && timelines === undefined)
      throw new BadText('it has neither "vectors" nor "timelines"')
    return {
      vectors: vectors === undefined ? [] : anyList(vectors, 'vectors'),
      timelines: timelines === undefined ? [] : anyList(timelines, 'timelines'),
    }
  } catch (error) {
    throw error instanceof InvalidOptionError ? new BadText(faultText(error)) : error
  }
}

function faultText({ path, value, expectation }: InvalidOptionError): string {
  return `${path} is ${jsonExcerpt(value)}: expected ${expectation}`
}
