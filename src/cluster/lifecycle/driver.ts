/**
 * Connects the membership machine to a transport and a timer. It feeds in events and commands, and applies
 * the effects in order.
 *
 * The machine is never re-entered: an input that arrives while effects are applied waits for the next step.
 */

import { type Address, parseAddress, type Uid, type UniqueAddress } from '../../base/address.js'
import type { ShellClock } from '../../base/time/clock.js'
import type { FormationTracker } from '../../membership/founding/formation-facts.js'
import type { Observation } from '../../membership/model/downing-strategy.js'
import type { Effect, Input, NextIncarnation } from '../../membership/model/machine-io.js'
import type { Message } from '../../membership/model/messages.js'
import type {
  Affiliation,
  ClusterEvent,
  ClusterState,
  DropReason,
  Member,
  Metadata,
  ReportedDate,
  TerminationReason,
} from '../../membership/model/model.js'
import { BACKLOG_MS } from '../../membership/model/pacing.js'
import type { IdentityRules, LastMember } from '../../membership/model/settings.js'
import { type SizeThresholds, sizesOf } from '../../membership/model/size-thresholds.js'
import type { ClusterFacts } from '../../membership/view/explain.js'
import type { StayingVoters } from '../../membership/view/staying-voters.js'
import type { Troubles } from '../../membership/view/troubles.js'
import type { WorkCounts } from '../../membership/work-counts.js'
import type { Transport, TransportEvent } from '../../transport/transport.js'
import { forgetEntriesOf } from '../../wire/entry-cache.js'
import { RUNTIME_LIMITS } from '../limits.js'
import type { LinkLayer } from './link-refs.js'

/** What the driver needs of the core's `Machine`. */
export interface DrivenMachine {
  readonly formation: FormationTracker
  readonly work?: WorkCounts
  readonly sizes?: SizeThresholds | undefined
  handle(batch: readonly Input[], nowMs: number): readonly Effect[]
  nextDeadline(): number | undefined
  state(): ClusterState
  /** `memberCount` and `self` avoid building the whole state. */
  memberCount(): number
  self(): Member
  /** Whether the incarnation is or was a member of this cluster. */
  affiliationOf?(uid: Uid): Affiliation
  /** The date reported by the member that admitted this node. */
  reportedDate?(): ReportedDate | undefined
  /** The deadline for the answer to the pending join request. */
  readonly answerDueMs?: number
  /** The join waits for the removal of a member with the same nodeId or address. */
  readonly isPlaceHeld?: boolean
  /** The time until a `broadcast` input can be accepted; 0 if now. */
  broadcastRoomInMs(nowMs: number): number
  explain(nowMs: number): ClusterFacts
  troubles(nowMs: number): Troubles
  stayingVoters?(): StayingVoters
  downingObservation(): Observation
}

/** Machine settings that do not come from the options, or have changed since. */
export interface MachineFacts extends IdentityRules {
  readonly lastMembers?: readonly LastMember[]
  readonly clusterAt?: readonly Address[]
  readonly hasNewSeeds?: boolean
  readonly metadata?: Metadata
}

export type MachineMaker = (
  self: UniqueAddress,
  seeds: readonly Address[],
  facts?: MachineFacts,
) => DrivenMachine

export interface MessageCodec {
  encode(message: Message): Uint8Array
  decode(
    bytes: Uint8Array,
  ): { ok: true; message: Message } | { ok: false; reason: 'malformed'; detail: string }
}

/** Receives the driver's output. Its methods may call `submit`. */
export interface DriverOutlet {
  /** Wraps one batch of effects. */
  batch(apply: () => void): void
  publish(event: ClusterEvent): void
  /** `next` holds hints for the next incarnation. */
  terminated(reason: TerminationReason, detail: string, next: NextIncarnation | undefined): void
  /** A request for the downing strategy's lease. A `lease` input answers `acquire` and `note`. */
  lease(request: 'acquire' | 'release' | 'note', removed: readonly string[]): void
  /** Encoding or sending threw. This is a bug, but not a fatal one. */
  sendFault(error: unknown, message: Message): void
  /** The machine or `batch` threw. The driver has stopped. */
  crashed(error: unknown): void
  /** A message could not be decoded. */
  malformed(from: string, detail: string): void
  /** Sees the input of each transport event. True if the outlet takes it, and may submit it later. */
  holdsInput?(input: Input): boolean
  /** Sees each outgoing message. True if the outlet takes it, and may send it later. */
  holdsMessage?(to: string, message: Message): boolean
}

/** Reading current stall ages blocks on the transport thread, so it is done only after a pause this long. */
const LONG_PAUSE_MS = 4000

export class Driver {
  /** The inputs of the next step: transport events, commands and failed sends. */
  #queue: Input[] = []
  #running = false
  #stopped = false
  #timer: { cancel(): void } | undefined
  /** The deadline for which the timer is set. */
  #armedFor: number | undefined
  #resumedMs = Number.NEGATIVE_INFINITY
  /** The total time in `Machine.handle`. */
  #handleMs = 0
  readonly #effects = new Map<Effect['type'], number>()
  readonly #dropped = new Map<DropReason, number>()

