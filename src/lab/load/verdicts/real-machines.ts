/** Judges from the measurements of `--dilate` whether the program would also pass on real machines. */
import { timeText } from '../../../operate/page/format.js'
import { busiestOf } from '../dilation/cpu-accounts.js'
import { certainStallMs, FindingsLog } from '../dilation/findings-log.js'
import {
  CORE_MS_PER_SECOND,
  certainMsPerSecond,
  exceedsCore,
  FULL_LOOP_SHARE,
  heaviestOf,
  isSaturated,
  mayBeSaturated,
} from '../dilation/saturation.js'
import type { Findings, HandlerCpu, LoadResult, Stall, SustainedCpu } from '../result.js'
import { factorsOf } from './dilation.js'
import { counted, type NameOf, namesText, wholeText } from './format.js'

export interface Judgement {
  /** This and `warning` are clauses of the verdict. */
  readonly failure?: string
  readonly warning?: string
  /** Sentences that give the consequence and the remedy. */
  readonly note?: string
}

const FIRST_SEED = 'node-0'
/** The verdict names only the worst handlers. */
const HANDLERS_MAX = 3
const POLLING_NOTE =
  'The program polls the clock, so the test cannot tell how much CPU time it needs. Dilation multiplies the CPU time of a loop that ends at a given time, but not that of work that only takes timestamps. End such a loop by process.cpuUsage() or a count, or confirm the result without --dilate.'

export function judgeForRealMachines(results: readonly LoadResult[], nameOf: NameOf): Judgement[] {
  const { stalls = [], outside = [] } = mergedFindings(results) ?? {}
  return [
    ...judgeSustainedCpu(results, nameOf),
    ...judgeHandlers(results),
    ...judgeStalls(stalls),
    ...judgeBursts(results, nameOf),
    ...judgeOutsideUse(outside, factorsOf(results).length > 0),
  ]
}

export function saturationText(node: SustainedCpu): string {
  const { nodeId, uncertainMsPerSecond = 0, type, loopShare } = node
  const bound = loopShare >= FULL_LOOP_SHARE || uncertainMsPerSecond > 0 ? 'at least ' : ''
  return `${nodeId} needs ${bound}${coresOf(certainMsPerSecond(node))} cores at rest${inHandler(type)}`
}

function mergedFindings(results: readonly LoadResult[]): Findings | undefined {
  const log = new FindingsLog()
  for (const { findings } of results) if (findings !== undefined) log.add(findings)
  return log.take()
}

function judgeSustainedCpu(results: readonly LoadResult[], nameOf: NameOf): Judgement[] {
  const [smallest] = results
    .filter(({ sustained }) => isSaturated(sustained))
    .sort((a, b) => a.line.nodes - b.line.nodes)
  if (smallest !== undefined)
    return [
      {
        failure: `${saturationText(smallest.sustained!)}, after ${nameOf(smallest)}`,
        note: `The scaling limit is reached at ${counted(smallest.line.nodes, 'node')}. An event loop has one core, so on a real machine the queue of ${smallest.sustained!.nodeId} grows until calls fail. Spread its work over more nodes, or reduce it.`,
      },
    ]
  const node = heaviestOf(results.map(({ sustained }) => sustained))
  if (node === undefined) return []
  const warning = `${node.nodeId} may need more than one core at rest${inHandler(node.type)}`
  if (exceedsCore(node)) return [uncertainBecauseOfPolling(warning)]
  if (!mayBeSaturated(node)) return []
  return [
    {
      warning,
      note: `The event loop of ${node.nodeId} was full, so the test cannot tell how much CPU it needs. Raise --dilate.`,
    },
  ]
}

/** Judges each cluster size separately, because a handler may be slow only in the largest. */
function judgeHandlers(results: readonly LoadResult[]): Judgement[] {
  const sizes = [...new Set(results.map(({ line }) => line.nodes))]
  return sizes
    .flatMap((nodes) => {
      const { handlers = [] } = mergedFindings(results.filter(({ line }) => line.nodes === nodes)) ?? {}
      return handlers.map((handler) => ({ ...handler, nodes }))
    })
    .filter(({ tooSlow, atRisk }) => tooSlow + atRisk > 0)
    .sort((a, b) => b.tooSlow / b.requests - a.tooSlow / a.requests || b.atRisk - a.atRisk)
    .slice(0, HANDLERS_MAX)
    .map((handler) => judgeHandler(handler, sizes.length > 1 ? ` at ${handler.nodes} nodes` : ''))
}

