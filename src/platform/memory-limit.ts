/** Reads how much memory this process may use. */
import { totalmem } from 'node:os'

/** Returns the limit of the container, or else the memory of the machine. Infinite if neither is known. */
export function memoryLimitBytes(): number {
  return Math.min(
    limitFrom(() => process.constrainedMemory()),
    limitFrom(totalmem),
  )
}

function limitFrom(read: () => number | undefined): number {
  try {
    // Without a limit, `constrainedMemory` returns undefined, 0 or 2^64, depending on the version of Node.js.
    return read() || Number.POSITIVE_INFINITY
  } catch {
    // Other runtimes may lack the function, or the permission to call it.
    return Number.POSITIVE_INFINITY
  }
}
