/** Parses and checks limits such as `crash.lastMs<2000`. A limit on a missing measurement fails. */
import { nearest } from '../../../base/options/nearest.js'
import type { LoadResult, Verdict } from '../result.js'
import type { NamedScenario } from '../scenarios.js'
import { CALL_PATHS, figureAt, PHASE_PATHS, PLAIN_PATHS } from './figures.js'

const COMPARISONS = {
  '<': (a, b) => a < b,
  '<=': (a, b) => a <= b,
  '>': (a, b) => a > b,
  '>=': (a, b) => a >= b,
  '==': (a, b) => a === b,
  '!=': (a, b) => a !== b,
} as const satisfies Record<string, (a: number, b: number) => boolean>

export const LIMIT_USAGE = 'crash.lastMs<2000'

export interface Limit {
  /** The limit without whitespace. */
  readonly text: string
  /** The names of the scenarios to which it applies. */
  readonly scenarios: readonly string[]
  readonly path: string
  readonly comparison: keyof typeof COMPARISONS
  readonly bound: number
}

/** Describes which metrics a test will produce. */
export interface Measurable {
  readonly scenarios: readonly NamedScenario[]
  readonly flows: readonly string[]
  /** A program can create flows and counters with any name. */
  readonly hasProgram: boolean
}

/** Returns the limits in a file with their line numbers. `#` starts a comment. */
export function limitLines(text: string): readonly (readonly [line: number, text: string])[] {
  return text
    .split('\n')
    .map((line, i) => [i + 1, line.replace(/#.*/, '').trim()] as const)
    .filter(([, line]) => line !== '')
}

/** Parses a limit. Throws an `Error` if its syntax, scenario or metric is invalid. */
export function readLimit(written: string, measurable: Measurable): Limit {
  const text = written
    .replace(/^(['"])(.*)\1$/, '$2')
    .replace(/\s*([<>=!]+)\s*/, '$1')
    .trim()
  const [, subject, sign = '', bound = ''] =
    /^([^<>=!\s]+)(<=|>=|==|!=|<|>|=)(-?\d+(?:\.\d+)?|true|false)$/.exec(text) ?? []
  if (subject === undefined)
    throw new Error(
      `Invalid limit '${written}': write it as ${LIMIT_USAGE}, with <, <=, >, >=, == or != and a number without a unit`,
    )
  const { name, scenarios } = scenariosIn(subject, measurable.scenarios)
  const path = subject.slice(name.length + 1)
  checkPath(path, measurable)
  const comparison = (sign === '=' ? '==' : sign) as Limit['comparison']
  // `form` has no `before` phase.
  const applicable =
    name === '*' && /(^|\.)before\./.test(path) && scenarios.length > 1 ? scenarios.slice(1) : scenarios
  return {
    text,
    scenarios: applicable,
    path,
    comparison,
    bound: Number(JSON.parse(bound.replace(/^(-?)0+(?=\d)/, '$1'))),
  }
}

/**
 * Returns one verdict per limit, matching scenario and planned cluster. `results` is in plan order, and is
 * shorter than the plan if the test was aborted.
 */
export function checkLimits(
  limits: readonly Limit[],
  planned: readonly { readonly nodes: number; readonly scenarios: readonly NamedScenario[] }[],
  results: readonly LoadResult[],
): readonly Verdict[] {
  const plannedSteps = planned
    .flatMap(({ nodes, scenarios }) => scenarios.map(({ name }) => ({ size: nodes, scenario: name })))
    .map((step, i) => ({ ...step, result: results[i] }))
  return limits.flatMap(({ text, scenarios, path, comparison, bound }) =>
    plannedSteps
      .filter(({ scenario }) => scenarios.includes(scenario))
      .map(({ size, scenario, result }) => {
        const value = result === undefined ? null : figureAt(result, path)
        const holds = value !== null && COMPARISONS[comparison](Number(value), bound)
        return { limit: text, scenario, size, value, holds }
      }),
  )
}

/** Matches scenarios by kind, by full name or by `*`. */
function scenariosIn(subject: string, all: readonly NamedScenario[]): { name: string; scenarios: string[] } {
  const namesOf = ({ name, scenario }: NamedScenario): string[] => [name, scenario.kind, '*']
  const name = all
    .flatMap(namesOf)
    .filter((known) => subject.startsWith(`${known}.`))
    .sort((a, b) => b.length - a.length)[0]
  if (name === undefined) {
    const kinds = [...new Set(all.map(({ scenario }) => scenario.kind))].join(', ')
    throw new Error(
      `'${subject}' matches no scenario of this test: begin with one of ${kinds} or *, followed by a dot`,
    )
  }
  return { name, scenarios: all.filter((each) => namesOf(each).includes(name)).map((each) => each.name) }
}

function checkPath(path: string, { flows, hasProgram }: Measurable): void {
  const [group, name = ''] = path.split('.')
  const named = [...flows, ...(hasProgram && group === 'flows' ? [name] : [])]
  const known = [
    ...PLAIN_PATHS,
    ...CALL_PATHS,
    ...named.flatMap((flow) => PHASE_PATHS.map((of) => `flows.${flow}.${of}`)),
  ]
  if (hasProgram && /^counts\.[\w-]+$/.test(path)) return
  if (!known.includes(path)) {
    const near = nearest(path, known)
    throw new Error(
      `Unknown metric '${path}'. ${near === undefined ? 'Use a field that --json prints' : `Did you mean ${near}?`}`,
    )
  }
  if (!PLAIN_PATHS.includes(path) && flows.length === 0 && !hasProgram)
    throw new Error(`'${path}' requires --traffic or --program`)
}
