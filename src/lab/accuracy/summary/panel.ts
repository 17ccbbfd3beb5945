/** Results sorted for those who compare: by what was measured in the same way, then by detector, then by setting. */
import type { AccuracyResult, EngineName, Level } from '../result.js'
import { SCENARIOS, type Scenario } from '../scenarios.js'
import { detectionMs } from './curve.js'
import { groupBy } from './group.js'
import { pool } from './pool.js'
import { caseText } from './words.js'

export interface Series {
  readonly detector: string
  /** One for each threshold, by detection time, with all else as in `standard`. */
  readonly settings: readonly AccuracyResult[]
  /** The same for each other combination of what can be set beside the threshold. */
  readonly variants: readonly (readonly AccuracyResult[])[]
  /** The default setting, or the only one. */
  readonly standard: AccuracyResult
  /** The same detector with a part switched off, which `parameters.without` names; one for each part. */
  readonly crippled: readonly AccuracyResult[]
}

/** The same beats or faults for everybody. */
export interface Panel {
  readonly scenario: Scenario
  readonly engine: EngineName
  readonly level: Level
  /** What tells it from others of this scenario and engine; empty if there is nothing. */
  readonly case: string
  readonly series: readonly Series[]
}

/**
 * Parameters that make no case of their own: the cells of a grid, which are taken together, the part that is switched off, and what was
 * said about the machine.
 */
const WITHIN_CASE = new Set(['concurrent', 'frozenMs', 'runningMs', 'without', 'machine'])

/** What a user's own trace goes by. */
const OWN_TRACE: Scenario = {
  id: 'trace',
  title: 'own trace',
  happens: 'beats as they were recorded',
  truth: 'all alive',
  engines: ['A'],
}

const OWN_SCENARIO: Omit<Scenario, 'id'> = {
  title: 'own scenario',
  happens: 'what its file says',
  truth: 'all alive but those that it calls faulty',
  engines: ['A', 'B'],
}

const ENGINES = { A: 'replayed', B: 'simulated', C: 'live' } as const
const LEVELS = { link: 'one observer', node: 'one node', cluster: 'whole cluster' } as const

/** In the order of the scenarios. */
export function panelsOf(results: readonly AccuracyResult[]): Panel[] {
  const byScenario = groupBy(results, ({ scenario }) => scenario)
  const known: readonly Scenario[] = [...SCENARIOS, OWN_TRACE]
  const others = [...byScenario.keys()].filter((id) => !known.some((scenario) => scenario.id === id))
  return [...known, ...others.map((id) => ({ ...OWN_SCENARIO, id }))].flatMap((scenario) => {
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

/** Of what was seen from several places only the widest view: that is what users of a cluster notice. */
export function widestViews(panels: readonly Panel[]): Panel[] {
  const order = Object.keys(LEVELS)
  const same = groupBy(panels, ({ scenario, engine, case: name }) => `${scenario.id} ${engine} ${name}`)
  return [...same.values()].map((views) =>
    views.reduce((a, b) => (order.indexOf(b.level) > order.indexOf(a.level) ? b : a)),
  )
}

/** The case, who measured it, and from where it was seen. */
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
  const isWhole = ({ parameters }: AccuracyResult): boolean => parameters?.['without'] === undefined
  return [...groupBy(results, ({ detector }) => detector)].flatMap(([detector, own]) => {
    const curves = [...groupBy(own.filter(isWhole), ({ settings }) => JSON.stringify(settings)).values()].map(
      (curve) =>
        [...groupBy(curve, ({ threshold }) => threshold).values()]
          .map(pool)
          .sort((a, b) => detectionMs(a) - detectionMs(b)),
    )
    const settings = curves.find((curve) => curve.some(({ isDefault }) => isDefault)) ?? curves[0] ?? []
    const variants = curves.filter((curve) => curve !== settings)
    const standard = settings.find(({ isDefault }) => isDefault) ?? settings[0]
    if (standard === undefined) return []
    const parts = groupBy(
      own.filter((result) => !isWhole(result)),
      ({ parameters }) => parameters!['without']!,
    )
    const crippled = [...parts].map(([without, same]) => ({ ...pool(same), parameters: { without } }))
    return [{ detector, settings, variants, standard, crippled }]
  })
}
