/** Summarises a load test: the verdict, impact on calls, false positives, cost per node and scaling limit. */
import { countText, timeText } from '../../../operate/page/format.js'
import { groupBy } from '../../report/group.js'
import { busiestOf } from '../dilation/cpu-accounts.js'
import { heaviestOf, isSaturated } from '../dilation/saturation.js'
import type { Answer, Measured, Summary } from '../report/report-data.js'
import type { CallFigures, Costs, LoadResult, Phases, Verdict } from '../result.js'
import { kindIn, STOPPING_KINDS } from '../scenarios.js'
import { LATE_DEFAULT_MS } from '../work/flows.js'
import { dilationWarnings, factorsOf, hasVaried, nodeCpuText } from './dilation.js'
import {
  CALLS_QUESTION,
  counted,
  downedText,
  growthSentences,
  hasResumedOwner,
  impactText,
  type NameOf,
  namesText,
  RESUMED_OWNER,
  scenarioText,
  trafficTexts,
  unitsText,
  valueText,
  wholeText,
} from './format.js'
import { judgeForRealMachines, saturationText } from './real-machines.js'
import { faultOf, storyOf } from './story.js'
import { timeCards } from './time-cards.js'

/** Lines per summary card. The report's tables have the rest. */
const DETAILS_MAX = 5
const STORIES_MAX = 3
const LIMITS_NAMED_MAX = 3
const LATE_NOTE = `A late call succeeded, but took longer than --late-ms (default: ${LATE_DEFAULT_MS} ms).`
const RESTART_NOTE =
  'Downing is a decision to remove a member. A killed node that restarts before that decision is not counted.'

export function summaryOf(measured: Measured): Summary {
  const { results } = measured
  const isSweep = new Set(results.map(({ size }) => size)).size > 1
  const nameOf = ({ line, size }: LoadResult): string =>
    `${scenarioText(line.scenario)}${isSweep ? ` at ${size} nodes` : ''}`
  const answers =
    results.length === 0
      ? []
      : [
          ...timeCards(results, nameOf),
          callImpactCard(results, nameOf),
          falsePositivesCard(results, nameOf),
          costCard(results, nameOf),
          scalingLimitCard(measured),
        ]
  return {
    ...headlineOf(measured, nameOf),
    story: storiesOf(results, nameOf),
    answers: answers.map((answer) => ({ ...answer, details: truncateDetails(answer.details) })),
  }
}

/** If there are too many, keeps the scenarios that failed, and then those in which calls failed. */
function storiesOf(results: readonly LoadResult[], nameOf: NameOf): string[] {
  const all = results.flatMap((result) => {
    const text = storyOf(result, nameOf(result))
    const hasFailedCalls = result.timeline.events.some(({ kind }) => kind === 'failed')
    return text === undefined ? [] : { text, weight: 2 * Number(!result.line.ok) + Number(hasFailedCalls) }
  })
  const kept = all.toSorted((a, b) => b.weight - a.weight).slice(0, STORIES_MAX)
  const rest = all.length - kept.length
  return [
    ...all.filter((story) => kept.includes(story)).map(({ text }) => text),
    ...(rest > 0 ? [`The timeline has ${counted(rest, 'more such step')}.`] : []),
  ]
}

function callImpactCard(results: readonly LoadResult[], nameOf: NameOf): Answer {
  const question = CALLS_QUESTION
  const called = results.filter(({ users }) => users !== undefined)
  if (called.length === 0)
    return {
      question,
      answer: 'No calls were made',
      details: ['Calls from --traffic or --program start once the cluster has formed.'],
      isBad: false,
    }
  const sorted = called.toSorted((a, b) => b.users!.noticedMs - a.users!.noticedMs)
  const worst = sorted[0]!
  const details = sorted.map((result) => {
    const { noticedMs, during, after } = result.users!
    const calls = counted(during.calls + after.calls, 'call')
    const wait =
      factorsOf([result]).length > 0
        ? 'latencies are not valid in dilated time'
        : `max latency ${timeText(Math.max(during.maxMs, after.maxMs))}`
    if (noticedMs === 0) return `${nameOf(result)}: none of ${calls} affected; ${wait}`
    return `${nameOf(result)}: ${impactText(during, after)} of ${calls}, over ${timeText(noticedMs)}; ${wait}`
  })
  const twoOwnerDetails = called.flatMap((result) =>
    (result.units?.ownersMax ?? 0) > 1 ? `${nameOf(result)}: ${unitsText(result.units!)}` : [],
  )
  const { noticedMs } = worst.users!
  const hidden = called
    .flatMap(({ findings }) => findings?.handlers ?? [])
    .reduce((sum, { tooSlow, atRisk }) => sum + tooSlow + atRisk, 0)
  const none = factorsOf(called).length > 0 ? 'None in dilated time' : 'None'
  const answer = noticedMs === 0 ? none : `Late or failed calls for ${timeText(noticedMs)}`
  return {
    question,
    answer,
    details: [
      ...twoOwnerDetails,
      ...(hidden === 0 ? [] : [`${counted(hidden, 'request')} may time out on real machines`]),
      ...details,
      ...(called.some(hasLateCalls) ? [LATE_NOTE] : []),
    ],
    isBad: noticedMs + hidden + twoOwnerDetails.length > 0,
  }
}

