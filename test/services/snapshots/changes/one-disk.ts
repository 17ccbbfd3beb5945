/** A store on a single logged disk, without a cluster. */

import { systemClock } from '../../../../src/base/time/clock.js'
import { LoggedBackend } from '../../../../src/services/snapshots/changes/logged-backend.js'
import { FencedStore } from '../../../../src/services/snapshots/fenced-store.js'
import type { FileStore, SnapshotBackend } from '../../../../src/services/snapshots/model/backend.js'
import { AvoidedDisks } from '../../../../src/services/snapshots/replication/avoided-disks.js'
import { Committer, type CommitterParts } from '../../../../src/services/snapshots/replication/committer.js'
import type { OnFault } from '../../../../src/services/storage/faults.js'
import type { Storage } from '../../../../src/services/storage/storage.js'
import { member, ScriptedNode } from '../../units/scripted-node.js'

export async function storeOn(files: FileStore, storage: Storage, onFault: OnFault, compactBytesMin = 1000) {
  const disk = new LoggedBackend({ files, storage, clock: systemClock, onFault, compactBytesMin })
  await disk.load()
  /** What the owner has sent. While `isAway`, nothing reaches the disk. */
  const link = { sent: [] as ('change' | 'full')[], isAway: false }
  const local: CommitterParts['local'] = {
    append: (record) => {
      link.sent.push('change')
      return disk.append(record)
    },
    write: (unit, mark, bytes) => {
      link.sent.push('full')
      return disk.write(unit, mark, bytes)
    },
  }
  const peers = { append: async () => [], write: async () => undefined }
  const avoided = new AvoidedDisks(new ScriptedNode().runtime)
  const committer = new Committer({ local, peers, avoided, clock: systemClock, copies: 0 })
  const update: SnapshotBackend['update'] = async (unit, mark, next) => {
    if (link.isAway) return undefined
    const decision = await committer.commit(unit, mark, next, [member('a')])
    return decision.action === 'fence' ? decision.later : undefined
  }
  return { disk, link, store: new FencedStore(Object.assign(disk, { update }), () => {}) }
}
