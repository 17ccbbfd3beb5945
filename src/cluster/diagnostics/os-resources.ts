/**
 * Measures free disk space and file descriptors. A value that is unavailable is undefined; nothing throws.
 */
import { closeSync, openSync, readFileSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { devNull } from 'node:os'

export interface DescriptorReading {
  /** Which limit has been reached: that of the process, or the system-wide one. */
  readonly noneLeftIn?: 'process' | 'machine'
  /** A lower bound on the number of open descriptors. */
  readonly open?: number
  readonly limit: number | undefined
}

export interface DiskReading {
  readonly freeBytes: number
  readonly hasInodes: boolean
}

export interface Gauges {
  descriptors(): DescriptorReading
  disk(path: string): Promise<DiskReading | undefined>
}

export function systemGauges(): Gauges {
  // Cache the limit, because reading it needs a free descriptor.
  let limit: number | undefined
  return {
    descriptors: () => {
      try {
        // A new descriptor gets the lowest free number, which gives a lower bound in constant time.
        const open = openSync(devNull, 'r')
        closeSync(open)
        limit = descriptorLimit() ?? limit
        return { open, limit }
      } catch (error) {
        const { code } = error as NodeJS.ErrnoException
        if (code !== 'EMFILE' && code !== 'ENFILE') return { limit }
        return { noneLeftIn: code === 'EMFILE' ? 'process' : 'machine', limit }
      }
    },
    disk: async (path) => {
      try {
        const { blocks, bavail, bsize, files, ffree } = await statfs(path)
        // A file system that has no fixed number of blocks or of inodes states 0.
        return blocks === 0 ? undefined : { freeBytes: bavail * bsize, hasInodes: files === 0 || ffree > 0 }
      } catch {
        return undefined
      }
    },
  }
}

/** Reads the soft limit on Linux. It can change while the process runs. */
function descriptorLimit(): number | undefined {
  try {
    const soft = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1]
    return soft === undefined ? undefined : Number(soft)
  } catch {
    return undefined
  }
}