function hasLateCalls({ users }: LoadResult): boolean {
  return users!.during.late + users!.after.late > 0
}

function falsePositivesCard(results: readonly LoadResult[], nameOf: NameOf): Answer {
  const falselySuspected = new Set(results.flatMap(({ suspected }) => suspected.map(({ nodeId }) => nodeId)))
    .size
  const downed = results.reduce((sum, result) => sum + result.downed.length, 0)
  const details = results.flatMap((result) => {
    const names = result.suspected.map(({ nodeId }) => nodeId)
    return [
      ...(names.length === 0 ? [] : [`${nameOf(result)}: ${namesText(names)} falsely reported unreachable`]),
      ...(result.downed.length === 0
        ? []
        : [`${nameOf(result)}: ${downedText(result.downed, faultOf(result)?.fromMs)}`]),
    ]
  })
  const isKilledOnly = (result: LoadResult): boolean =>
    faultOf(result)?.kind === 'killed' && result.downed.length === 0
  return {
    question: 'False positives and downed members',
    answer: `${wholeText(falselySuspected)} falsely suspected, ${wholeText(downed)} downed`,
    details: [...details, ...(results.some(isKilledOnly) ? [RESTART_NOTE] : [])],
    isBad: falselySuspected + downed > 0,
  }
}

/**
 * Reports the cost in the largest cluster. Prefers `quiet`, then a rest phase, then the cheapest scenario.
 */
function costCard(all: readonly LoadResult[], nameOf: NameOf): Answer {
  const question = 'Cost per node'
  const results = all.filter(({ line }) => Number.isFinite(line.cpuMsPerNodeSecond))
  if (results.length === 0) return { question, answer: 'Not measured', details: [], isBad: false }
  const size = Math.max(...results.map((result) => result.size))
  const own = results.filter((result) => result.size === size)
  const sorted = own.toSorted((a, b) => a.line.cpuMsPerNodeSecond - b.line.cpuMsPerNodeSecond)
  const isQuiet = ({ line }: LoadResult): boolean => line.scenario.startsWith('quiet')
  const baseline = own.find(isQuiet) ?? own.find(({ atRest }) => atRest !== undefined) ?? sorted[0]!
  const costs = baseline.atRest ?? baseline.line
  const costliest = sorted.at(-1)!
  const shareOf = ({ cpuMsPerNodeSecond }: Costs): string =>
    `${countText(cpuMsPerNodeSecond / 10)} % of a core`
  const busiest = busiestOf(own.map(({ line }) => line.busiestNode))
  const details = [
    baseline.atRest === undefined
      ? `measured during ${nameOf(baseline)}`
      : `measured after ${nameOf(baseline)}, including calls and the load generator`,
    `${wholeText(costs.bytesPerNodeSecond)} bytes/s of heartbeats and gossip, ${countText(costs.fdsPerNode)} file descriptors`,
    ...(costs.traffic === undefined ? [] : [`all traffic: ${trafficTexts(costs.traffic).join('; ')}`]),
    ...(costliest.line.cpuMsPerNodeSecond > costs.cpuMsPerNodeSecond
      ? [`peak ${shareOf(costliest.line)}, during ${nameOf(costliest)}`]
      : []),
    ...(busiest === undefined ? [] : [`busiest node: ${nodeCpuText(busiest)}`]),
  ]
  const answer = `${shareOf(costs)}, ${countText(costs.rssKiBPerNode / 1024)} MiB`
  return { question, answer, details, isBad: false }
}

