/** Connects a simulated process to the arbiter and the shared snapshot store, under the plan's access faults. */
import type { Arbiter } from '../../../cluster/lease/arbiter.js'
import { FencedStore } from '../../../services/snapshots/fenced-store.js'
import { SNAPSHOT_LIMITS } from '../../../services/snapshots/limits.js'
import { ObjectBackend } from '../../../services/snapshots/object/object-backend.js'
import type { ObjectStore } from '../../../services/snapshots/object/object-store.js'
import type { SnapshotStore } from '../../../services/snapshots/snapshot-store.js'
import type { SimProcess } from './process.js'

export function connectArbiter(process: SimProcess): Arbiter | undefined {
  return process.all.arbiter?.connect(() => travel(process, 'arbiter'))
}

export function connectStore(process: SimProcess): SnapshotStore | undefined {
  const { plan, objects } = process.all
  if (!plan.settings.sharedStore) return undefined
  const roundTrip = async <T>(operation: () => T): Promise<T> => {
    await travel(process, 'store')
    const result = operation()
    await travel(process, 'store')
    return result
  }
  const store: ObjectStore = {
    get: (key) => roundTrip(() => objects.get(key)),
    put: (key, bytes, { ifMatch, ifNoneMatch }) =>
      roundTrip(() => {
        const etag = objects.get(key)?.etag
        if ((ifMatch ?? ifNoneMatch) !== undefined && ifMatch !== etag) return false
        objects.set(key, { bytes, etag: `${Number(etag ?? 0) + 1}` })
        return true
      }),
    delete: (key) => roundTrip(() => void objects.delete(key)),
  }
  return new FencedStore(new ObjectBackend(store, ''), () => {})
}

/** Carries a request or a response, so a write can take effect although it fails. */
async function travel(process: SimProcess, to: 'arbiter' | 'store'): Promise<void> {
  const { all, member } = process
  await process.sleep(all.plan.settings.latencyMaxMs)
  const faults = all.accessFaultsOf(member.node)
  if (faults.includes(`${to}Refuses`)) throw new Error('connection refused')
  if (!faults.includes(`${to}Silent`)) return
  await new Promise<void>((resolve) => member.clock.schedule(SNAPSHOT_LIMITS.storeTimeoutMs, resolve))
  throw new Error('timed out')
}
