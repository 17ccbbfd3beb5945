/** Aggregates the measurements of all processes into one scenario result. */
import type { Uid } from '../../base/address.js'
import { type LiveWorkPerNode, liveWorkPerNode, sumWork } from '../report/work-per-node.js'
import { busiestOf } from './dilation/cpu-accounts.js'
import { heaviestOf } from './dilation/saturation.js'
import type { Collected, HostCosts, NodeTraffic } from './host-protocol.js'
import {
  FALSE_REPORTS_MAX,
  type FalseReport,
  SAMPLE_INTERVAL_MS,
  type SizeSeen,
  type Suspicion,
} from './observer.js'
import type { Spread, Suspected, TrafficFigures, ViewResult } from './result.js'
import { Sums } from './sums.js'

export interface Outcome {
  readonly scenario: string
  /** The member count, including unreachable members. */
  readonly nodes: number
  /** Nodes that have not started, or whose process delivered no measurements. They count as not converged. */
  readonly unmeasured?: number
  /** The origin of convergence times, on the test clock. */
  readonly atMs: number
  readonly ok: boolean
  readonly remark: string
  readonly timeWait: number
  readonly beatIntervalMs: number
  /** Real time per cluster time. Default: 1. */
  readonly meanFactor?: number
  /** The fault targets, by node id because they may have restarted. */
  readonly targeted: ReadonlySet<string>
  /** When incarnations were downed. */
  readonly downedMs: ReadonlyMap<Uid, number>
}

/** `isVictim` marks a process that was a fault target. Its false reports and its lag are ignored. */
export function resultOf(
  outcome: Outcome,
  collected: readonly (Collected & { readonly isVictim: boolean })[],
): ViewResult {
  const { scenario, nodes, atMs, ok, remark, timeWait, beatIntervalMs } = outcome
  const observed = collected.map((host) => host.observed)
  const costs = collected.map((host) => host.costs)
  const agreedMs = observed.flatMap((host) => host.agreedMs.map((ms) => Math.max(0, ms - atMs)))
  agreedMs.sort((a, b) => a - b)
  const measuredNodes = agreedMs.length + sum(observed, ({ disagreeing }) => disagreeing)
  const expectedNodes = measuredNodes + (outcome.unmeasured ?? 0)
  const convergedMsAt = (share: number): number | null => {
    const ms = agreedMs[Math.max(1, Math.ceil(share * expectedNodes)) - 1]
    return ms === undefined ? null : Math.round(ms)
  }
  // Exclude paused processes, whose lag was injected.
  const nonVictims = collected.filter(({ isVictim }) => !isVictim)
  const loopLagP99Ms = Math.round(Math.max(0, ...nonVictims.map((host) => host.costs.loopLagP99Ms)))
  const bytes = spreadOf(costs, (node) => node.bytes)
  const suspicions = nonVictims.flatMap((host) => host.observed.suspicions)
  const suspected = suspectedAmong(suspicions, outcome)
  const cpuMsPerSecond = sum(costs, ({ cpuMs, elapsedMs }) => (1000 * cpuMs) / elapsedMs)
  return {
    line: {
      scenario,
      nodes,
      ok,
      firstMs: convergedMsAt(0),
      p50Ms: convergedMsAt(0.5),
      p99Ms: convergedMsAt(0.99),
      lastMs: convergedMsAt(1),
      views: new Set(observed.flatMap(({ views }) => views)).size,
      falseUnreachable: sum(suspected, ({ reports }) => reports),
      flaps: sum(observed, ({ flaps }) => flaps),
      bytesPerNodeSecond: Math.round(bytes.mean),
      cpuMsPerNodeSecond: rounded(cpuMsPerSecond / measuredNodes),
      rssKiBPerNode: Math.round(sum(costs, ({ rssKiB }) => rssKiB) / measuredNodes),
      fdsPerNode: rounded(sum(costs, ({ descriptors }) => descriptors) / measuredNodes),
      timeWait,
      loopLagP99Ms,
      overloaded: loopLagP99Ms > beatIntervalMs / 2,
      work: workOf(costs),
      busiestNode: busiestOf(costs.map((host) => host.busiestNode)),
      traffic: trafficOf(costs, bytes.mean),
    },
    remark,
    agreedMs: agreedMs.map(Math.round),
    unconverged: expectedNodes - agreedMs.length,
    falseReports: firstReports(
      nonVictims.flatMap((host) => host.observed.falseReports),
      suspected,
      atMs,
    ),
    suspected,
    disagreementNodeSeconds: rounded(sum(observed, ({ disagreedMs }) => disagreedMs) / 1000),
    sizes: sizesSeen(
      observed.flatMap(({ sizes }) => sizes),
      atMs,
    ),
    marginalRssKiBPerNode: Math.round(
      sum(costs, ({ rssKiB, ownRssKiB }) => rssKiB - ownRssKiB) / measuredNodes,
    ),
    fdsMaxPerNode: rounded(sum(costs, ({ descriptorsMax }) => descriptorsMax) / measuredNodes),
    bytes,
    messages: spreadOf(costs, (node) => node.messages),
    messageKinds: messageKindsOf(costs),
    sustained: heaviestOf(costs.map((host) => host.sustained)),
    coresUsed: rounded(cpuMsPerSecond / 1000 / (outcome.meanFactor ?? 1)),
  }
}

