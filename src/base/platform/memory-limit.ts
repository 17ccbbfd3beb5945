/** Reads how much memory this process may use. */
import { totalmem } from 'node:os'

/** Returns the limit of the container, or else the memory of the machine. Infinite if neither is known. */
export function memoryLimitBytes(): number {
  const limits = [() => process.constrainedMemory(), totalmem].map((read) => {
    try {
      // Without a limit, `constrainedMemory` returns undefined, 0 or 2^64, depending on the version of Node.js.
      return read() || Number.POSITIVE_INFINITY
    } catch {
      // Deno may lack the function, or the permission to call it.
      return Number.POSITIVE_INFINITY
    }
  })
  return Math.min(...limits)
}
