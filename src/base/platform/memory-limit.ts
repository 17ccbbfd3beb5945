/** Reads how much memory this process may use. */
import { totalmem } from 'node:os'

/** Returns the limit of the container, or else the memory of the machine. */
export function memoryLimitBytes(): number {
  // Without a limit, `constrainedMemory` returns undefined, 0 or 2^64, depending on the version of Node.js.
  return Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, totalmem())
}
