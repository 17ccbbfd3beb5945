/**
 * Lets the shards that leave this node stop in turns (H1 in docs/internals/rules.md). A shard is closed from its stop
 * until its next start. Shards that move at once queue for the same disks and event loops, so each of them stays
 * closed until nearly all have moved.
 *
 * Safety: a waiting shard runs under the lease, and the node reports it as held.
 */
import type { ShellClock } from '../../../time/clock.js'
import { UNIT_LIMITS } from '../limits.js'

export interface LeavingShard {
  readonly unit: string
  /** Whether a member can be expected to start it. */
  hasSuccessor(): boolean
  stop(): void
}

type Timer = { cancel(): void }

export class HandoverTurns {
  readonly #waiting = new Map<string, LeavingShard>()
  /** The shards whose turn it is, each with the timer that ends it. */
  readonly #moving = new Map<string, Timer>()
  /** How many shards may move at once. It does not fall until no shard waits. */
  #width = 0
  /** Ends the wait of all shards. */
  #deadline: Timer | undefined

  constructor(private readonly clock: ShellClock) {}

  add(shard: LeavingShard): void {
    const { movingMin, movingShare, turnsMaxMs } = UNIT_LIMITS
    this.#waiting.set(shard.unit, shard)
    const count = this.#waiting.size + this.#moving.size
    this.#width = Math.max(this.#width, movingMin, Math.floor(count / movingShare))
    this.#deadline ??= this.clock.schedule(turnsMaxMs, () => this.stopAll())
    this.advance()
  }

  /** The shard has stopped on this node, in its turn or for another reason. */
  stopped(unit: string): void {
    if (this.#moving.has(unit)) this.#limitTurn(unit, UNIT_LIMITS.slowStartMs)
    else if (this.#waiting.delete(unit)) this.advance()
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
    for (const { unit, hasSuccessor, stop } of this.#waiting.values()) {
      const isAwaited = hasSuccessor()
      if (isAwaited && this.#moving.size >= this.#width) return
      this.#waiting.delete(unit)
      if (isAwaited) this.#limitTurn(unit, UNIT_LIMITS.slowStopMs)
      stop()
    }
    this.#deadline?.cancel()
    this.#deadline = undefined
    this.#width = 0
  }

  /** Liveness: a late turn ends and doubles the width, so slow `stop` hooks overlap instead of adding up. */
  #limitTurn(unit: string, limitMs: number): void {
    this.#moving.get(unit)?.cancel()
    const timer = this.clock.schedule(limitMs, () => {
      this.#width *= 2
      this.started(unit)
    })
    this.#moving.set(unit, timer)
  }
}
