/** State that the simulated singleton saves and discards through its own claim on the snapshot store. */
import { isSkeinError } from '../../../base/errors.js'
import type { SnapshotStore } from '../../../services/snapshots/snapshot-store.js'
import type { UnitContext } from '../../../services/units/unit.js'
import type { UnitRun } from './unit-run.js'

const NAME = 'scratch'
const GAP_MS = 6000
/** The share of writes that are discards, and the share of owners that only read. */
const DISCARD_SHARE = 0.5
const READER_SHARE = 0.3

export interface ScratchWrite {
  readonly run: UnitRun
  /** Unique. Undefined for a discard. */
  readonly value: string | undefined
  isAcknowledged: boolean
}

/** Runs until the unit stops. A failed write or claim is followed by a new claim. */
export async function useScratchState(
  run: UnitRun,
  context: UnitContext,
  store: SnapshotStore,
): Promise<void> {
  const isReader = run.process.all.random() < READER_SHARE
  while (!context.signal.aborted) {
    try {
      return await claimAndWrite(run, context, store, isReader)
    } catch (error) {
      if (!isSkeinError(error) && !context.signal.aborted) throw error
      await run.process.sleep(GAP_MS, context.signal)
    }
  }
}

async function claimAndWrite(run: UnitRun, context: UnitContext, store: SnapshotStore, isReader: boolean) {
  const { process, node } = run
  const { all } = process
  await context.ready()
  const claim = await store.claim(NAME, node, run.fence)
  await context.ready()
  const restored = claim.snapshot && Buffer.from(claim.snapshot.bytes).toString()
  all.notify((rule) => rule.scratchRestored?.(run, restored))
  while (!isReader) {
    await process.sleep(GAP_MS, context.signal)
    await context.ready()
    const value = all.random() < DISCARD_SHARE ? undefined : `write ${all.scratchWrites.length}`
    const write: ScratchWrite = { run, value, isAcknowledged: false }
    all.scratchWrites.push(write)
    await (value === undefined ? claim.discard() : claim.save(Buffer.from(value)))
    // Like a unit's own save, it counts only if the lease has outlasted it.
    await context.ready()
    write.isAcknowledged = true
  }
}
