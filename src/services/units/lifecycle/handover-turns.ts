/**
 * Lets the shards that leave this node stop in turns (H1 in docs/internals/rules.md). A shard is closed from its stop
 * until its next start. Shards that move at once queue for the same disks and event loops, so each of them stays
 * closed until nearly all have moved.
 *
 * Safety: a waiting shard runs under the lease, and the node reports it as held.
 */
import type { ShellClock } from '../../../base/time/clock.js'
import { UNIT_LIMITS } from '../limits.js'

export interface LeavingShard {
  readonly unit: string
  /** Whether a member can be expected to start it. */
  hasSuccessor(): boolean
  stop(): void
}

type Timer = { cancel(): void }

export class HandoverTurns {
  /** Each timer ends a wait that is too long. */
  readonly #waiting = new Map<string, { readonly shard: LeavingShard; readonly timer: Timer }>()
  /** The shards whose turn it is, each with the timer that ends it. */
  readonly #moving = new Map<string, Timer>()
  /** How many shards may move at once. It does not fall until no shard waits. */
  #width = 0

  constructor(private readonly clock: ShellClock) {}

  add(shard: LeavingShard): void {
    const { movingMin, movingShare, turnsMaxMs } = UNIT_LIMITS
    this.#endWait(shard.unit)
    const timer = this.clock.schedule(turnsMaxMs, () => {
      this.#endWait(shard.unit)
      shard.stop()
    })
    this.#waiting.set(shard.unit, { shard, timer })
    const count = this.#waiting.size + this.#moving.size
    this.#width = Math.max(this.#width, movingMin, Math.floor(count / movingShare))
    this.advance()
  }

  /** The shard has stopped on this node, in its turn or for another reason. */
  stopped(unit: string): void {
    this.#endWait(unit)
    if (this.#moving.has(unit)) this.#limitTurn(unit, UNIT_LIMITS.slowStartMs, 1)
  }

  /** The shard has started on its next owner. */
  started(unit: string): void {
    this.#moving.get(unit)?.cancel()
    if (this.#moving.delete(unit)) this.advance()
  }

  stopAll(): void {
    this.#width = Number.POSITIVE_INFINITY
    this.advance()
    for (const unit of this.#moving.keys()) this.started(unit)
  }

  /** Begins the turns that are due. Call it when a successor may have gone. */
  advance(): void {
    for (const { shard } of this.#waiting.values()) {
      const isAwaited = shard.hasSuccessor()
      if (isAwaited && this.#moving.size >= this.#width) return
      this.#endWait(shard.unit)
      // Liveness: slow `stop` hooks must overlap instead of adding up. A slow start may mean overload instead.
      if (isAwaited) this.#limitTurn(shard.unit, UNIT_LIMITS.slowStopMs, 2)
      shard.stop()
    }
    this.#width = 0
  }

  #endWait(unit: string): void {
    this.#waiting.get(unit)?.timer.cancel()
    this.#waiting.delete(unit)
  }

  #limitTurn(unit: string, limitMs: number, widening: number): void {
    this.#moving.get(unit)?.cancel()
    const timer = this.clock.schedule(limitMs, () => {
      this.#width *= widening
      this.started(unit)
    })
    this.#moving.set(unit, timer)
  }
}
