/** The disk of a test machine, with its faults. A crashed process cannot write, so its cleanup code persists nothing. */

import { SkeinError } from '../../base/errors.js'
import { Deferred } from '../../base/time/deferred.js'
import type { LastMembersStore } from '../../cluster/founding/last-members.js'
import type { LastMember } from '../../membership/model/settings.js'
import type { ServiceDisk } from '../../services/assembly/services.js'
import { MemoryDisk, type WriteKind } from '../../services/snapshots/disk/memory-backend.js'
import type { OnFault } from '../../services/storage/faults.js'
import type { DiskFault } from './test-cluster.js'

export interface Writer {
  readonly isCrashed: boolean
}

export class DiskInMemory extends MemoryDisk {
  /** Each write waits for this. Without it, writes take no time. Only skein's own tests set it. */
  writeDelay: (() => Promise<unknown>) | undefined
  #lastMembers: readonly LastMember[] = []
  #fault: DiskFault | undefined
  /** Hung calls wait for this. */
  #resumed = new Deferred<void>()

  /** Undefined repairs the disk. */
  setFault(fault: DiskFault | undefined): void {
    this.#fault = fault
    this.#resumed.resolve()
    this.#resumed = new Deferred()
  }

  /** Makes this an empty disk. No running process may have it open. */
  erase(): void {
    this.parts.clear()
    this.snapshots.clear()
    this.#lastMembers = []
  }

  open(writer: Writer, dataDir: string, onFault: OnFault): ServiceDisk {
    const read = async () => {
      while (this.#fault === 'hung') await this.#resumed.promise
    }
    const sync = async (kind: WriteKind) => {
      if (kind !== 'overwrite' && this.writeDelay !== undefined) await this.writeDelay()
      await read()
      refuseCrashed(writer)
      return this.#fault === 'full' ? 'the test has filled this disk' : undefined
    }
    return this.mount({ read, sync }, dataDir, onFault)
  }

  membersStoreOf(writer: Writer): LastMembersStore {
    return {
      read: async () => this.#lastMembers,
      write: (members) => {
        if (!writer.isCrashed) this.#lastMembers = members
      },
    }
  }
}

export function refuseCrashed({ isCrashed }: Writer): void {
  if (isCrashed)
    throw new SkeinError('ERR_SKEIN_STORAGE', 'the test has crashed this node: nothing was written')
}