/** Adds the false positives, event loop lag and busiest node from the later phases of a scenario. */
export function withLaterPhases(result: ViewResult, later: readonly ViewResult[]): ViewResult {
  const all = [result, ...later]
  const suspected = all.flatMap((part) => part.suspected)
  const [mostLagged = result] = all.toSorted((a, b) => b.line.loopLagP99Ms - a.line.loopLagP99Ms)
  const { loopLagP99Ms, overloaded } = mostLagged.line
  const falseUnreachable = sum(suspected, ({ reports }) => reports)
  const busiestNode = busiestOf(all.map(({ line }) => line.busiestNode))
  const line = { ...result.line, falseUnreachable, loopLagP99Ms, overloaded, busiestNode }
  return { ...result, line, suspected, coresUsed: mostLagged.coresUsed }
}

function trafficOf(
  costs: readonly HostCosts[],
  controlBytesPerNodeSecond: number,
): TrafficFigures | undefined {
  const count = sum(costs, ({ nodes }) => nodes.length)
  if (count === 0) return undefined
  const [byType, byNode] = [Sums.ofTypes(), new Sums()]
  for (const { nodes, messageBytes, elapsedMs } of costs) {
    const seconds = elapsedMs / 1000
    for (const { nodeId, bytes } of nodes) byNode.add(nodeId, bytes / seconds)
    for (const [nodeId, bytes] of messageBytes.byNode) byNode.add(nodeId, bytes / seconds)
    for (const [type, bytes] of messageBytes.byType) byType.add(type, bytes / seconds / count)
  }
  const types = byType.descending()
  const [busiestNodeId, busiestRate] = byNode.descending()[0]!
  return {
    bytesPerNodeSecond: Math.round(controlBytesPerNodeSecond + sum(types, ([, rate]) => rate)),
    byType: Object.fromEntries(types.map(([type, rate]) => [type, rounded(rate)])),
    busiestNodeId,
    busiestBytesPerSecond: Math.round(busiestRate),
  }
}

function messageKindsOf(costs: readonly Collected['costs'][]): ViewResult['messageKinds'] {
  return {
    beats: spreadOf(costs, (node) => node.beats).mean,
    gossip: spreadOf(costs, (node) => node.gossip).mean,
    sent: spreadOf(costs, (node) => node.sent).mean,
    received: spreadOf(costs, (node) => node.received).mean,
  }
}

function workOf(costs: readonly HostCosts[]): LiveWorkPerNode | undefined {
  const nodes = sum(costs, (host) => host.nodes.length)
  return nodes === 0 ? undefined : liveWorkPerNode(sumWork(costs.map(({ work }) => work)), nodes)
}

/** Selects the false positives. A member that was first reported after being downed had really gone. */
function suspectedAmong(
  suspicions: readonly Suspicion[],
  { targeted, downedMs }: Outcome,
): readonly Suspected[] {
  const merged = new Map<Uid, Suspicion>()
  for (const suspicion of suspicions.toSorted((a, b) => a.firstMs - b.firstMs)) {
    const first = merged.get(suspicion.uid)
    if (first === undefined) merged.set(suspicion.uid, { ...suspicion })
    else first.reports += suspicion.reports
  }
  return [...merged.values()]
    .filter(({ nodeId }) => !targeted.has(nodeId))
    .filter(({ uid, firstMs }) => firstMs < (downedMs.get(uid) ?? Number.POSITIVE_INFINITY))
    .map(({ nodeId, reports }) => ({ nodeId, reports }))
}

function firstReports(
  reports: readonly FalseReport[],
  suspected: readonly Suspected[],
  atMs: number,
): ViewResult['falseReports'] {
  const subjects = new Set(suspected.map(({ nodeId }) => nodeId))
  return reports
    .filter(({ subject }) => subjects.has(subject))
    .sort((a, b) => a.atMs - b.atMs)
    .slice(0, FALSE_REPORTS_MAX)
    .map(({ atMs: reportedMs, observer, subject }) => ({
      afterMs: Math.round(reportedMs - atMs),
      observer,
      subject,
    }))
}

/** Merges the samples of different processes that fall into the same interval. */
function sizesSeen(seen: readonly SizeSeen[], atMs: number): ViewResult['sizes'] {
  const nodesOf = new Map<string, number>()
  for (const { atMs: seenMs, members, nodes } of seen) {
    const key = `${(Math.floor((seenMs - atMs) / SAMPLE_INTERVAL_MS) * SAMPLE_INTERVAL_MS) / 1000} ${members}`
    nodesOf.set(key, (nodesOf.get(key) ?? 0) + nodes)
  }
  return [...nodesOf].map(([key, nodes]) => {
    const [second = 0, members = 0] = key.split(' ').map(Number)
    return [second, members, nodes]
  })
}

function spreadOf(costs: readonly HostCosts[], of: (node: NodeTraffic) => number): Spread {
  const rates = costs.flatMap(({ nodes, elapsedMs }) => nodes.map((node) => (1000 * of(node)) / elapsedMs))
  rates.sort((a, b) => a - b)
  const mean = rates.reduce((total, rate) => total + rate, 0) / Math.max(1, rates.length)
  const p99 = rates[Math.ceil(0.99 * rates.length) - 1] ?? 0
  return { mean: rounded(mean), p99: rounded(p99), max: rounded(rates.at(-1) ?? 0) }
}

function sum<T>(items: readonly T[], of: (item: T) => number): number {
  return items.reduce((total, item) => total + of(item), 0)
}

function rounded(value: number): number {
  return Math.round(100 * value) / 100
}