  constructor(
    private readonly machine: DrivenMachine,
    private readonly transport: Transport,
    private readonly links: LinkLayer,
    private readonly codec: MessageCodec,
    private readonly clock: ShellClock,
    private readonly outlet: DriverOutlet,
  ) {}

  /** Passes inputs to the machine now, or after the current step. Does nothing once stopped. */
  submit(inputs: readonly Input[]): void {
    if (this.#stopped) return
    for (const input of inputs) this.#queue.push(input)
    if (this.#running) return
    this.#running = true
    try {
      for (
        let turns = 0;
        turns < RUNTIME_LIMITS.turnsMax && this.#queue.length > 0 && !this.#stopped;
        turns++
      )
        this.#step()
      this.#arm()
    } catch (error) {
      // Peer input cannot cause this. A node with a broken invariant must stop sending.
      this.stop()
      this.outlet.crashed(error)
    } finally {
      this.#running = false
    }
  }

  /** The transport's sink. */
  receive(batch: readonly TransportEvent[]): void {
    if (this.#stopped) return
    const inputs: Input[] = []
    for (const event of this.#refreshStallAges(batch)) {
      const input = event.type === 'message' ? this.#messageOf(event) : inputOf(event)
      if (input === 'malformed') {
        // Preserves the order of events.
        this.submit(inputs.splice(0))
        if (this.#stopped) return
        if (event.type === 'message') this.#dropMalformed(event.uid)
      } else if (input !== undefined && this.outlet.holdsInput?.(input) !== true) {
        inputs.push(input)
      }
    }
    if (inputs.length > 0) this.submit(inputs)
  }

  /** Refreshes the age in stall events that were queued while this event loop was blocked. */
  #refreshStallAges(batch: readonly TransportEvent[]): readonly TransportEvent[] {
    // In a large cluster, other observers report the stall in time, and an overloaded host would wait here often.
    if (!batch.some(isStall) || this.machine.memberCount() >= sizesOf(this.machine).largeFromMembers)
      return batch
    const nowMs = this.clock.nowMs()
    if (!this.#isAfterLongPause(nowMs) && nowMs >= this.#resumedMs + BACKLOG_MS) return batch
    const agesMs = new Map(this.transport.peers().map(({ uid, loopAgeMs }) => [uid, loopAgeMs]))
    return batch.map((event) =>
      isStall(event) ? { ...event, loopAgeMs: Math.max(event.loopAgeMs, agesMs.get(event.uid) ?? 0) } : event,
    )
  }

  #isAfterLongPause(nowMs: number): boolean {
    return this.#armedFor !== undefined && nowMs >= this.#armedFor + LONG_PAUSE_MS
  }

  #dropMalformed(from: string): void {
    this.outlet.batch(() => this.#publish({ type: 'messageDropped', from, reason: 'malformed' }))
  }

  stop(): void {
    this.#stopped = true
    this.#queue = []
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /** `work.*`, `effects.<type>` and `messagesDropped.<reason>`, all monotonic; absent while zero. */
  counters(): Record<string, number> {
    const counters: Record<string, number> = { ...this.machine.work?.counters() }
    if (this.#handleMs > 0) counters['work.handleUs'] = Math.ceil(1000 * this.#handleMs)
    for (const [type, count] of this.#effects) counters[`effects.${type}`] = count
    for (const [reason, count] of this.#dropped) counters[`messagesDropped.${reason}`] = count
    return counters
  }

  /** Runs one step. Listeners see the state after the whole step. */
  #step(): void {
    const batch = this.#queue
    this.#queue = []
    const nowMs = this.clock.nowMs()
    if (this.#isAfterLongPause(nowMs)) this.#resumedMs = nowMs
    const startedMs = this.clock.preciseMs?.() ?? 0
    const effects = this.machine.handle(batch, nowMs)
    this.#handleMs += (this.clock.preciseMs?.() ?? 0) - startedMs
    this.outlet.batch(() => {
      for (let i = 0; i < effects.length && !this.#stopped; i++) {
        const effect = effects[i] as Effect
        this.#effects.set(effect.type, (this.#effects.get(effect.type) ?? 0) + 1)
        this.#apply(effect, i + 1 < effects.length && effects[i + 1]?.type === 'send')
      }
    })
  }

  #apply(effect: Effect, isSendNext: boolean): void {
    if (effect.type === 'send') {
      this.#send(effect.to, effect.message, isSendNext)
    } else if (effect.type === 'publish') {
      if (effect.event.type === 'memberRemoved') {
        this.transport.noteRemoved?.(effect.event.member.uid)
        forgetEntriesOf(effect.event.member.uid)
      }
      this.#publish(effect.event)
    } else if (effect.type === 'terminate') {
      this.stop()
      this.outlet.terminated(effect.reason, effect.detail, effect.next)
    } else if (effect.type === 'acquireLease' || effect.type === 'releaseLease') {
      this.outlet.lease(effect.type === 'acquireLease' ? 'acquire' : 'release', [])
    } else if (effect.type === 'noteLease') {
      this.outlet.lease('note', effect.removed)
    } else {
      applyToTransport(this.transport, this.links, effect)
    }
  }

  /** Reports a message that the transport does not accept to the machine, as `sendFailed`. */
  #send(to: string, message: Message, hasMore: boolean): void {
    if (this.outlet.holdsMessage?.(to, message) === true) return
    let accepted = false
    try {
      accepted = this.transport.send(to, this.codec.encode(message), hasMore) === 'sent'
    } catch (error) {
      this.outlet.sendFault(error, message)
    }
    if (!accepted) this.#queue.push({ type: 'sendFailed', to })
  }

  #publish(event: ClusterEvent): void {
    if (event.type === 'messageDropped') {
      this.#dropped.set(event.reason, (this.#dropped.get(event.reason) ?? 0) + 1)
    }
    this.outlet.publish(event)
  }

  #messageOf(event: Extract<TransportEvent, { type: 'message' }>): Input | 'malformed' {
    const decoded = this.codec.decode(event.bytes)
    if (decoded.ok)
      return { type: 'message', from: event.uid, session: event.session, message: decoded.message }
    this.outlet.malformed(event.uid, decoded.detail)
    return 'malformed'
  }

  /** Sets the timer for the machine's next deadline. */
  #arm(): void {
    if (this.#stopped) return
    // Inputs remain only if sends have failed in `turnsMax` consecutive steps.
    const deadline = this.#queue.length > 0 ? this.clock.nowMs() + 1 : this.machine.nextDeadline()
    if (deadline === this.#armedFor && this.#timer !== undefined) return
    this.#timer?.cancel()
    this.#timer = undefined
    this.#armedFor = deadline
    if (deadline === undefined) return
    const delayMs = Math.min(Math.max(deadline - this.clock.nowMs(), 0), RUNTIME_LIMITS.timerDelayMaxMs)
    this.#timer = this.clock.schedule(delayMs, () => this.#fire())
  }

  #fire(): void {
    this.#timer = undefined
    // Pending events go first, so that a busy event loop does not suspect a punctual peer.
    this.transport.drain()
    this.submit([{ type: 'deadline' }])
  }
}

function isStall(event: TransportEvent): event is Extract<TransportEvent, { type: 'stalled' }> {
  return event.type === 'stalled' && event.stalled
}

/** Translates a transport event. Returns undefined if the machine does not need it. */
function inputOf(event: Exclude<TransportEvent, { type: 'message' }>): Input | undefined {
  switch (event.type) {
    case 'linkUp': {
      const { uid, nodeId, address } = event.peer
      return { type: 'linkUp', peer: { uid, nodeId, address }, session: event.session }
    }
    case 'linkDown':
      return { type: 'linkDown', uid: event.uid, session: event.session }
    case 'suspicion': {
      const { uid, suspected, cause, silentMs } = event
      return { type: 'suspicion', uid, suspected, cause, silentMs }
    }
    case 'identityChanged': {
      const { uid, nodeId, address } = event.actual
      return {
        type: 'identityChanged',
        expected: event.expected,
        actual: { uid, nodeId, address },
        address: event.address,
      }
    }
    case 'stalled':
    case 'probed':
    case 'quarantinedBy':
    case 'paused':
      return event
    case 'gated':
      // A `refused` or `badInput` event carries the reason.
      if (event.reason === 'handshake') return undefined
      return { type: 'dialFailed', address: event.address, isRefused: event.reason === 'refused' }
    case 'refused':
      // Without proof, any process at a seed's address could make this node believe it is that seed.
      if (event.reason === 'sameUid' && event.isUnproven !== true)
        return { type: 'selfFound', address: event.address }
      if (event.reason === 'clusterMismatch')
        return { type: 'dialFailed', address: event.address, isRefused: true, isAnswered: true }
      return { type: 'dialFailed', address: event.address, isRefused: false, isAnswered: true }
    case 'badInput': {
      if (event.reason !== 'quarantined' && event.reason !== 'unauthenticated') return undefined
      const address = parseAddress(event.remote)
      if (address === undefined) return undefined
      if (event.reason === 'quarantined') return { type: 'quarantinedAnswers', address }
      return { type: 'dialFailed', address, isRefused: false, isAnswered: true }
    }
    case 'laneOpened':
    case 'laneFailed':
      return undefined
  }
}

function applyToTransport(
  transport: Transport,
  links: LinkLayer,
  effect: Exclude<
    Effect,
    { type: 'send' | 'publish' | 'terminate' | 'acquireLease' | 'releaseLease' | 'noteLease' }
  >,
): void {
  switch (effect.type) {
    case 'connect':
      links.connect(effect.address, effect.uid)
      break
    case 'disconnect':
      links.disconnect(effect.address)
      break
    case 'watch':
      transport.watch(effect.uid, effect.address)
      break
    case 'unwatch':
      transport.unwatch(effect.uid)
      break
    case 'probe':
      transport.probe(effect.uid, effect.address)
      break
    case 'quarantine':
      transport.quarantine(effect.uid, effect.reason)
      break
  }
}