/** Finds the smallest cluster that used up the CPU, or one node's core. Any other failure may be unrelated to its size. */
function scalingLimitCard({ results, verdicts, growth }: Measured): Answer {
  const question = 'Scaling limit'
  const sizes = [...new Set(results.map(({ size }) => size))].sort((a, b) => a - b)
  const problemsAt = (size: number): string[] => {
    const own = results.filter((result) => result.size === size)
    const lagging = own
      .toSorted((a, b) => b.line.loopLagP99Ms - a.line.loopLagP99Ms)
      .flatMap((result) => result.advice ?? [])
    const advice = lagging.find(({ isCpuBound }) => isCpuBound) ?? lagging[0]
    const heaviest = heaviestOf(own.map(({ sustained }) => sustained))
    // A limit that already fails in the smallest cluster is unrelated to scale.
    const heldBefore = (limit: string): boolean =>
      verdicts.every((each) => each.limit !== limit || each.size !== sizes[0] || each.holds)
    const limits = new Set(
      verdicts.flatMap(({ size: of, holds, limit }) =>
        of === size && !holds && heldBefore(limit) ? limit : [],
      ),
    )
    return [
      ...(isSaturated(heaviest) ? [saturationText(heaviest!)] : []),
      ...(advice === undefined ? [] : [advice.text]),
      ...own.flatMap(({ line }) => (line.ok ? [] : `${line.scenario} did not complete`)),
      ...(limits.size === 0 ? [] : [`failed limits: ${namesText([...limits])}`]),
    ].map((problem) => `At ${wholeText(size)} nodes: ${problem}`)
  }
  const trend =
    growth === undefined ? ['One size was measured; --sweep compares several.'] : growthSentences(growth)
  const limit = sizes.find((size) =>
    results.some(
      (result) => result.size === size && (result.advice?.isCpuBound || isSaturated(result.sustained)),
    ),
  )
  if (limit === undefined) {
    const problems = sizes.flatMap(problemsAt)
    if (problems.length === 0)
      return {
        question,
        answer: `Not reached at ${wholeText(Math.max(...sizes, ...results.map(({ line }) => line.nodes)))} nodes`,
        details: trend,
        isBad: false,
      }
    const details = ['Nothing shows that the nodes used up the CPU.', ...problems, ...trend]
    return { question, answer: 'Not determined', details, isBad: false }
  }
  const largestGoodSize = sizes.findLast((size) => size < limit && problemsAt(size).length === 0)
  const answer =
    largestGoodSize === undefined
      ? `${wholeText(limit)} nodes or fewer`
      : `Between ${wholeText(largestGoodSize)} and ${wholeText(limit)} nodes`
  return { question, answer, details: [...problemsAt(limit), ...trend], isBad: true }
}

function truncateDetails(details: readonly string[]): readonly string[] {
  const rest = details.length - DETAILS_MAX
  return rest > 1 ? [...details.slice(0, DETAILS_MAX), `and ${rest} more`] : details
}

const AIM_NOTE =
  'A fault that stops no owner of a unit does not test failover. Aim it at the role of the owners, as in crash:1@worker, or raise its count.'

/** Decides whether a load test passed, and states every kind of failure in one headline. */
function headlineOf(measured: Measured, nameOf: NameOf): Omit<Summary, 'answers' | 'story'> {
  const { results, verdicts, breakdown } = measured
  const where = (what: string, applies: (result: LoadResult) => boolean, preposition = 'in'): string[] => {
    const names = results.filter(applies).map(nameOf)
    return names.length === 0 ? [] : [`${what} ${preposition} ${namesText(names)}`]
  }
  const broken = verdicts.filter(({ holds }) => !holds)
  const checks = counted(verdicts.length, 'limit check')
  const judgements = judgeForRealMachines(results, nameOf)
  const notes = [
    ...new Set(judgements.flatMap(({ note }) => note ?? [])),
    ...(results.some(sparesOwners) ? [AIM_NOTE] : []),
  ]
  const failures = [
    ...brokenTexts(broken, results),
    ...(broken.length === 0 ? [] : [`${broken.length} of ${checks} failed`]),
    ...(breakdown === undefined ? [] : [`the test was aborted: ${breakdown}`]),
    ...where('the cluster did not converge', ({ line, isTimedOut }) => !line.ok && isTimedOut !== true),
    ...judgements.flatMap(({ failure }) => failure ?? []),
    ...flowsWithoutSuccess(measured),
  ]
  const warnings = [
    ...judgements.flatMap(({ warning }) => warning ?? []),
    ...callWarnings(results),
    ...where('a handler or unit threw', ({ troubles }) =>
      Object.keys(troubles).some((name) => /^(handler|unit)Failed/.test(name)),
    ),
    ...where('a unit had two owners', ({ units }) => (units?.ownersMax ?? 0) > 1 && !hasResumedOwner(units)),
    ...where(RESUMED_OWNER, ({ units }) => hasResumedOwner(units)),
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

/** Gives the first failed check of each limit. The table of limits has the others. */
function brokenTexts(broken: readonly Verdict[], results: readonly LoadResult[]): string[] {
  const firsts = [...groupBy(broken, ({ limit }) => limit).values()].map(([first]) => first)
  const sizeText = ({ size }: Verdict) =>
    results.some((one) => one.size !== size) ? ` at ${size} nodes` : ''
  return firsts
    .slice(0, LIMITS_NAMED_MAX)
    .map(
      (one) =>
        `${one.limit} was not met in ${scenarioText(one.scenario)}${sizeText(one)} (${valueText(one)})`,
    )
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
