/** Says what a dilated test shows, and what it does not. */
import { countText, timeText } from '../../../operate/page/format.js'
import type { Measured } from '../report/report-data.js'
import type { LoadLine, LoadResult, NodeCpu } from '../result.js'

/** A limit on the latency of calls, or on a figure that is derived from it. */
const LATENCY_LIMIT = /\.((before|during|after)\.(p\d+Ms|maxMs|late)|noticedMs|stoodStillMs)\b/

export function dilationNote(factor: number, varies: boolean): string {
  return [
    `Time is dilated ${varies ? 'up to ' : ''}${factor}x. Times and rates are in cluster time, as the nodes' clocks show it.`,
    'Counts and the times that timers decide are valid.',
    `Call latencies are not, and convergence times are optimistic: the CPU, disks, the network and outside services look up to ${factor} times faster.`,
    'Timeouts stretch but work does not, so the verdict also judges the CPU time of each node and request.',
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
  return `${nodeId}, ${countText(cpuMsPerSecond)} ms CPU/s, and ${countText(peakCpuMsPerSecond)} ms in its busiest second`
}

/** Lists what passed only because time was dilated, or may have. */
export function dilationWarnings({ results, verdicts }: Measured): string[] {
  const dilated = results.filter(({ line }) => (line.dilation ?? 1) > 1)
  const hasLoss = dilated.some(({ line }) => line.scenario.startsWith('loss'))
  const hasLatencyLimit = dilated.length > 0 && verdicts.some(({ limit }) => LATENCY_LIMIT.test(limit))
  return [
    ...(hasLoss ? ['packet loss looks milder than it is, because TCP retransmits in real time'] : []),
    ...(hasLatencyLimit ? ['limits on call latency prove nothing in dilated time'] : []),
  ]
}
