/**
 * Drives the machine: transport events and commands in, effects out, one timer. It decides nothing.
 *
 * The machine is never re-entered: what arrives while effects are applied (a command from a listener, a send
 * that failed) waits for the next turn of the loop. Effects are applied in the order in which they were given.
 */

import type { Observation } from '../../core/downing/strategy.js'
import type { FormationTracker } from '../../core/founding/formation-facts.js'
import { type Address, parseAddress, type Uid, type UniqueAddress } from '../../core/model/address.js'
import type { Effect, Input, NextIncarnation } from '../../core/model/machine-io.js'
import type {
  Affiliation,
  ClusterEvent,
  ClusterState,
  DropReason,
  Member,
  Message,
  Metadata,
  TerminationReason,
  ToldDate,
} from '../../core/model/model.js'
import { BACKLOG_MS } from '../../core/model/pacing.js'
import type { IdentityRules, LastMember } from '../../core/model/settings.js'
import type { ClusterFacts } from '../../core/view/explain.js'
import type { Troubles } from '../../core/view/troubles.js'
import type { ShellClock } from '../../time/clock.js'
import type { Transport, TransportEvent } from '../../transport/transport.js'
import { SHELL_LIMITS } from '../limits.js'
import type { LinkWisher } from './link-refs.js'

/** What the driver needs of the core's `Machine`. */
export interface DrivenMachine {
  readonly formation: FormationTracker
  handle(batch: readonly Input[], nowMs: number): readonly Effect[]
  nextDeadline(): number | undefined
  state(): ClusterState
  /** How many members `state()` has, and this one of them, without making the rest. */
  memberCount(): number
  self(): Member
  affiliationOf?(uid: Uid): Affiliation
  toldDate?(): ToldDate | undefined
  /** Until when the member that was asked for admission has time to answer. */
  readonly answerDueMs?: number
  /** It waits for the removal of a member that has its nodeId or address. */
  readonly isPlaceHeld?: boolean
  /** How long until a `broadcast` input finds room; 0 when now. */
  broadcastRoomInMs(nowMs: number): number
  explain(nowMs: number): ClusterFacts
  troubles(nowMs: number): Troubles
  downingObservation(): Observation
}

/** What a machine is told that is not in the options, or was changed since. */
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

/** Where the driver reports to. Called while effects are applied; may call `submit`. */
export interface DriverOutlet {
  /** Brackets one batch of effects. */
  batch(apply: () => void): void
  publish(event: ClusterEvent): void
  /** `next`: for the next incarnation of this node. */
  terminated(reason: TerminationReason, detail: string, next: NextIncarnation | undefined): void
  /** Of the downing strategy. A `lease` input answers `acquire` and `note`. */
  lease(request: 'acquire' | 'release' | 'note', removed: readonly string[]): void
  /** A message this node could not even encode or send: a bug worth a log line, never a crash. */
  sendFault(error: unknown, message: Message): void
  /** The machine or a listener's bracket broke; the driver has stopped. */
  crashed(error: unknown): void
  /** What the bytes of a malformed message were refused for. */
  malformed(from: string, detail: string): void
}

/** To ask for the present age of loops is to wait for the transport's thread: after a shorter standstill that is not worth it. */
const STANDSTILL_MS = 4000

export class Driver {
  readonly #machine: DrivenMachine
  readonly #transport: Transport
  readonly #links: LinkWisher
  readonly #codec: MessageCodec
  readonly #clock: ShellClock
  readonly #outlet: DriverOutlet
  /** Inputs of the next turn. Bounded by one transport batch and the sends of one turn. */
  #queue: Input[] = []
  #running = false
  #stopped = false
  #timer: { cancel(): void } | undefined
  /** The deadline for which the timer was set, in the clock's time. */
  #armedFor: number | undefined
  #wokeMs = Number.NEGATIVE_INFINITY
  readonly #effects = new Map<Effect['type'], number>()
  readonly #dropped = new Map<DropReason, number>()

  constructor(
    machine: DrivenMachine,
    transport: Transport,
    links: LinkWisher,
    codec: MessageCodec,
    clock: ShellClock,
    outlet: DriverOutlet,
  ) {
    this.#machine = machine
    this.#transport = transport
    this.#links = links
    this.#codec = codec
    this.#clock = clock
    this.#outlet = outlet
  }

