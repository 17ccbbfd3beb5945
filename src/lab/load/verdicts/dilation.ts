/** Says what a dilated test shows, and what it does not. */
import { timeText } from '../../../page/format.js'
import type { Measured } from '../report/report-data.js'
import type { LoadLine, LoadResult, NodeCpu } from '../result.js'
import { namesText } from './format.js'

/** A limit on the latency of calls, or on a figure that is derived from it. */
const LATENCY_LIMIT = /\.((before|during|after)\.(p\d+Ms|maxMs|late)|noticedMs|stoodStillMs)\b/

export function dilationNote(factor: number, varies: boolean): string {
  return [
    `Time is dilated ${varies ? 'up to ' : ''}${factor}x. Times and rates are in cluster time, as the nodes' clocks show it.`,
    'Outcomes, counts and the times that timers decide are valid.',
    `Call latencies are not, and convergence times are optimistic: the CPU, disks, the network and outside services look up to ${factor} times faster.`,
  ].join(' ')
}

/** The distinct factors above 1. A sweep can have several. */
export function factorsOf(results: readonly LoadResult[]): readonly number[] {
  return [...new Set(results.map(({ line }) => line.dilation ?? 1))].filter((factor) => factor > 1)
}

/** True if the factor was below its upper bound for part of the scenario. */
export function hasVaried({ dilation = 1, clusterMs = 0, realMs = 0 }: LoadLine): boolean {
  return realMs < 0.99 * dilation * clusterMs
}

export function bothTimesText(line: LoadLine): string {
  const { dilation, clusterMs = 0, realMs = 0 } = line
  const factor = hasVaried(line) ? `${(realMs / clusterMs).toFixed(1)}x on average` : `${dilation}x`
  return `${timeText(clusterMs)} of cluster time took ${timeText(realMs)}, at ${factor}`
}

export function nodeCpuText({ nodeId, cpuMsPerSecond, peakCpuMsPerSecond }: NodeCpu): string {
  return `${nodeId}, ${cpuMsPerSecond} ms CPU/s, and ${peakCpuMsPerSecond} ms in its busiest second`
}

/** Lists what passed only because time was dilated, or may have. */
export function dilationWarnings(
  { results, verdicts }: Measured,
  nameOf: (of: LoadResult) => string,
): string[] {
  const dilated = results.filter(({ line }) => (line.dilation ?? 1) > 1)
  const peakOf = ({ line }: LoadResult) => line.busiestNode?.peakCpuMsPerSecond ?? 0
  const beyondOneCore = dilated.filter((result) => peakOf(result) > 1000)
  const busy = [...new Set(beyondOneCore.map(({ line }) => line.busiestNode!.nodeId))].map((nodeId) => {
    const own = beyondOneCore.filter(({ line }) => line.busiestNode!.nodeId === nodeId)
    const cores = Math.ceil(Math.max(...own.map(peakOf)) / 100) / 10
    return `${nodeId} would need more than one core (up to ${cores}) during ${namesText(own.map(nameOf))}`
  })
  const hasLoss = dilated.some(({ line }) => line.scenario.startsWith('loss'))
  const hasLatencyLimit = dilated.length > 0 && verdicts.some(({ limit }) => LATENCY_LIMIT.test(limit))
  return [
    ...busy,
    ...(hasLoss ? ['packet loss looks milder than it is, because TCP retransmits in real time'] : []),
    ...(hasLatencyLimit ? ['limits on call latency prove nothing in dilated time'] : []),
  ]
}
