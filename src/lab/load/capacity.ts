/** Checks before a load test that the machine has enough resources, and gives advice if it was overloaded. */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { availableParallelism, freemem } from 'node:os'
import { SkeinError } from '../../base/errors.js'
import { fittingFactor } from './dilation/factor.js'
import type { Advice, ViewResult } from './result.js'

/** Resource estimates with headroom. In an idle cluster of 60, a node uses 27 descriptors and 2 MiB. */
export const NEEDS = {
  /** Monitoring links, a listener, and lanes (data connections) to and from four partners. */
  descriptorsPerNode: 36,
  /** Monitoring links, a listener, and connections to the witnesses, four neighbours and the members of routers. */
  descriptorsWithServices: 49,
  /** Nine witnesses and the coordinator have a link to each member, and the latter a lane. They may share a process. */
  coordinatorDescriptorsPerNode: 11,
  /** A link and a lane to a new peer, at both ends, for the call and for one more that its handler makes. */
  descriptorsPerCall: 8,
  /** Frequent calls reuse connections, so the estimate for a program's calls ends here. */
  callDescriptorsMax: 256,
  /** An idle lane closes within this time, by default. */
  laneSeconds: 75,
  /** The baseline of a process without nodes. */
  descriptorsPerProcess: 64,
  memoryMiBPerNode: 6,
  memoryMiBPerProcess: 80,
} as const

/** Nodes that use this share of all cores are CPU-bound. The mean includes a calm second at the end. */
const CPU_BOUND_SHARE = 0.75

export interface Capacity {
  /** The file descriptor limit per process. */
  readonly descriptors: number
  readonly memoryMiB: number
  /** Default: the cores of this machine. */
  readonly cores?: number
}

export function capacityOfMachine(): Capacity {
  const memoryMiB = Math.floor(freemem() / 2 ** 20)
  return { descriptors: descriptorLimit(), memoryMiB, cores: availableParallelism() }
}

/** Returns the minimum number of processes. `lanes` is the number of extra data connections per node. */
export function processesNeeded(nodes: number, { descriptors }: Capacity, lanes = 0): number {
  const descriptorsEach = NEEDS.descriptorsPerNode + lanes
  const nodesThatFit = Math.floor((descriptors - NEEDS.descriptorsPerProcess) / descriptorsEach)
  if (nodesThatFit < 1)
    throw capacityError(
      `one node needs ${descriptorsEach} file descriptors, but the process limit is ${descriptors}`,
      `raise the limit to ${NEEDS.descriptorsPerProcess + nodes * descriptorsEach} (ulimit -n)`,
    )
  return Math.ceil(nodes / nodesThatFit)
}

/** Returns the processes for nodes with services. It is a guess, so it chooses a default and refuses nothing. */
export function processesForProgram(
  nodes: number,
  { descriptors }: Capacity,
  callsPerNodeSecond: number,
): number {
  const ofCalls = callsPerNodeSecond * NEEDS.laneSeconds * NEEDS.descriptorsPerCall
  const descriptorsEach =
    NEEDS.descriptorsWithServices + Math.min(ofCalls, 2 * nodes, NEEDS.callDescriptorsMax)
  // A node warns of a shortage at nine tenths of the limit.
  const room = 0.9 * descriptors - Math.min(nodes * NEEDS.coordinatorDescriptorsPerNode, 0.6 * descriptors)
  return Math.ceil((nodes * descriptorsEach) / room)
}

/** Checks the processes of one machine, given their node counts. Throws `ERR_SKEIN_CAPACITY`. */
export function checkCapacity(nodesOfProcesses: readonly number[], capacity: Capacity, lanes = 0): void {
  const { length: processes } = nodesOfProcesses
  const nodes = nodesOfProcesses.reduce((total, count) => total + count, 0)
  const fullest = Math.max(0, ...nodesOfProcesses)
  const descriptorsEach = NEEDS.descriptorsPerNode + lanes
  const descriptors = NEEDS.descriptorsPerProcess + fullest * descriptorsEach
  if (descriptors > capacity.descriptors) {
    const nodesThatFit = Math.max(
      0,
      Math.floor((capacity.descriptors - NEEDS.descriptorsPerProcess) / descriptorsEach),
    )
    throw capacityError(
      `${fullest} nodes in one process need about ${descriptors} file descriptors, but the limit of ${capacity.descriptors} leaves room for ${nodesThatFit}`,
      `use --processes ${processesNeeded(nodes, capacity, lanes)} or ulimit -n ${descriptors}`,
    )
  }
  const memoryMiB = processes * NEEDS.memoryMiBPerProcess + nodes * NEEDS.memoryMiBPerNode
  if (memoryMiB <= capacity.memoryMiB) return
  // Fewer nodes need fewer processes, too.
  const nodesThatFit = Math.floor((nodes * capacity.memoryMiB) / memoryMiB)
  throw capacityError(
    `${nodes} nodes in ${processes} processes need about ${memoryMiB} MiB, but ${capacity.memoryMiB} MiB are free: room for about ${nodesThatFit} nodes`,
    `use fewer nodes or ${Math.ceil(memoryMiB / Math.max(1, capacity.memoryMiB))} such machines (--hosts)`,
  )
}

export function unsupportedScenario(why: string): SkeinError {
  return capacityError(why, 'remove these scenarios')
}

/** Returns advice if event loop lag exceeded `lagMaxMs`. */
export function adviceFor(
  { line: { loopLagP99Ms, dilation: factor = 1 }, coresUsed }: ViewResult,
  lagMaxMs: number,
  machines: readonly Capacity[],
): Advice | undefined {
  if (loopLagP99Ms <= lagMaxMs) return undefined
  const cores = coresOf(machines)
  const excess = loopLagP99Ms / lagMaxMs
  // Lag at low CPU use means that the nodes could not get the cores.
  const isStarved = coresUsed < CPU_BOUND_SHARE * cores
  const dilation = fittingFactor(factor, excess)
  const text = [
    `Event loop lag was ${loopLagP99Ms} ms (p99); timings are reliable up to ${lagMaxMs} ms.`,
    `The nodes used ${coresUsed} of ${cores} cores.`,
    isStarved
      ? `Use --dilate ${dilation} (or auto; both need Linux), stop other programs, raise --processes, or look for code that blocks the event loop.`
      : `Use --dilate ${dilation} (or auto; both need Linux), fewer --nodes, or more machines (--hosts).`,
  ].join(' ')
  return { isCpuBound: !isStarved, dilation, text }
}

export function coresOf(machines: readonly Capacity[]): number {
  return machines.reduce((sum, machine) => sum + (machine.cores ?? 1), 0)
}

function capacityError(why: string, remedy: string): SkeinError {
  return new SkeinError('ERR_SKEIN_CAPACITY', `${why}. Nothing was started; ${remedy}`)
}

/** Returns the hard limit, to which Node.js raises the soft limit at startup. */
function descriptorLimit(): number {
  // `process.report` has the limit too, but waits for every busy worker thread.
  const hard = existsSync('/proc/self/limits')
    ? /^Max open files\s+\S+\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1]
    : spawnSync('/bin/sh', ['-c', 'ulimit -Hn'], { encoding: 'utf8' }).stdout
  return Number(hard) || Number.MAX_SAFE_INTEGER
}
