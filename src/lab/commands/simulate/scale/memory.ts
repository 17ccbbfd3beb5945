/**
 * Estimates the memory of a large simulated cluster. It is quadratic, because every node lists every other.
 */
import { freemem } from 'node:os'
import { SkeinError } from '../../../../base/errors.js'

const MIB = 2 ** 20

/** Peak use, measured with 1,000 to 10,000 nodes while crashes are being gossiped. */
const NEEDS = { processMiB: 120, nodeKiB: 80, pairBytes: 150 } as const

/** The estimate for the whole process. */
export function memoryMiBFor(nodes: number): number {
  return Math.ceil(NEEDS.processMiB + (nodes * NEEDS.nodeKiB) / 1024 + (nodes ** 2 * NEEDS.pairBytes) / MIB)
}

/** Throws `ERR_SKEIN_CAPACITY` if too little memory is free. */
export function checkMemory(nodes: number, freeMiB = Math.floor(freemem() / MIB)): void {
  const neededMiB = memoryMiBFor(nodes)
  if (neededMiB <= freeMiB) return
  let fitting = nodes
  while (fitting > 0 && memoryMiBFor(fitting) > freeMiB) fitting = Math.floor(fitting * 0.99)
  throw new SkeinError(
    'ERR_SKEIN_CAPACITY',
    `${nodes} simulated nodes need about ${neededMiB} MiB, and there are ${freeMiB} MiB of free memory. Nothing was started; there is room for ${fitting}`,
  )
}
