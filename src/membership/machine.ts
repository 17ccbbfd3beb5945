/**
 * The membership state machine of one node: `handle(inputs, now) -> effects` and `nextDeadline()`. It does no
 * I/O and is deterministic: time and randomness are passed in, and iteration order is defined. Peer input
 * never makes it throw. Live nodes and the simulator run the same code.
 *
 * Each call of `handle` is one *step*, with five phases:
 * 1. Clock: advance the time and discount event loop lag, before any timeout is tested.
 * 2. Inputs: pass each input to its components (`dispatch.ts`).
 * 3. Rules: derive verdicts, decisions and events (`rules.ts`). After deferrable inputs such as gossip,
 *    this phase may be left to a later step (`rule-scheduler.ts`).
 * 4. Flush: send acks and gossip, if due, so that one message carries the changes of the step.
 * 5. Deadline: compute when the next step is due.
 */

import type { Uid } from '../base/address.js'
import { Components } from './components.js'
import { type Context, earliest } from './context/context.js'
import { applyInput } from './dispatch.js'
import type { FormationTracker } from './founding/formation-facts.js'
import { isDeferrable, isDetectorEvent, isGossipOrDeadline, startsVoting } from './input-kinds.js'
import type { Observation as DowningObservation } from './model/downing-strategy.js'
import type { Effect, Input } from './model/machine-io.js'
import type { Affiliation, ClusterState, Member, ReportedDate } from './model/model.js'
import { LATE_MS } from './model/pacing.js'
import type { MachineSettings } from './model/settings.js'
import { Rules } from './rules.js'
import { type ClusterFacts, explain } from './view/explain.js'
import { type StayingVoters, stayingVoters } from './view/staying-voters.js'
import { type Troubles, troublesOf } from './view/troubles.js'
import type { WorkCounts } from './work-counts.js'

export class Machine {
  readonly formation: FormationTracker
  readonly work: WorkCounts
  private readonly components: Components
  private readonly context: Context
  private readonly rules: Rules
  /** The deadline computed at the end of the last step. */
  private deadline: number | undefined

  constructor(settings: MachineSettings) {
    this.components = new Components(settings)
    this.context = this.components.context
    this.formation = this.components.formation
    this.work = this.context.work
    this.rules = new Rules(this.components)
  }

  /** Runs one step on a batch of inputs. `nowMs` is monotonic. The caller must apply the effects in order. */
  handle(batch: readonly Input[], nowMs: number): readonly Effect[] {
    const { context } = this
    if (context.ended) return []
    this.work.countStep(batch)
    this.advanceClock(nowMs)
    const isUrgent = this.applyInputs(batch)
    if (!context.ended) this.rules.evaluateIfDue(isUrgent)
    if (!context.ended) this.flush()
    this.deadline = this.findDeadline()
    return context.takeEffects()
  }

  /**
   * Returns the latest time at which to call `handle` with a `deadline` input, or undefined if no timer is
   * running.
   */
  nextDeadline(): number | undefined {
    return this.deadline
  }

  /** Returns the cluster as this node sees it; the same object until something changes. */
  state(): ClusterState {
    return this.components.centers?.addTo(this.components.view.state()) ?? this.components.view.state()
  }

  get sizes(): MachineSettings['sizes'] {
    return this.context.settings.sizes
  }

  /** Returns `state().members.length` without building the snapshot. */
  memberCount(): number {
    return this.components.view.memberCount
  }

  /** Returns `state().self` without building the snapshot. */
  self(): Member {
    return this.components.view.self()
  }

  /** Returns the wall-clock time that another host has reported in a welcome, if any. */
  reportedDate(): ReportedDate | undefined {
    return this.context.dates.received
  }

  affiliationOf(uid: Uid): Affiliation {
    if (this.context.state.members.has(uid)) return 'member'
    return this.context.state.isForgotten(uid) ? 'forgotten' : 'stranger'
  }

  /** The join must not time out before this time, because a request for admission may still be answered. */
  get answerDueMs(): number {
    return this.components.joining.answerDueMs
  }

