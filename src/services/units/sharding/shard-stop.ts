/** Tells the entities of a shard to stop, and bounds the wait for those that do not. */
import { SkeinError } from '../../../base/errors.js'
import { sharedController, whenAborted } from '../../../base/options/signals.js'
import type { ShellClock } from '../../../base/time/clock.js'
import type { Mailbox } from '../delivery/mailbox.js'
import { abandoned } from '../lifecycle/errors.js'
import { UNIT_LIMITS } from '../limits.js'
import type { UnitContext } from '../unit.js'
import type { Interrupted } from './handoff-drain.js'

export interface StopPorts {
  readonly clock: ShellClock
  readonly abandonAfterMs?: number | undefined
  failed(id: string, error: unknown): void
}

export class ShardStop {
  #control = sharedController()
  /** When the signal aborted for the handlers that still run. */
  #sinceMs: number | undefined
  /** An entity that is not busy has had a message refused, because this shard is stopping. */
  #blocksOthers = false
  #abandonIfDue: (() => void) | undefined
  readonly #limitMs: number

  /** A resident is removed when it has stopped. */
  constructor(
    private readonly shard: UnitContext,
    private readonly residents: ReadonlyMap<string, { readonly mailbox: Mailbox }>,
    private readonly ports: StopPorts,
  ) {
    this.#limitMs = ports.abandonAfterMs ?? UNIT_LIMITS.turnMs
    const follow = () => this.#control.abort(shard.signal.reason)
    if (shard.signal.aborted) follow()
    else whenAborted(shard.signal, follow)
  }

  /** The signal of the instances that start now. It aborts with the shard's, or earlier by `interrupt`. */
  get signal(): AbortSignal {
    return this.#control.signal
  }

  /** Aborts the signal of the present instances, although the shard still accepts messages. */
  interrupt(): Interrupted | undefined {
    const busy = [...this.residents.values()].filter(({ mailbox }) => !mailbox.isIdle)
    if (busy.length === 0) return undefined
    const finished = Promise.all(busy.map(({ mailbox }) => mailbox.turn(() => {}, true))).then(() => {
      if (!this.shard.signal.aborted) this.#sinceMs = undefined
    })
    const control = this.#control
    this.#control = sharedController()
    this.#sinceMs = this.ports.clock.nowMs()
    control.abort(new SkeinError('ERR_SKEIN_ABORTED', `${this.shard.name} must stop on this node: it moves`))
    return { finished, openMs: Math.floor(this.#limitMs / 2), limitMs: Math.floor(0.9 * this.#limitMs) }
  }

  /** How long the stopping shard may still wait. A hung handler can use up the limit, so others get a tenth more. */
  leftMs(): number {
    const nowMs = this.ports.clock.nowMs()
    this.#sinceMs ??= nowMs
    return Math.max(this.#limitMs / 10, Math.round(this.#limitMs - (nowMs - this.#sinceMs)))
  }

  /** The stopping shard has declined a message for this entity. */
  refused(id: string): void {
    this.#blocksOthers ||= this.residents.get(id)?.mailbox.isIdle !== false
    this.#abandonIfDue?.()
  }

  /** `count` residents have been told to stop. */
  stoppedOrAbandoned(stopped: Promise<unknown>, count: number): Promise<void> {
    const { clock, abandonAfterMs, failed } = this.ports
    return new Promise((resolve) => {
      const finish = () => {
        timer.cancel()
        this.#abandonIfDue = undefined
        resolve()
      }
      const timer = clock.schedule(this.leftMs(), () => {
        this.#abandonIfDue = () => {
          // By default, hung entities are abandoned only if others wait for the move: one has stopped, or has
          // had a message refused.
          if (abandonAfterMs === undefined && !this.#blocksOthers && this.residents.size === count) return
          for (const [id, { mailbox }] of this.residents) {
            mailbox.refuseWaiting()
            failed(
              id,
              abandoned(id, `stop within abandonAfterMs (${this.#limitMs} ms) while its shard moved`),
            )
          }
          finish()
        }
        this.#abandonIfDue()
      })
      void stopped.then(finish)
    })
  }
}