  /** Hands inputs to the machine: at once, or after the turn under way. Without effect once stopped. */
  submit(inputs: readonly Input[]): void {
    if (this.#stopped) return
    for (const input of inputs) this.#queue.push(input)
    if (this.#running) return
    this.#running = true
    try {
      for (let turns = 0; turns < SHELL_LIMITS.turnsMax && this.#queue.length > 0 && !this.#stopped; turns++)
        this.#turn()
      this.#arm()
    } catch (error) {
      // Peer input cannot cause this; a broken invariant of ours must not go on talking to a cluster.
      this.stop()
      this.#outlet.crashed(error)
    } finally {
      this.#running = false
    }
  }

  /** The transport's sink. */
  receive(batch: readonly TransportEvent[]): void {
    if (this.#stopped) return
    const inputs: Input[] = []
    for (const event of this.#withPresentStalls(batch)) {
      const input = event.type === 'message' ? this.#messageOf(event) : inputOf(event)
      if (input === 'malformed') {
        // What came before it is told first.
        this.submit(inputs.splice(0))
        if (this.#stopped) return
        if (event.type === 'message') this.#dropMalformed(event.uid)
      } else if (input !== undefined) {
        inputs.push(input)
      }
    }
    if (inputs.length > 0) this.submit(inputs)
  }

  /** A stall is told once, with its age of that moment. What has waited while this loop stood still is older by now. */
  #withPresentStalls(batch: readonly TransportEvent[]): readonly TransportEvent[] {
    if (!batch.some(isStall)) return batch
    const nowMs = this.#clock.nowMs()
    if (!this.#isLate(nowMs) && nowMs >= this.#wokeMs + BACKLOG_MS) return batch
    const agesMs = new Map(this.#transport.peers().map(({ uid, loopAgeMs }) => [uid, loopAgeMs]))
    return batch.map((event) =>
      isStall(event) ? { ...event, loopAgeMs: Math.max(event.loopAgeMs, agesMs.get(event.uid) ?? 0) } : event,
    )
  }

  #isLate(nowMs: number): boolean {
    return this.#armedFor !== undefined && nowMs >= this.#armedFor + STANDSTILL_MS
  }

  #dropMalformed(from: string): void {
    this.#outlet.batch(() => this.#publish({ type: 'messageDropped', from, reason: 'malformed' }))
  }

  /** Nothing goes in or out any more. */
  stop(): void {
    this.#stopped = true
    this.#queue = []
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /** `effects.<type>` and `messagesDropped.<reason>`, both monotonic; absent while zero. */
  counters(): Record<string, number> {
    const counters: Record<string, number> = {}
    for (const [type, count] of this.#effects) counters[`effects.${type}`] = count
    for (const [reason, count] of this.#dropped) counters[`messagesDropped.${reason}`] = count
    return counters
  }

  /** One step of the machine. Effects are one batch: whoever reads the state meanwhile sees it after all of them. */
  #turn(): void {
    const batch = this.#queue
    this.#queue = []
    const nowMs = this.#clock.nowMs()
    if (this.#isLate(nowMs)) this.#wokeMs = nowMs
    const effects = this.#machine.handle(batch, nowMs)
    this.#outlet.batch(() => {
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
      this.#publish(effect.event)
    } else if (effect.type === 'terminate') {
      this.stop()
      this.#outlet.terminated(effect.reason, effect.detail, effect.next)
    } else if (effect.type === 'acquireLease' || effect.type === 'releaseLease') {
      this.#outlet.lease(effect.type === 'acquireLease' ? 'acquire' : 'release', [])
    } else if (effect.type === 'noteLease') {
      this.#outlet.lease('note', effect.removed)
    } else {
      command(this.#transport, this.#links, effect)
    }
  }

  /** The transport takes a message or says why not; there is no third way, so nothing is lost silently. */
  #send(to: string, message: Message, hasMore: boolean): void {
    let accepted = false
    try {
      accepted = this.#transport.send(to, this.#codec.encode(message), hasMore) === 'sent'
    } catch (error) {
      this.#outlet.sendFault(error, message)
    }
    if (!accepted) this.#queue.push({ type: 'sendFailed', to })
  }

  #publish(event: ClusterEvent): void {
    if (event.type === 'messageDropped') {
      this.#dropped.set(event.reason, (this.#dropped.get(event.reason) ?? 0) + 1)
    }
    this.#outlet.publish(event)
  }

  #messageOf(event: Extract<TransportEvent, { type: 'message' }>): Input | 'malformed' {
    const decoded = this.#codec.decode(event.bytes)
    if (decoded.ok)
      return { type: 'message', from: event.uid, session: event.session, message: decoded.message }
    this.#outlet.malformed(event.uid, decoded.detail)
    return 'malformed'
  }

  /** One timer for all deadlines; left alone while it is armed for the right time. */
  #arm(): void {
    if (this.#stopped) return
    // Inputs are left over only where each turn fails to send what the last one asked for.
    const deadline = this.#queue.length > 0 ? this.#clock.nowMs() + 1 : this.#machine.nextDeadline()
    if (deadline === this.#armedFor && this.#timer !== undefined) return
    this.#timer?.cancel()
    this.#timer = undefined
    this.#armedFor = deadline
    if (deadline === undefined) return
    const delayMs = Math.min(Math.max(deadline - this.#clock.nowMs(), 0), SHELL_LIMITS.timerDelayMaxMs)
    this.#timer = this.#clock.schedule(delayMs, () => this.#fire())
  }

  /** The timer has run out. */
  #fire(): void {
    this.#timer = undefined
    // What has arrived was there before the deadline passed here: a busy loop must not accuse a punctual peer.
    this.#transport.drain()
    this.submit([{ type: 'deadline' }])
  }
}

function isStall(event: TransportEvent): event is Extract<TransportEvent, { type: 'stalled' }> {
  return event.type === 'stalled' && event.stalled
}

/** The input a transport event is for the machine; undefined where it only concerns operators. */
function inputOf(event: Exclude<TransportEvent, { type: 'message' }>): Input | undefined {
  switch (event.type) {
    case 'linkUp': {
      const { uid, nodeId, address } = event.peer
      return { type: 'linkUp', peer: { uid, nodeId, address }, session: event.session }
    }
    case 'linkDown':
      return { type: 'linkDown', uid: event.uid, session: event.session }
    case 'suspicion':
      return { type: 'suspicion', uid: event.uid, suspected: event.suspected, cause: event.cause }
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
      // A refused handshake is told by its own reason.
      if (event.reason === 'handshake') return undefined
      return { type: 'dialFailed', address: event.address, isRefused: event.reason === 'refused' }
    case 'refused':
      // Whoever answers at a seed's address could say so, and this node would take itself for the only one.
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

function command(
  transport: Transport,
  links: LinkWisher,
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
