/** Evaluates each situation in a file. An invalid situation does not affect the others. */
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { BadText, parseJson } from '../../base/options/text-file.js'
import type { Answer } from './answer.js'
import { decideMoment } from './moment.js'
import { fields, id, list, readMoment } from './situation.js'
import { playTimeline } from './timeline.js'
import { typoCheck } from './typo-check.js'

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
export function decideFile(content: string): Generator<DecideLine> {
  const { vectors, timelines } = readFile(content)
  return decideEach({ vectors, timelines })
}

const DECIDERS: Readonly<Record<'vectors' | 'timelines', Decider>> = {
  vectors: (source, path) => [decideMoment(readMoment(source, path))],
  timelines: playTimeline,
}

function* decideEach(groups: Readonly<Record<keyof typeof DECIDERS, Iterable<unknown>>>) {
  for (const group of ['vectors', 'timelines'] as const) {
    let index = 0
    for (const value of groups[group]) {
      yield* decideOne(value, `${group}[${index++}]`, DECIDERS[group])
    }
  }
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

function readFile(content: string): Record<keyof typeof DECIDERS, Iterable<unknown>> {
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
  const shown = value === undefined ? 'missing' : JSON.stringify(value)
  return `${path} is ${shown.length > 80 ? `${shown.slice(0, 80)}...` : shown}: expected ${expectation}`
}
