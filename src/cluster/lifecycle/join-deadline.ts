/** How long an incarnation may take to become a member, what it waits for meanwhile, and what its user is told when it does not. */
import type { Address } from '../../core/model/address.js'
import type { TerminationReason } from '../../core/model/model.js'
import type { SkeinError } from '../../errors.js'
import type { ShellClock } from '../../time/clock.js'
import type { TransportEvent } from '../../transport/transport.js'
import type { ShellEvent } from '../events/events.js'
import { SHELL_LIMITS } from '../limits.js'
import type { ResolvedOptions } from '../options/member-options.js'
import type { DrivenMachine } from './driver.js'
import { JoinDiary, joinFailure, setupTimeout } from './join-failure.js'
import { formingWait, watchForming } from './min-members-notice.js'

export interface JoinWatchPorts {
  readonly clock: ShellClock
  readonly identity: { readonly nodeId: string; readonly uid: string }
  /** Both are undefined until the listener is bound. */
  address(): Address | undefined
  machine(): DrivenMachine | undefined
  isInside(): boolean
  /** The node has never been a member: its user awaits the join. */
  isNew(): boolean
  publish(event: ShellEvent): void
  fail(error: SkeinError): void
}

export class JoinWatch {
  readonly #options: ResolvedOptions
  readonly #ports: JoinWatchPorts
  /** Kept while joining, for the message of a failure. */
  #diary: JoinDiary | undefined
  #timer: { cancel(): void } | undefined
  #endFormingWatch: (() => void) | undefined
  /** It has said so since the timer was set: it may found a cluster, and waits for others. */
  #waitsToFound = false

  constructor(options: ResolvedOptions, ports: JoinWatchPorts) {
    this.#options = options
    this.#ports = ports
  }

  /** The user's setup has as long as the join itself. */
  async limitSetup(setup: PromiseLike<unknown>): Promise<void> {
    const { clock, identity, fail } = this.#ports
    const { joinTimeoutMs } = this.#options
    const timer = clock.schedule(joinTimeoutMs, () => fail(setupTimeout(identity.nodeId, joinTimeoutMs)))
    this.#timer = timer
    await setup
    timer.cancel()
  }

  /** From now on `machine` asks these seeds. */
  start(machine: DrivenMachine, seeds: readonly Address[]): void {
    const { clock, address, publish } = this.#ports
    this.#diary = new JoinDiary(seeds, address())
    this.#limit(machine, this.#options.joinTimeoutMs)
    this.#endFormingWatch = watchForming(this.#options, clock, () => machine.state(), publish)
  }

  note(event: TransportEvent): void {
    this.#diary?.note(event)
  }

  waitsToFound(): void {
    this.#waitsToFound = true
  }

  stop(): void {
    this.#timer?.cancel()
    this.#endFormingWatch?.()
    this.#diary = undefined
  }

  /** Before `stop`. */
  failure(reason: TerminationReason, detail: string): SkeinError {
    const { name: cluster, joinTimeoutMs } = this.#options
    const { identity, machine } = this.#ports
    const address = this.#ports.address() ?? this.#options.advertise
    const diary = this.#diary ?? new JoinDiary([])
    const state = machine()?.state()
    const waits = {
      blockers: state?.blockers ?? [],
      forming: state && formingWait(state, this.#options),
      isPlaceHeld: machine()?.isPlaceHeld,
    }
    return joinFailure({ cluster, ...identity, address, joinTimeoutMs, diary, ...waits }, reason, detail)
  }

  #limit(machine: DrivenMachine, timeoutMs: number): void {
    const { clock, isInside, isNew, fail } = this.#ports
    this.#timer = clock.schedule(timeoutMs, () => {
      // The machine's own bound ends with admission; a newcomer may then still wait for the others to converge. One that
      // waits for the first members to be complete has joined all the same, unless its user has said how long to wait.
      const isLimited = this.#options.limitsForming && isNew()
      if (!machine.state().formed && isInside() && !isLimited) return
      const leftMs = (machine.answerDueMs ?? 0) - clock.nowMs()
      if (leftMs > 0) return this.#limit(machine, leftMs)
      if (isLimited || !this.#waitsToFound) return fail(this.failure('joinTimeout', ''))
      this.#waitsToFound = false
      this.#limit(machine, Math.max(this.#options.joinTimeoutMs, SHELL_LIMITS.foundingSilenceMs))
    })
  }
}