function judgeHandler(
  { type, requests, tooSlow, atRisk, uncertain, cpuMs, timeoutMs }: HandlerCpu,
  where: string,
): Judgement {
  const ofAll = `of ${counted(requests, 'request')}${where}`
  if (tooSlow === 0) {
    const risk = `${wholeText(atRisk)} ${ofAll} for "${type}" may time out on real machines`
    return 2 * uncertain > atRisk
      ? uncertainBecauseOfPolling(risk)
      : { warning: `${risk}, because their node is too busy` }
  }
  const cause = `handler "${type}" needs more CPU time than its callers wait, in ${wholeText(tooSlow)} ${ofAll}`
  const note = `Handler "${type}" used up to ${timeText(cpuMs)} of CPU time for a request with a timeout of about ${timeText(timeoutMs)}. Such a request fails on real machines. Make the handler faster, or raise timeoutMs.`
  // A few slow requests are like a few failed calls. They may also include garbage collection for other nodes.
  return 2 * tooSlow > requests ? { failure: cause, note } : { warning: cause, note }
}

function judgeStalls(stalls: readonly Stall[]): Judgement[] {
  const [longest] = stalls.toSorted((a, b) => certainStallMs(b) - certainStallMs(a))
  if (longest === undefined) return []
  if (longest.isUncertain)
    return [uncertainBecauseOfPolling(`${longest.nodeId} may stall${inHandler(longest.type)}`)]
  const others = stalls.length > 1 ? `, and ${counted(stalls.length - 1, 'other node')} stalled too` : ''
  return [
    {
      warning: `${longest.nodeId} blocked its event loop for ${timeText(longest.blockedMs)}${inHandler(longest.type)}${others}`,
      note: 'An event loop was blocked for longer than heartbeat.stalledAfterMs. On real machines, calls to that node wait or time out, and it can be reported as stalled. Split the work, or move it to a worker thread.',
    },
  ]
}

/** Judges the nodes that needed more than a core in one second, unless saturation or a stall explains that. */
function judgeBursts(results: readonly LoadResult[], nameOf: NameOf): Judgement[] {
  const bursts = results.flatMap((result) => {
    const { line, atRest, sustained, findings } = result
    const explained = [...(findings?.stalls ?? []), ...(exceedsCore(sustained) ? [sustained!] : [])]
    return [line, atRest].flatMap((phase) => {
      const node = phase?.busiestNode
      if (node === undefined || node.peakCpuMsPerSecond <= CORE_MS_PER_SECOND) return []
      if (line.dilation === 1 || explained.some(({ nodeId }) => nodeId === node.nodeId)) return []
      const isAdmission = phase === line && node.nodeId === FIRST_SEED && /^(form|add)/.test(line.scenario)
      return { ...node, isAdmission, name: nameOf(result) }
    })
  })
  return [...new Set(bursts.map(({ nodeId }) => nodeId))].map((nodeId) => {
    const own = bursts.filter((burst) => burst.nodeId === nodeId)
    const cores = coresOf(busiestOf(own)!.peakCpuMsPerSecond)
    const during = `during ${namesText(own.map(({ name }) => name))}`
    return own.every(({ isAdmission }) => isAdmission)
      ? {
          note: `The first seed, ${nodeId}, briefly used ${cores} cores ${during}. It admits all joiners, so joining takes longer on real machines.`,
        }
      : { warning: `${nodeId} would need more than one core (up to ${cores}) ${during}` }
  })
}

function judgeOutsideUse(outside: readonly string[], isDilated: boolean): Judgement[] {
  if (outside.length === 0) return []
  const uses = `program uses ${namesText(outside)}`
  if (!isDilated)
    return [
      {
        note: `The ${uses}. The test does not measure work outside the nodes, so look there too if calls are late or fail.`,
      },
    ]
  return [
    {
      warning: `the ${uses}, whose capacity a dilated test cannot judge`,
      note: 'Outside services, child processes and worker threads keep their real speed, so dilation divides their load. Test them at the same call rate without --dilate, with fewer nodes if necessary.',
    },
  ]
}

function uncertainBecauseOfPolling(risk: string): Judgement {
  return {
    warning: `${risk}, but the code polls the clock, so its CPU time is uncertain`,
    note: POLLING_NOTE,
  }
}

function coresOf(cpuMsPerSecond: number): number {
  return Math.ceil((10 * cpuMsPerSecond) / CORE_MS_PER_SECOND) / 10
}

function inHandler(type: string | undefined): string {
  return type === undefined ? '' : ` (in handler "${type}")`
}
