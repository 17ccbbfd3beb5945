/** What decides: whether the test has passed, and the four questions that it is run for. */
import { countText, timeText } from '../../../page/words.js'
import type { Answer, Measured, Summary } from '../report/report-data.js'
import type { Costs, LoadResult } from '../result.js'
import { counted, downedText, harmText, namesText, unitsText, wholeText } from './words.js'

/** Of each answer; the tables have the rest. */
const DETAILS_MAX = 5

export function summaryOf(measured: Measured): Summary {
  const { results, verdicts, breakdown } = measured
  const isSweep = new Set(results.map(({ size }) => size)).size > 1
  const nameOf = ({ line, size }: LoadResult): string => `${line.scenario}${isSweep ? ` of ${size}` : ''}`
  const broken = verdicts.filter(({ holds }) => !holds).length
  const apart = results.filter(({ line }) => !line.ok).map(nameOf)
  const faults = [
    ...(breakdown === undefined ? [] : [`the test broke off: ${breakdown}`]),
    ...(apart.length === 0 ? [] : [`no one view after ${namesText(apart)}`]),
    ...(broken === 0 ? [] : [`${broken} of ${counted(verdicts.length, 'check')} of limits failed`]),
  ]
  const held =
    verdicts.length === 0 ? 'no limits were set' : `all limits hold, in ${counted(verdicts.length, 'check')}`
  const answers =
    results.length === 0
      ? []
      : [noticed(results, nameOf), suspected(results, nameOf), cost(results, nameOf), reach(measured)]
  const verdict =
    faults.length === 0
      ? `Passed: every scenario ended in one view, and ${held}`
      : `Failed: ${faults.join('; ')}`
  const late = results.filter(({ advice }) => advice !== undefined).map(nameOf)
  return {
    hasPassed: faults.length === 0,
    verdict: late.length === 0 ? verdict : `${verdict}. The machine was overloaded in ${namesText(late)}`,
    answers: answers.map((answer) => ({ ...answer, details: fewer(answer.details) })),
  }
}

type NameOf = (result: LoadResult) => string

function noticed(results: readonly LoadResult[], nameOf: NameOf): Answer {
  const question = 'How long users noticed'
  const called = results.filter(({ users }) => users !== undefined)
  if (called.length === 0)
    return { question, answer: 'Nobody called', details: ['Give --traffic or --program.'], isBad: false }
  const sorted = called.toSorted((a, b) => b.users!.noticedMs - a.users!.noticedMs)
  const worst = sorted[0]!
  const details = sorted.map((result) => {
    const { noticedMs, during, after } = result.users!
    const calls = counted(during.calls + after.calls, 'call')
    const wait = `the longest wait ${timeText(Math.max(during.maxMs, after.maxMs))}`
    if (noticedMs === 0) return `${nameOf(result)}: not at all, in ${calls}; ${wait}`
    return `${nameOf(result)}: for ${timeText(noticedMs)}. Of ${calls} ${harmText(during, after)}; ${wait}`
  })
  const doubled = called.flatMap((result) =>
    (result.units?.ownersMax ?? 0) > 1 ? `${nameOf(result)}: ${unitsText(result.units!)}` : [],
  )
  const { noticedMs } = worst.users!
  const answer = noticedMs === 0 ? 'Not at all' : `${timeText(noticedMs)}, in ${nameOf(worst)}`
  return { question, answer, details: [...doubled, ...details], isBad: noticedMs + doubled.length > 0 }
}

function suspected(results: readonly LoadResult[], nameOf: NameOf): Answer {
  const wrongly = new Set(results.flatMap(({ suspected }) => suspected.map(({ nodeId }) => nodeId))).size
  const downed = results.reduce((sum, result) => sum + result.downed.length, 0)
  const details = results.flatMap((result) => {
    const names = result.suspected.map(({ nodeId }) => nodeId)
    return [
      ...(names.length === 0 ? [] : [`${nameOf(result)}: ${namesText(names)} called unreachable by mistake`]),
      ...(result.downed.length === 0 ? [] : [`${nameOf(result)}: ${downedText(result.downed)}`]),
    ]
  })
  return {
    question: 'Who was wrongly suspected, who was downed',
    answer: `${wrongly === 0 ? 'Nobody' : wholeText(wrongly)} suspected, ${downed === 0 ? 'nobody' : wholeText(downed)} downed`,
    details,
    isBad: wrongly + downed > 0,
  }
}