  /** True while the join waits because another incarnation holds this node's nodeId or address. */
  get isPlaceHeld(): boolean {
    return this.components.joining.isPlaceHeld
  }

  /** Returns the tombstone watermark. Removals up to this uid may have been pruned. */
  floor(): Uid {
    return this.context.state.floor
  }

  /** Returns the time until a `broadcast` input is accepted, or 0 if it is now. */
  broadcastRoomInMs(nowMs: number): number {
    return this.components.broadcasts.roomInMs(nowMs)
  }

  /** Returns the facts that explain the current state. `nowMs` is on the same clock as in `handle`. */
  explain(nowMs: number): ClusterFacts {
    const { context, view, localSuspicions, rollCall, admission, downing } = this.components
    const facts = explain({ context, view, localSuspicions, rollCall, admission, downing }, nowMs)
    return this.components.centers === undefined ? facts : { ...facts, dataCenters: this.state().dataCenters }
  }

  troubles(nowMs: number): Troubles {
    return troublesOf(this.context, this.components.view, nowMs)
  }

  /** The voters on which a weakly up member depends, for its readiness. */
  stayingVoters(): StayingVoters {
    return stayingVoters(this.context)
  }

  /** Returns the downing strategy's current input. */
  downingObservation(): DowningObservation {
    return this.components.downing.observation()
  }

  /** Advances the clock. A deadline that fires very late means a blocked event loop, not silent peers. */
  private advanceClock(nowMs: number): void {
    const { deadline } = this
    const sinceStepMs = nowMs - this.context.nowMs
    this.context.beginStep(nowMs, deadline)
    if (deadline === undefined || nowMs - deadline < LATE_MS) return
    // Shift the timers instead of restarting them, so that a node that lags repeatedly still reaches a
    // decision.
    this.components.registry.discountPause(nowMs - deadline)
    // Safety: in a large cluster the deadline may have been seconds away when the event loop stopped. Allow for
    // no more idle time than a small cluster has between its steps.
    const blockedMs = this.context.isLarge ? sinceStepMs - this.context.settings.digestIntervalMs : 0
    this.components.fence.late(Math.max(nowMs - deadline, blockedMs), sinceStepMs)
  }

  /** Returns true if one of the inputs requires the rules to run in this step. */
  private applyInputs(batch: readonly Input[]): boolean {
    const { components, context } = this
    let isUrgent = false
    for (const input of batch) {
      if (context.ended) break
      if (components.centers?.intercept(input) === true) continue
      if (!isGossipOrDeadline(input)) components.scheduler.hasOtherInput = true
      // In a large cluster, the scheduler may batch detector events while there are many suspicions.
      if (!context.isLarge || !(isDetectorEvent(input) || startsVoting(input)))
        isUrgent ||= !isDeferrable(input)
      else if (input.type === 'suspicion') components.scheduler.requestBy(context.nowMs)
      applyInput(components, input)
    }
    // Most stalls on an overloaded host end before they are due to be reported, and so need no evaluation.
    if (context.isLarge && components.localSuspicions.takeStallChange())
      components.scheduler.requestBy(context.nowMs)
    return isUrgent
  }

  private flush(): void {
    const { acks, links, centers } = this.components
    // In this order, because the route of the acks and their wait depend on the gossip peers.
    links.flush()
    acks.flush()
    centers?.flush()
  }

  private findDeadline(): number | undefined {
    if (this.context.ended) return undefined
    const evaluateAtMs = this.components.scheduler.dueMs()
    return earliest(
      evaluateAtMs === Number.POSITIVE_INFINITY ? undefined : evaluateAtMs,
      this.context.isLarge ? this.components.localSuspicions.nextDeadline() : undefined,
      this.components.rollCall.nextPulseMs(),
      this.components.fence.nextPulseMs(),
      this.components.acks.nextDeadline(),
      this.components.links.nextDeadline(),
      this.components.centers?.dueMs(),
    )
  }
}
