/** Groups results into comparable panels, then by detector and setting. */

import { groupBy } from '../../report/group.js'
import type { AccuracyResult, EngineName, Level } from '../result.js'
import { SCENARIOS, type Scenario } from '../scenarios.js'
import { detectionMs } from './curve.js'
import { caseText } from './format.js'
import { pool } from './pool.js'

export interface Series {
  readonly detector: string
  /** One result per threshold with other settings at their defaults, sorted by detection time. */
  readonly settings: readonly AccuracyResult[]
  /** The curves of the other combinations of settings. */
  readonly variants: readonly (readonly AccuracyResult[])[]
  /** The default setting, or the only one. */
  readonly standard: AccuracyResult
  /** One result for each disabled feature, which `parameters.without` names. */
  readonly ablations: readonly AccuracyResult[]
}

/** The results of all detectors under the same heartbeats or faults. */
export interface Panel {
  readonly scenario: Scenario
  readonly engine: EngineName
  readonly level: Level
  /** Distinguishes the panel within its scenario and engine. May be empty. */
  readonly case: string
  readonly series: readonly Series[]
}

/**
 * Parameters that do not define a separate case: pooled grid cells, the disabled feature and machine load.
 */
const WITHIN_CASE = new Set(['concurrent', 'frozenMs', 'runningMs', 'without', 'machine'])

/** The scenario entry for a user's trace. */
const USER_TRACE: Scenario = {
  id: 'trace',
  title: 'recorded by you',
  happens: 'recorded heartbeats',
  // Truth: all alive.
  engines: ['A'],
}

const CUSTOM_SCENARIO: Omit<Scenario, 'id'> = {
  title: 'custom scenario',
  happens: 'conditions from the scenario file',
  // Truth: only nodes marked as faulty have failed.
  engines: ['A', 'B'],
}

const ENGINES = { A: 'replayed', B: 'simulated', C: 'live' } as const
const LEVELS = { link: 'one observer', node: 'one node', cluster: 'whole cluster' } as const

/** Returns the panels in scenario order. */
export function panelsOf(results: readonly AccuracyResult[]): Panel[] {
  const byScenario = groupBy(results, ({ scenario }) => scenario)
  const known: readonly Scenario[] = [...SCENARIOS, USER_TRACE]
  const others = [...byScenario.keys()].filter((id) => !known.some((scenario) => scenario.id === id))
  return [...known, ...others.map((id) => ({ ...CUSTOM_SCENARIO, id }))].flatMap((scenario) => {
    const byEngine = groupBy(byScenario.get(scenario.id) ?? [], ({ engine }) => engine)
    return [...byEngine]
      .sort(([a], [b]) => a.localeCompare(b))
      .flatMap(([engine, own]) => {
        const caseOf = casesIn(own)
        return [...groupBy(own, (result) => `${result.level} ${caseOf(result)}`).values()]
          .map((same) => {
            const [first] = same
            return { scenario, engine, level: first.level, case: caseOf(first), series: seriesOf(same) }
          })
          .filter(({ series }) => series.length > 0)
      })
  })
}

/** Keeps only the highest level of each case, which is what applications observe. */
export function widestViews(panels: readonly Panel[]): Panel[] {
  const order = Object.keys(LEVELS)
  const same = groupBy(panels, ({ scenario, engine, case: name }) => `${scenario.id} ${engine} ${name}`)
  return [...same.values()].map((views) =>
    views.reduce((a, b) => (order.indexOf(b.level) > order.indexOf(a.level) ? b : a)),
  )
}

/** Describes the case, engine and level. */
export function conditionsText({ case: name, engine, level }: Panel): string {
  return [name, ENGINES[engine], LEVELS[level]].filter(Boolean).join(', ')
}

/** Names cases by what differs between them. */
function casesIn(results: readonly AccuracyResult[]): (result: AccuracyResult) => string {
  const names = new Set(results.flatMap(({ parameters = {} }) => Object.keys(parameters)))
  const varied = [...names].filter(
    (name) => !WITHIN_CASE.has(name) && new Set(results.map(({ parameters }) => parameters?.[name])).size > 1,
  )
  return ({ parameters = {} }) =>
    caseText(Object.fromEntries(Object.entries(parameters).filter(([name]) => varied.includes(name))))
}

function seriesOf(results: readonly AccuracyResult[]): Series[] {
  const hasAllFeatures = ({ parameters }: AccuracyResult): boolean => parameters?.['without'] === undefined
  return [...groupBy(results, ({ detector }) => detector)].flatMap(([detector, own]) => {
    const curves = [
      ...groupBy(own.filter(hasAllFeatures), ({ settings }) => JSON.stringify(settings)).values(),
    ].map((curve) =>
      [...groupBy(curve, ({ threshold }) => threshold).values()]
        .map(pool)
        .sort((a, b) => detectionMs(a) - detectionMs(b)),
    )
    const settings = curves.find((curve) => curve.some(({ isDefault }) => isDefault)) ?? curves[0] ?? []
    const variants = curves.filter((curve) => curve !== settings)
    const standard = settings.find(({ isDefault }) => isDefault) ?? settings[0]
    if (standard === undefined) return []
    const parts = groupBy(
      own.filter((result) => !hasAllFeatures(result)),
      ({ parameters }) => parameters!['without']!,
    )
    const ablations = [...parts].map(([without, same]) => ({ ...pool(same), parameters: { without } }))
    return [{ detector, settings, variants, standard, ablations }]
  })
}
