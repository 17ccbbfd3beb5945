/** What a machine has room for, and what a load test needs: known before anything is started. And what it can answer for once it was too slow. */
import { availableParallelism, freemem } from 'node:os'
import { SkeinError } from '../../errors.js'
import type { Advice, ViewResult } from './result.js'

/** By which a node is reckoned. Of 60 quiet ones each has 27 descriptors and takes 2 MiB, and what it knows grows with the cluster. */
export const NEEDS = {
  /** Links to those it watches and those that watch it, a listener, and lanes for application messages to and from four partners. */
  descriptorsPerNode: 36,
  /** A process without a node in it: pipes, the loops of its threads, files. */
  descriptorsPerProcess: 64,
  memoryMiBPerNode: 6,
  memoryMiBPerProcess: 80,
} as const

export interface Capacity {
  /** Of one process. */
  readonly descriptors: number
  readonly memoryMiB: number
  /** Default: those of this machine. */
  readonly cores?: number
}

export function capacityOfMachine(): Capacity {
  const memoryMiB = Math.floor(freemem() / 2 ** 20)
  return { descriptors: descriptorLimit(), memoryMiB, cores: availableParallelism() }
}

/** So many processes hold `nodes` nodes at least. `lanes`: with how many others each exchanges messages, beyond its partners. */
export function processesNeeded(nodes: number, { descriptors }: Capacity, lanes = 0): number {
  const each = NEEDS.descriptorsPerNode + lanes
  const room = Math.floor((descriptors - NEEDS.descriptorsPerProcess) / each)
  if (room < 1)
    throw tooSmall(
      `one node needs ${each} descriptors, and a process may have ${descriptors}`,
      `raise the limit to ${NEEDS.descriptorsPerProcess + nodes * each} (ulimit -n)`,
    )
  return Math.ceil(nodes / room)
}

/** `nodesOfProcesses`: of each process that will run at once on one machine. Throws `ERR_SKEIN_CAPACITY`. */
export function checkCapacity(nodesOfProcesses: readonly number[], capacity: Capacity, lanes = 0): void {
  const { length: processes } = nodesOfProcesses
  const nodes = nodesOfProcesses.reduce((total, count) => total + count, 0)
  const fullest = Math.max(0, ...nodesOfProcesses)
  const each = NEEDS.descriptorsPerNode + lanes
  const descriptors = NEEDS.descriptorsPerProcess + fullest * each
  if (descriptors > capacity.descriptors) {
    const room = Math.max(0, Math.floor((capacity.descriptors - NEEDS.descriptorsPerProcess) / each))
    throw tooSmall(
      `${fullest} nodes in one process need some ${descriptors} descriptors, and it may have ${capacity.descriptors}: room for ${room}`,
      `${processesNeeded(nodes, capacity, lanes)} processes would do (--processes), or ulimit -n ${descriptors}`,
    )
  }
  const memoryMiB = processes * NEEDS.memoryMiBPerProcess + nodes * NEEDS.memoryMiBPerNode
  if (memoryMiB <= capacity.memoryMiB) return
  // Fewer nodes need fewer processes, too.
  const room = Math.floor((nodes * capacity.memoryMiB) / memoryMiB)
  throw tooSmall(
    `${nodes} nodes in ${processes} processes need some ${memoryMiB} MiB, and ${capacity.memoryMiB} MiB are free: room for about ${room} nodes`,
    `take so many, or ${Math.ceil(memoryMiB / Math.max(1, capacity.memoryMiB))} such machines (--hosts)`,
  )
}

export function cannotPlay(why: string): SkeinError {
  return tooSmall(why, 'leave these scenarios out')
}

/**
 * Where loops were late by more than `lagMaxMs`. Each node hears of each change, and there are the more changes the more nodes there are: so the
 * work of a core, and with it the lateness, is taken to grow with the square of the nodes, and to fall with the number of cores.
 */
export function adviceFor(
  { line: { nodes, loopLagP99Ms }, coresUsed }: ViewResult,
  lagMaxMs: number,
  machines: readonly Capacity[],
): Advice | undefined {
  if (loopLagP99Ms <= lagMaxMs) return undefined
  const cores = machines.reduce((sum, machine) => sum + (machine.cores ?? 1), 0)
  const excess = loopLagP99Ms / lagMaxMs
  const nodesMax = Math.max(1, roundedDown(nodes / Math.sqrt(excess)))
  // Who is late beside idle cores has not had them.
  const isStarved = coresUsed < cores / 2
  const coresNeeded = Math.max(1, Math.ceil((isStarved ? coresUsed : cores) * excess))
  const count = Math.ceil((machines.length * coresNeeded) / cores)
  const text = [
    `loops were late by ${loopLagP99Ms} ms, and up to ${lagMaxMs} ms the figures can be trusted.`,
    isStarved ? `The nodes had only ${coresUsed} of ${cores} cores, which` : `At this rate ${cores} cores`,
    `answer for about ${nodesMax} nodes; ${nodes} take about ${coresNeeded} ${coresNeeded === 1 ? 'core' : 'cores'}${count > machines.length ? `, on ${count} such machines (--hosts ${count})` : ''}.`,
    ...(isStarved ? ['End other programs first, or take more --processes.'] : []),
  ].join(' ')
  return { nodesMax, coresNeeded, text }
}

/** To two digits: it is an estimate. */
function roundedDown(value: number): number {
  const unit = 10 ** Math.max(0, Math.floor(Math.log10(value)) - 1)
  return unit * Math.floor(value / unit)
}

function tooSmall(why: string, remedy: string): SkeinError {
  return new SkeinError('ERR_SKEIN_CAPACITY', `${why}. Nothing was started; ${remedy}`)
}

/** Node.js raises the soft limit to the hard one when it starts, in the processes of the test too. */
function descriptorLimit(): number {
  const { report } = process
  // Without this the report looks every local address up in the DNS.
  const former = Reflect.get(report, 'excludeNetwork')
  Reflect.set(report, 'excludeNetwork', true)
  const { userLimits } = report.getReport() as {
    userLimits?: { open_files?: { hard: number | 'unlimited' } }
  }
  Reflect.set(report, 'excludeNetwork', former)
  const hard = userLimits?.open_files?.hard
  return typeof hard === 'number' ? hard : Number.MAX_SAFE_INTEGER
}