/** In the largest cluster: after it has formed where somebody calls, else while it is quiet, or in its cheapest scenario. */
function cost(results: readonly LoadResult[], nameOf: NameOf): Answer {
  const size = Math.max(...results.map((result) => result.size))
  const own = results.filter((result) => result.size === size)
  const sorted = own.toSorted((a, b) => a.line.cpuMsPerNodeSecond - b.line.cpuMsPerNodeSecond)
  const isQuiet = ({ line }: LoadResult): boolean => line.scenario.startsWith('quiet')
  const calm = own.find(isQuiet) ?? own.find(({ atRest }) => atRest !== undefined) ?? sorted[0]!
  const costs = calm.atRest ?? calm.line
  const dearest = sorted.at(-1)!
  const shareOf = ({ cpuMsPerNodeSecond }: Costs): string =>
    `${countText(cpuMsPerNodeSecond / 10)} % of a core`
  const details = [
    calm.atRest === undefined
      ? `in ${nameOf(calm)}`
      : `after ${nameOf(calm)}, with its calls and those who make them`,
    `${wholeText(costs.bytesPerNodeSecond)} bytes/s of beats and gossip, ${countText(costs.fdsPerNode)} descriptors`,
    ...(dearest.line.cpuMsPerNodeSecond > costs.cpuMsPerNodeSecond
      ? [`at most ${shareOf(dearest.line)}, in ${nameOf(dearest)}`]
      : []),
  ]
  const answer = `${shareOf(costs)}, ${countText(costs.rssKiBPerNode / 1024)} MiB`
  return { question: 'What a node costs', answer, details, isBad: false }
}

/** The smallest cluster in which something gave way, and what that was. */
function reach({ results, verdicts, growth }: Measured): Answer {
  const question = 'Where it stops growing'
  const sizes = [...new Set(results.map(({ size }) => size))].sort((a, b) => a - b)
  const faultsOf = (size: number): string[] => {
    const own = results.filter((result) => result.size === size)
    const advice = own.flatMap((result) => result.advice ?? []).sort((a, b) => a.nodesMax - b.nodesMax)[0]
    // A limit that fails in the smallest cluster says nothing of growth.
    const heldBefore = (limit: string): boolean =>
      verdicts.every((each) => each.limit !== limit || each.size !== sizes[0] || each.holds)
    const limits = new Set(
      verdicts.flatMap(({ size: of, holds, limit }) =>
        of === size && !holds && heldBefore(limit) ? limit : [],
      ),
    )
    return [
      ...(advice === undefined ? [] : [`the machine gives way: ${advice.text}`]),
      ...own.flatMap(({ line }) => (line.ok ? [] : `no one view after ${line.scenario}`)),
      ...(limits.size === 0 ? [] : [`not met: ${namesText([...limits])}`]),
    ].map((fault) => `at ${wholeText(size)} nodes ${fault}`)
  }
  const { cpu, bytes, memory } = growth?.exponents ?? {}
  const trend =
    growth === undefined
      ? 'One size was measured; --sweep compares several.'
      : `What a node costs grows as their number to the power of ${cpu} (CPU), ${bytes} (bytes), ${memory} (memory).`
  const at = sizes.findIndex((size) => faultsOf(size).length > 0)
  if (at === -1)
    return {
      question,
      answer: `Not up to ${wholeText(sizes.at(-1) ?? 0)} nodes`,
      details: [trend],
      isBad: false,
    }
  const [held, failed] = [sizes[at - 1], wholeText(sizes[at]!)]
  const answer =
    held === undefined ? `At ${failed} nodes, or before` : `Between ${wholeText(held)} and ${failed} nodes`
  return { question, answer, details: [...faultsOf(sizes[at]!), trend], isBad: true }
}

function fewer(details: readonly string[]): readonly string[] {
  const rest = details.length - DETAILS_MAX
  return rest > 1 ? [...details.slice(0, DETAILS_MAX), `and ${rest} more`] : details
}
