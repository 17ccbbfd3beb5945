/** Checks that no unit or lock has two owners. No fault excuses that. */
import { once } from 'node:events'
import type { UnitContext } from '../../src/node/index.js'
import { expectUndisturbed } from './busy.js'
import type { Process } from './process.js'
import type { World } from './world.js'

const RETRY_MS = 1000

/** A5: after a freeze, a holder has this long to renew its lease before it aborts. */
const GRACE_MS = 3000

/** A process that stands still can abort nothing. The previous release takes a blocked event loop for a freeze. */
function canAbort({ isCrashed, isOld, paused, pauseEndsMs, blockEndMs }: Process, nowMs: number): boolean {
  const inGrace = pauseEndsMs.some((endMs) => nowMs <= endMs + GRACE_MS && (isOld || endMs !== blockEndMs))
  return !isCrashed && paused === undefined && !inGrace
}

/** Call it as a handler begins. */
export function checkOwner({ history, test, unitOwners }: World, by: Process, context: UnitContext): void {
  const { name, fence } = context
  const last = unitOwners.get(name) ?? { by, context }
  if (fence > last.context.fence && canAbort(last.by, test.nowMs) && !last.context.signal.aborted)
    history.violate(
      'a signal aborts before a takeover',
      `${by.name} takes ${name} from ${last.by.name} at ${test.nowMs} ms`,
    )
  if (fence >= last.context.fence) unitOwners.set(name, { by, context })
  else
    history.violate(
      'a unit has one owner',
      `${by.name} runs ${name} at ${test.nowMs} ms, after its successor`,
    )
}

/** Every member wants this lock, and keeps it until it aborts. So it moves as early as skein allows. */
export async function competeForLock(world: World, process: Process): Promise<void> {
  const { history, test, lockHolders, quietBegan } = world
  while (process.isServing && world.isActive) {
    const lock = await process.node!.lock('standing', { timeoutMs: 600_000 }).catch(() => undefined)
    if (lock !== undefined && !lock.signal.aborted && !process.isCrashed) {
      for (const [other, signal] of lockHolders)
        if (!signal.aborted && !other.isCrashed && other.paused === undefined)
          history.violate('a lock has one holder', `${other.name} and ${process.name} at ${test.nowMs} ms`)
      lockHolders.set(process, lock.signal)
      await Promise.race([once(lock.signal, 'abort'), quietBegan.promise])
      lockHolders.delete(process)
      if (lock.signal.aborted) expectUndisturbed(world, process, `its lock aborts: ${lock.signal.reason}`)
    }
    void lock?.release()
    await test.sleep(RETRY_MS)
  }
}
