/** What a simulated cluster of thousands takes: known before it is started, since every node knows every other. */
import { freemem } from 'node:os'
import { SkeinError } from '../../../errors.js'

const MIB = 2 ** 20

/** Measured with 1,000 to 10,000 nodes, at the worst moment: some were killed, and everybody hears of it. */
const NEEDS = { processMiB: 120, nodeKiB: 80, pairBytes: 150 } as const

/** Of the whole process. */
export function memoryMiBFor(nodes: number): number {
  return Math.ceil(NEEDS.processMiB + (nodes * NEEDS.nodeKiB) / 1024 + (nodes ** 2 * NEEDS.pairBytes) / MIB)
}

/** Throws `ERR_SKEIN_CAPACITY` where this machine has not so much. */
export function checkMemory(nodes: number, freeMiB = Math.floor(freemem() / MIB)): void {
  const neededMiB = memoryMiBFor(nodes)
  if (neededMiB <= freeMiB) return
  let fitting = nodes
  while (fitting > 0 && memoryMiBFor(fitting) > freeMiB) fitting = Math.floor(fitting * 0.99)
  throw new SkeinError(
    'ERR_SKEIN_CAPACITY',
    `${nodes} simulated nodes need some ${neededMiB} MiB, and there are ${freeMiB} MiB of free memory. Nothing was started; there is room for ${fitting}`,
  )
}
