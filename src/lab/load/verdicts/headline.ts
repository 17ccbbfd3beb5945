/** Decides whether a load test passed, and states every kind of failure in one headline. */
import type { Measured, Summary } from '../report/report-data.js'
import type { CallFigures, LoadResult, Phases } from '../result.js'
import { kindIn, STOPPING_KINDS } from '../scenarios.js'
import { dilationWarnings, factorsOf, hasVaried } from './dilation.js'
import { counted, type NameOf, namesText, wholeText } from './format.js'
import { judgeForRealMachines } from './real-machines.js'

const AIM_NOTE =
  'A fault that stops no owner of a unit does not test failover. Aim it at the role of the owners, as in crash:1@worker, or raise its count.'

export function headlineOf(measured: Measured, nameOf: NameOf): Omit<Summary, 'answers' | 'story'> {
  const { results, verdicts, breakdown } = measured
  const where = (what: string, applies: (result: LoadResult) => boolean, preposition = 'in'): string[] => {
    const names = results.filter(applies).map(nameOf)
    return names.length === 0 ? [] : [`${what} ${preposition} ${namesText(names)}`]
  }
  const broken = verdicts.filter(({ holds }) => !holds).length
  const checks = counted(verdicts.length, 'limit check')
  const judgements = judgeForRealMachines(results, nameOf)
  const notes = [
    ...new Set(judgements.flatMap(({ note }) => note ?? [])),
    ...(results.some(sparesOwners) ? [AIM_NOTE] : []),
  ]
  const failures = [
    ...(breakdown === undefined ? [] : [`the test was aborted: ${breakdown}`]),
    ...where('the cluster did not converge', ({ line, isTimedOut }) => !line.ok && isTimedOut !== true),
    ...judgements.flatMap(({ failure }) => failure ?? []),
    ...flowsWithoutSuccess(measured),
    ...(broken === 0 ? [] : [`${broken} of ${checks} failed`]),
  ]
  const warnings = [
    ...judgements.flatMap(({ warning }) => warning ?? []),
    ...callWarnings(results),
    ...where('a handler or unit threw', ({ troubles }) =>
      Object.keys(troubles).some((name) => /^(handler|unit)Failed/.test(name)),
    ),
    ...where('a unit had two owners', ({ units }) => (units?.ownersMax ?? 0) > 1),
    ...where('a fencing token did not increase', ({ units }) => (units?.fencesFallen ?? 0) > 0),
    ...where('healthy nodes were reported unreachable', ({ line }) => line.falseUnreachable > 0),
    ...where('no node that runs units was stopped', sparesOwners),
    ...where('too few nodes were eligible', ({ isPartial }) => isPartial === true),
    ...where(
      'the machine was overloaded',
      ({ line, advice }) => line.overloaded || advice !== undefined,
      'during',
    ),
    ...dilationWarnings(measured),
  ]
  const factors = factorsOf(results).map((factor) => `${factor}x`)
  const bound = results.some(({ line }) => hasVaried(line)) ? 'up to ' : ''
  const time = factors.length === 0 ? '' : ` (dilated ${bound}${factors.join(', ')})`
  const hasWarnings = warnings.length > 0
  if (failures.length > 0)
    return {
      hasPassed: false,
      hasWarnings,
      notes,
      verdict: `Failed${time}: ${[...failures, ...warnings].join('; ')}`,
    }
  const limits = verdicts.length === 0 ? 'no pass criteria were added with --expect' : `${checks} passed`
  const scope = results.some(({ users }) => users !== undefined) ? [] : ['calls were not tested']
  const verdict = hasWarnings
    ? `Passed with warnings${time}: ${[...warnings, ...scope, limits].join('; ')}`
    : `Passed${time}: ${['membership converged in every scenario', ...scope, limits].join('; ')}`
  return { hasPassed: true, hasWarnings, notes, verdict }
}

function sparesOwners({ line, units }: LoadResult): boolean {
  return STOPPING_KINDS.includes(kindIn(line.scenario)) && units?.ownersStopped === 0
}

/** Judges each cluster of a sweep separately, over all its scenarios. */
function flowsWithoutSuccess({ results, flows, breakdown }: Measured): string[] {
  const sizes = [...new Set(results.map(({ size }) => size))]
  return sizes.flatMap((size) => {
    const own = results.filter((result) => result.size === size)
    // Calls start once the cluster has formed, so an aborted test may not have tried a declared flow.
    const declared = breakdown === undefined && own[0]!.line.ok ? Object.keys(flows) : []
    const measured = own.flatMap(({ users }) => Object.entries(users?.flows ?? {}))
    return [...new Set([...declared, ...measured.map(([name]) => name)])].flatMap((name) => {
      const phases = measured.flatMap(([flow, all]) => (flow === name ? countedPhases(all) : []))
      if (phases.some(({ calls, failed, lost }) => calls > failed + lost)) return []
      const [commonest] = phases.flatMap(({ why }) => Object.entries(why)).sort(([, a], [, b]) => b - a)
      const reason = commonest?.[0] ?? 'none was due: raise its rate or --rest'
      return `flow "${name}" had no successful call${sizes.length > 1 ? ` at ${size} nodes` : ''} (${reason})`
    })
  })
}

function callWarnings(results: readonly LoadResult[]): string[] {
  const phases = results.flatMap(({ users }) => (users === undefined ? [] : countedPhases(users)))
  const total = (key: 'calls' | 'failed' | 'lost' | 'duplicates') =>
    phases.reduce((sum, phase) => sum + phase[key], 0)
  const outcomes = [
    [total('failed'), 'failed'],
    [total('lost'), 'were lost'],
    [total('duplicates'), 'arrived twice'],
  ] as const
  return outcomes
    .filter(([count]) => count > 0)
    .map(([count, what]) => `${wholeText(count)} of ${counted(total('calls'), 'call')} ${what}`)
}

/** Omits `before`, which repeats the `after` phase of the previous scenario. */
function countedPhases({ during, after }: Phases): CallFigures[] {
  return [during, after]
}
