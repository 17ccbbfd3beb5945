/** Enforces `joinTimeoutMs` for one incarnation, and builds the error of a failed join. */
import type { Address } from '../../base/address.js'
import type { SkeinError } from '../../base/errors.js'
import type { ShellClock } from '../../base/time/clock.js'
import type { ClusterState, TerminationReason } from '../../membership/model/model.js'
import type { TransportEvent } from '../../transport/transport.js'
import type { EventOf, ShellEvent } from '../events/events.js'
import { RUNTIME_LIMITS } from '../limits.js'
import type { ResolvedOptions } from '../options/member-options.js'
import type { DrivenMachine } from './driver.js'
import { joinFailure, SeedOutcomes, setupTimeout, versionRefused } from './join-failure.js'

export interface JoinDeadlinePorts {
  readonly clock: ShellClock
  readonly identity: { readonly nodeId: string; readonly uid: string }
  /** Both are undefined until the listener is bound. */
  address(): Address | undefined
  machine(): DrivenMachine | undefined
  isInside(): boolean
  /** The node has never been a member, so the caller still awaits the join. */
  isNew(): boolean
  publish(event: ShellEvent): void
  fail(error: SkeinError): void
}

export class JoinDeadline {
  #outcomes: SeedOutcomes | undefined
  #timer: { cancel(): void } | undefined
  #endFormingWatch: (() => void) | undefined
  /** A `foundingWaits` event has occurred since the timer was set. */
  #waitsToFound = false

  constructor(
    private readonly options: ResolvedOptions,
    private readonly ports: JoinDeadlinePorts,
  ) {}

  /** The user's `setup` gets its own `joinTimeoutMs`. */
  async limitSetup(setup: PromiseLike<unknown>): Promise<void> {
    const { clock, identity, fail } = this.ports
    const { joinTimeoutMs } = this.options
    const timer = clock.schedule(joinTimeoutMs, () => fail(setupTimeout(identity.nodeId, joinTimeoutMs)))
    this.#timer = timer
    await setup
    timer.cancel()
  }

  start(machine: DrivenMachine, seeds: readonly Address[]): void {
    const { clock, address, publish } = this.ports
    this.#outcomes = new SeedOutcomes(seeds, address())
    this.#armTimeout(machine, this.options.joinTimeoutMs)
    this.#endFormingWatch = watchForming(this.options, clock, () => machine.state(), publish)
  }

  note(event: TransportEvent): void {
    if (this.#outcomes === undefined) return
    this.#outcomes.note(event)
    const { identity, isNew, fail } = this.ports
    // Safety: this node could otherwise found a second cluster, or join one whose members it cannot all reach.
    if (event.type === 'refused' && event.reason === 'versionUnsupported' && !event.isUnproven && isNew())
      fail(versionRefused(identity.nodeId, event.address))
  }

  waitsToFound(): void {
    this.#waitsToFound = true
  }

  stop(): void {
    this.#timer?.cancel()
    this.#endFormingWatch?.()
    this.#outcomes = undefined
  }

  /** Call this before `stop`, which discards the dial results. */
  failure(reason: TerminationReason, detail: string): SkeinError {
    const { name: cluster, joinTimeoutMs } = this.options
    const { identity, machine } = this.ports
    const address = this.ports.address() ?? this.options.advertise
    const outcomes = this.#outcomes ?? new SeedOutcomes([])
    const state = machine()?.state()
    const waits = {
      blockers: state?.blockers ?? [],
      forming: state && formingWait(state, this.options),
      isPlaceHeld: machine()?.isPlaceHeld,
    }
    return joinFailure({ cluster, ...identity, address, joinTimeoutMs, outcomes, ...waits }, reason, detail)
  }

  #armTimeout(machine: DrivenMachine, timeoutMs: number): void {
    const { clock, isInside, isNew, fail } = this.ports
    this.#timer = clock.schedule(timeoutMs, () => {
      // An explicit `joinTimeoutMs` is a deadline for the first join. The default one does not limit the wait
      // for `minMembers`, or the wait to found a cluster.
      const isExplicitDeadline = this.options.limitsForming && isNew()
      if (!machine.state().formed && isInside() && !isExplicitDeadline) return
      // A join request that is pending gets its full time to be answered.
      const leftMs = (machine.answerDueMs ?? 0) - clock.nowMs()
      if (leftMs > 0) return this.#armTimeout(machine, leftMs)
      if (isExplicitDeadline || !this.#waitsToFound) return fail(this.failure('joinTimeout', ''))
      this.#waitsToFound = false
      this.#armTimeout(machine, Math.max(this.options.joinTimeoutMs, RUNTIME_LIMITS.foundingSilenceMs))
    })
  }
}

// Publishes `formingWaits` while an admitted node waits for `minMembers`.

type FirstMembers = Pick<ResolvedOptions, 'minMembers' | 'minMembersByRole'>

/** Returns undefined if the node is not waiting for more members. */
function formingWait(
  { formed, members }: ClusterState,
  { minMembers, minMembersByRole }: FirstMembers,
): EventOf<'formingWaits'> | undefined {
  if (formed || members.length === 0) return undefined
  const joiners = members.filter((m) => m.status === 'joining' && m.reachability !== 'unreachable')
  const missingByRole = Object.entries(minMembersByRole)
    .map(([role, count]) => [role, count - joiners.filter((m) => m.roles.includes(role)).length] as const)
    .filter(([, missing]) => missing > 0)
  if (joiners.length >= minMembers && missingByRole.length === 0) return undefined
  return {
    type: 'formingWaits',
    present: joiners.length,
    minMembers,
    missingByRole: Object.fromEntries(missingByRole),
  }
}

/** Returns a function that stops the notices. */
function watchForming(
  wanted: FirstMembers,
  clock: ShellClock,
  state: () => ClusterState,
  publish: (event: EventOf<'formingWaits'>) => void,
): () => void {
  if (wanted.minMembers === 1 && Object.keys(wanted.minMembersByRole).length === 0) return () => {}
  const { formingQuietMs, formingRepeatMs } = RUNTIME_LIMITS
  const check = (): void => {
    const wait = formingWait(state(), wanted)
    // Schedule before publishing, because a listener may close the node and cancel the timer.
    timer = clock.schedule(wait === undefined ? formingQuietMs : formingRepeatMs, check)
    if (wait !== undefined) publish(wait)
  }
  let timer = clock.schedule(formingQuietMs, check)
  return () => timer.cancel()
}
