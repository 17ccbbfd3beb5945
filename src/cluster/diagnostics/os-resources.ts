/** What the operating system has left for this process. Whatever cannot be found out is undefined, and never an error. */
import { closeSync, openSync, readFileSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { devNull } from 'node:os'

export interface DescriptorReading {
  /** `process`: its own limit is reached. `machine`: that of all processes together. */
  readonly noneLeftIn?: 'process' | 'machine'
  /** At least so many are open. */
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
  // To read it takes a descriptor, so the last one is kept for when there is none.
  let limit: number | undefined
  return {
    descriptors: () => {
      try {
        // A new descriptor has the lowest number that is free. That costs the same however many there are, as counting them would not.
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

/** On Linux. It can be changed while the process runs. */
function descriptorLimit(): number | undefined {
  try {
    const soft = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1]
    return soft === undefined ? undefined : Number(soft)
  } catch {
    return undefined
  }
}
