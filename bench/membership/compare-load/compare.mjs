// Summarises the runs of both checkouts per scenario.
import { spread } from '../../lib/statistics.mjs'

export const SIDES = ['current', 'baseline']

/** A run that never converged ranks as the slowest, so that failing cannot improve a median. */
const NEVER = Number.POSITIVE_INFINITY

/** Each figure is a cost, and is undefined if the run or the checkout does not measure it. */
const FIGURES = {
  lastMs: ({ lastMs }) => lastMs ?? NEVER,
  p50Ms: ({ p50Ms }) => p50Ms ?? NEVER,
  loopLagP99Ms: ({ loopLagP99Ms }) => loopLagP99Ms,
  cpuMsPerNodeSecond: ({ cpuMsPerNodeSecond }) => cpuMsPerNodeSecond,
  steps: ({ work }) => work?.steps,
  copiesPerUpdate: ({ work }) => work?.copiesPerUpdate ?? undefined,
  failedCalls: ({ during, after }) => after && during.failed + during.lost + after.failed + after.lost,
  ownersMax: ({ units }) => units?.ownersMax,
}

/** `runs` are in order of rounds. Results are matched by position, because a scenario may be repeated. */
export function compare(scenarios, runs) {
  return scenarios.map((scenario, index) => {
    const [current, baseline] = SIDES.map((side) =>
      runs.filter((run) => run.side === side).map(({ results }) => results[index]),
    )
    const figures = Object.entries(FIGURES).map(([name, read]) => {
      const valuesOf = (results) => results.map((result) => result && read(result))
      return [name, compareValues(valuesOf(current), valuesOf(baseline))]
    })
    return {
      scenario,
      current: outcomesOf(current),
      baseline: outcomesOf(baseline),
      figures: Object.fromEntries(figures),
    }
  })
}

function compareValues(current, baseline) {
  const ratios = current.flatMap((value, round) => {
    const ratio = baseline[round] / value
    return Number.isFinite(value) && Number.isFinite(ratio) ? [ratio] : []
  })
  return { current: summaryOf(current), baseline: summaryOf(baseline), ratio: summaryOf(ratios) }
}

function summaryOf(values) {
  const measured = values.filter((value) => value !== undefined)
  return { ...spread(measured), count: measured.length }
}

function outcomesOf(results) {
  const reported = results.filter((result) => result !== undefined)
  return {
    runs: results.length,
    failed: reported.filter(({ ok }) => !ok).length,
    missing: results.length - reported.length,
    overloaded: reported.filter(({ overloaded }) => overloaded).length,
    falseUnreachable: reported.reduce((sum, { falseUnreachable }) => sum + falseUnreachable, 0),
  }
}
