/** Replaces the state of a singleton or job: the unit stops, and its next claim writes the imported one. */
import type { ShellClock } from '../../../base/time/clock.js'
import { Deferred } from '../../../base/time/deferred.js'
import { waitAtMost } from '../../../base/time/delays.js'
import type { StoredKey } from '../../../cluster/entity-operator.js'
import { wholeCheckpoint } from '../../snapshots/changes/checkpoint.js'
import type { SnapshotOwner } from '../../snapshots/snapshot-store.js'
import type { UnitClaim } from '../../snapshots/unit-claim.js'
import { DELIVERY_LIMITS } from '../delivery/limits.js'
import { entryId, namesIn } from '../exactly-once/entries.js'
import { SingleTable } from '../exactly-once/single-table.js'
import type { UnitSupervisor } from '../lifecycle/supervisor.js'

interface PendingImport {
  /** Undefined keeps the state. */
  readonly record: Uint8Array | undefined
  /** Undefined keeps the keys and messages. */
  readonly keys: readonly StoredKey[] | undefined
  readonly saved: Deferred<void>
}

export class PendingImports {
  readonly #pending = new Map<string, PendingImport>()

  constructor(private readonly clock: ShellClock) {}

  /** Resolves with false if the unit has left this node, has not stopped in time, or awaits another import. */
  async replace(
    supervisor: UnitSupervisor,
    record: PendingImport['record'],
    keys: PendingImport['keys'],
  ): Promise<boolean> {
    const { name } = supervisor
    if (this.#pending.has(name)) return false
    const saved = new Deferred<void>()
    let isSettled = false
    const settled = Promise.allSettled([saved.promise]).then(() => {
      isSettled = true
    })
    this.#pending.set(name, { record, keys, saved })
    supervisor.restart()
    await waitAtMost(Promise.race([settled, supervisor.ended]), this.clock, DELIVERY_LIMITS.unitTimeoutMs)
    this.#pending.delete(name)
    if (isSettled) await saved.promise
    return isSettled
  }

  /** Call it with each claim, before the unit starts. */
  async apply(unit: string, claim: UnitClaim, owner: SnapshotOwner, savedAtMs: number): Promise<void> {
    const pending = this.#pending.get(unit)
    if (pending === undefined) return
    const { record, keys, saved } = pending
    // The receipts, floors and epoch remain, because other units depend on them.
    const table = await SingleTable.load(claim.snapshot?.bytes, this.clock)
    for (const { id } of table.own)
      if (namesIn(id, 'attempts') || (keys && (namesIn(id, 'outgoing') || namesIn(id, 'key'))))
        table.put(id, undefined)
    for (const { key, base64 } of keys ?? [])
      table.put(entryId('key', unit, key), Buffer.from(base64, 'base64'))
    table.record = record ?? table.record
    // Without a record, only a table can be written.
    if (table.record === undefined && table.ownCount === 0) table.put(entryId('epoch'), Buffer.from('0'))
    const bytes = await table.checkpoint().bytes()
    const saving = claim.save(() => wholeCheckpoint(bytes))
    saving.then(
      () => saved.resolve(),
      (error) => saved.reject(error),
    )
    claim.snapshot = { unit, fence: claim.fence, version: await saving, owner, savedAtMs, bytes }
  }
}
