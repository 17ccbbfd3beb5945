/**
 * The locks of a simulated process. It competes for one, holds one for as long as it can, and keeps taking
 * one that no other node wants. It reports each grant and use to the rules, such as
 * `rules/units.ts`.
 */
import { isSkeinError } from '../../../base/errors.js'
import type { Lock } from '../../../services/locks/lock.js'
import type { SimNode } from '../sim-node.js'
import { isAwake } from '../truth.js'
import type { SimProcess } from './process.js'

/** The longest times for which the contended lock is held, and between two uses of a lock. */
export const HOLD_MS = 1000
const CONTENDED_GAP_MS = 8000
const FREE_GAP_MS = 3000

/** One holder's tenure, from the grant to the release. */
export class LockHold {
  readonly name: string
  readonly fence: number
  readonly node: SimNode
  /** The lease history in which it was granted. See "history" in docs/reference/glossary.md. */
  readonly history: string | undefined

  constructor(
    readonly process: SimProcess,
    private readonly lock: Lock,
  ) {
    this.name = lock.name
    this.fence = lock.fence
    this.node = process.member.node
    this.history = process.authority.history
  }

  /** It was released or aborted, or its incarnation has ended. */
  get isOver(): boolean {
    return this.node.ended !== undefined || this.lock.signal.aborted
  }

  /** Also true on a paused node, until its lease runs out. */
  get hasLease(): boolean {
    return !this.isOver && this.process.authority.hasLease
  }

  /** Whether the holder can have effects now. */
  get isActive(): boolean {
    return isAwake(this.node) && this.hasLease
  }
}

export interface LockWait {
  readonly name: string
  readonly sinceMs: number
  /** No other incarnation ever claims it. */
  readonly isFree: boolean
}

export class LockUser {
  readonly waits = new Set<LockWait>()

  constructor(private readonly process: SimProcess) {}

  start(): void {
    const { process } = this
    const { nodeId, uid } = process.member.node
    const loops = [
      this.repeat('contended', false, CONTENDED_GAP_MS, (lock) => process.sleep(HOLD_MS, lock.signal)),
      // The next process on this host has to wait for it.
      this.repeat(`held-${nodeId}`, false, HOLD_MS, untilAborted),
      this.repeat(`free-${uid}`, true, FREE_GAP_MS, async () => {}),
    ]
    Promise.all(loops).catch((error) => process.all.sim.runner.fail(error))
  }

  private async repeat(name: string, isFree: boolean, gapMs: number, use: (lock: Lock) => Promise<void>) {
    const { process } = this
    for (;;) {
      await process.sleep(gapMs)
      const wait = { name, isFree, sinceMs: process.all.sim.nowMs }
      this.waits.add(wait)
      const lock = await this.acquire(name)
      this.waits.delete(wait)
      if (lock === undefined) return
      await this.hold(lock, use)
    }
  }

  /** Resolves with undefined if the process is leaving or has closed. */
  private async acquire(name: string): Promise<Lock | undefined> {
    for (;;) {
      try {
        return await this.process.services.locks.take(name, {}, false)
      } catch (error) {
        if (!isSkeinError(error)) throw error
        if (error.code === 'ERR_SKEIN_CLOSED') return undefined
        if (error.code !== 'ERR_SKEIN_TIMEOUT' && error.code !== 'ERR_SKEIN_FENCED') throw error
      }
    }
  }

  private async hold(lock: Lock, use: (lock: Lock) => Promise<void>): Promise<void> {
    const { process } = this
    const hold = new LockHold(process, lock)
    if (await isReady(lock)) {
      process.all.notify((rule) => rule.locked?.(hold))
      await use(lock)
      if (await isReady(lock)) process.all.notify((rule) => rule.actedUnderLock?.(hold))
    }
    const { reason } = lock.signal
    if (isSkeinError(reason) && reason.code === 'ERR_SKEIN_FENCED')
      process.all.notify((rule) => rule.aborted?.(hold.node, `the lock ${lock.name}`))
    void lock.release()
  }
}

function isReady(lock: Lock): Promise<boolean> {
  return lock.ready().then(
    () => true,
    () => false,
  )
}

function untilAborted({ signal }: Lock): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve())
  })
}
