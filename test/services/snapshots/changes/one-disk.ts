/** A store on a single logged disk, without a cluster. */
import { LoggedBackend } from '../../../../src/services/snapshots/changes/logged-backend.js'
import { FencedStore } from '../../../../src/services/snapshots/fenced-store.js'
import type { FileStore, SnapshotBackend } from '../../../../src/services/snapshots/model/backend.js'
import { type Disks, UpdateSender } from '../../../../src/services/snapshots/replication/update-sender.js'
import type { OnFault } from '../../../../src/services/storage/faults.js'
import type { Storage } from '../../../../src/services/storage/storage.js'
import { systemClock } from '../../../../src/time/clock.js'
import { member } from '../../units/scripted-node.js'

export async function storeOn(files: FileStore, storage: Storage, onFault: OnFault, compactBytesMin = 1000) {
  const disk = new LoggedBackend({ files, storage, clock: systemClock, onFault, compactBytesMin })
  await disk.load()
  /** What the owner has sent. While `isAway`, nothing reaches the disk. */
  const link = { sent: [] as ('change' | 'full')[], isAway: false }
  const update: SnapshotBackend['update'] = async (unit, mark, next) => {
    const disks: Disks = {
      append: (_member, record) => {
        link.sent.push('change')
        return disk.append(record)
      },
      write: async (_member, [, bytes]) => {
        link.sent.push('full')
        return { later: await disk.write(unit, mark, bytes) }
      },
    }
    if (link.isAway) return undefined
    return (await new UpdateSender(unit, mark, next, disks, new Map()).sendTo(member('a')))?.later
  }
  return { disk, link, store: new FencedStore(Object.assign(disk, { update }), () => {}) }
}
