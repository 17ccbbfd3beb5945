/**
 * One incarnation of a node: a transport, a machine, and the driver between them. It goes through starting,
 * joining, member, ending and closed, and closes its transport exactly once. The object that users hold
 * outlives it (`member-node.ts`).
 */

import type { Address, UniqueAddress } from '../../base/address.js'
import type { ShellClock } from '../../base/time/clock.js'
import { Deferred } from '../../base/time/deferred.js'
import { throwLater } from '../../base/time/unfaked.js'
import type { NextIncarnation } from '../../membership/model/machine-io.js'
import type { Message } from '../../membership/model/messages.js'
import type {
  ClusterEvent,
  ClusterState,
  Discovered,
  TerminationReason,
} from '../../membership/model/model.js'
import { isThenable } from '../../messaging/bytes.js'
import type { TopicTable } from '../../messaging/dispatch/topics.js'
import type { MessagingEvent } from '../../messaging/endpoint.js'
import { Endpoints } from '../../messaging/endpoints.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import { connectionRejected } from '../../messaging/log/event-text.js'
import type { CertificateNote } from '../../messaging/ports.js'
import type { Transport, TransportCounters, TransportEvent } from '../../transport/transport.js'
import { DetectionController } from '../detection/controller.js'
import { assignCounters } from '../diagnostics/counter-sums.js'
import type { HeartbeatRecorder } from '../diagnostics/heartbeat-recorder.js'
import type { Closed, ShellEvent } from '../events/events.js'
import { withOwnTopic } from '../events/handler-failure.js'
import type { EventHub } from '../events/hub.js'
import { LeaseRenewer } from '../lease/lease-renewer.js'
import { RUNTIME_LIMITS } from '../limits.js'
import { leaseOf } from '../options/lease-majority.js'
import type { ResolvedOptions } from '../options/member-options.js'
import { ArbiterCheck } from './arbiter-check.js'
import {
  type DrivenMachine,
  Driver,
  type MachineFacts,
  type MachineMaker,
  type MessageCodec,
} from './driver.js'
import { JoinDeadline } from './join-deadline.js'
import { LinkRefs } from './link-refs.js'
import { WitnessLinks } from './witness-links.js'

export interface NodeIdentity {
  readonly nodeId: string
  readonly uid: string
}

export interface IncarnationParts {
  readonly clock: ShellClock
  readonly codec: MessageCodec
  readonly transport: Transport
  /** Runs a task after the current synchronous code. */
  readonly defer: (run: () => void) => void
  readonly random: () => number
  readonly makeMachine: MachineMaker
}

/** How an incarnation ended. */
export interface Ending extends Closed {
  /** Why the join failed or, with `isFault`, the internal error. */
  readonly error?: unknown
  /** An invariant was violated, so the node must not rejoin. */
  readonly isFault?: boolean
  readonly next?: NextIncarnation | undefined
}

/** The parts of a node that outlive an incarnation. */
export interface Holder {
  readonly hub: EventHub
  readonly topics: TopicTable
  readonly beats: HeartbeatRecorder
  readonly certificateNote: CertificateNote
  readonly state: ClusterState
  /** The node has never been a member, so the caller still awaits the join. */
  readonly isNew: boolean
  /** Returns the user's `setup` callback, at most once. */
  takeSetup(): (() => unknown) | undefined
  factsOf(self: UniqueAddress): MachineFacts
  /** Undefined means the configured seeds. */
  findSeeds(self: UniqueAddress, seeker: Seeker): Promise<readonly Address[] | undefined> | undefined
  /** Receives each event before the listeners do. */
  noted(event: ClusterEvent): void
  /** Runs the shutdown sequence. */
  finishWork(): Promise<void>
  /** The incarnation is up or weakly up. */
  entered(): void
  /** Called once. No membership message is sent or received afterwards. */
  ended(ending: Ending): void
}

/** An incarnation, as discovery sees it. */
export interface Seeker {
  /** The nodeIds of the members of its last cluster. */
  readonly remembered: readonly string[]
  discovered(discovered: Discovered): void
  /** Forces it to found a cluster, unless it is in one. */
  found(): void
  /** Calls `listener` when it has been admitted, or has founded a cluster. */
  onceInside(listener: () => void): void
  /**
   * The addresses of missing voters. `undiscovered` receives those that discovery does not list, which then
   * count as gone (A7b in docs/internals/rules.md).
   */
  missing(): readonly Address[]
  undiscovered(addresses: readonly Address[]): void
}

const SENDS_FINAL_MESSAGES: ReadonlySet<TerminationReason> = new Set(['left', 'downed', 'yielded'])

export class Incarnation {
  readonly identity: NodeIdentity
  readonly transport: Transport
  readonly endpoints: Endpoints
  readonly detection: DetectionController
  readonly witnessLinks: WitnessLinks | undefined
  readonly #options: ResolvedOptions
  readonly #parts: IncarnationParts
  readonly #holder: Holder
  /** The addresses that the previous incarnation was sent to. They precede the seeds. */
  #firstSeeds: readonly Address[] = []
  readonly #linkRefs: LinkRefs
  readonly #lease: LeaseRenewer
  readonly #joinDeadline: JoinDeadline
  readonly #arbiterCheck: ArbiterCheck
  readonly #closed = new Deferred<void>()
  /** Undefined until the listener is bound, because the machine needs the own address. */
  #driver: Driver | undefined
  #machine: DrivenMachine | undefined
  #startedAtMs = 0
  #joinMs = 0
  #address: Address | undefined
  /** The seeds are known and the join has begun. */
  #hasStartedJoin = false
  #onAdmitted: (() => void) | undefined
  /** True from the first time it was up or weakly up. */
  #hasBeenUp = false
  #ending: Ending | undefined
  /** Overrides the reason that the machine gives for the end. */
  #endingOverride: Ending | undefined
  #skipLinger: (() => void) | undefined
  /** A copy, because a closed transport cannot be read. */
  #finalCounters: TransportCounters | undefined
  /** Events that arrive between binding and the start of the machine. */
  #earlyEvents: TransportEvent[] = []

  /** Given the `address` of the previous incarnation, the state is readable before the listener is bound. */
  constructor(
    options: ResolvedOptions,
    identity: NodeIdentity,
    parts: IncarnationParts,
    holder: Holder,
    address?: Address,
  ) {
    this.identity = identity
    this.transport = parts.transport
    this.#options = options
    this.#parts = parts
    this.#holder = holder
    this.#linkRefs = new LinkRefs(parts.transport)
    const { clock, defer, random, transport } = parts
    this.witnessLinks = WitnessLinks.of(transport, this.#linkRefs, clock)
    const links = () => this.#linkRefs.layer()
    const emit = (event: MessagingEvent) => holder.hub.publish(withOwnTopic(event))
    this.endpoints = new Endpoints(
      options.messaging,
      { clock, defer, random, transport, links, emit },
      holder.topics,
    )
    for (const endpoint of this.endpoints.both) endpoint.certificateNote = holder.certificateNote
    this.#lease = new LeaseRenewer(leaseOf(options.downing), identity.uid, clock, (answer) =>
      this.submit({ type: 'lease', answer }),
    )
    this.detection = new DetectionController(options, {
      clock,
      transport,
      others: () => Math.max(0, (this.#machine?.memberCount() ?? 0) - 1),
      publish: (event) => holder.hub.publish(event),
    })
    this.#joinDeadline = new JoinDeadline(options, {
      clock,
      identity,
      address: () => this.#address,
      machine: () => this.#machine,
      isInside: () => this.isInside,
      isNew: () => holder.isNew,
      publish: (event) => holder.hub.publish(event),
      fail: (error) => this.fail(error),
    })
    this.#arbiterCheck = new ArbiterCheck(this, holder.topics, (to, message) => {
      if (!this.hasEnded) transport.send(to, parts.codec.encode(message))
    })
    if (address !== undefined) this.#machine = this.#makeMachine(address)
  }

  /** Resolves when the transport has closed, and the address is free. */
  get closed(): Promise<void> {
    return this.#closed.promise
  }

  get hasEnded(): boolean {
    return this.#ending !== undefined
  }

  get address(): Address | undefined {
    return this.#address
  }

  get machine(): DrivenMachine {
    if (this.#machine === undefined) throw new Error('the state of a node is read only after it has started')
    return this.#machine
  }

  /** True once it has been admitted or has founded a cluster, even if it is not up yet. */
  get isInside(): boolean {
    const { uid } = this.identity
    return this.#machine?.state().members.some((member) => member.uid === uid) === true
  }

  get state(): ClusterState | undefined {
    return this.#machine?.state()
  }

  submit(...inputs: Parameters<Driver['submit']>[0]): void {
    this.#driver?.submit(inputs)
  }

  /** Forces founding. Returns false unless this incarnation is looking for a cluster. */
  found(): boolean {
    if (this.#driver === undefined || this.#address === undefined || this.hasEnded || this.isInside)
      return false
    // Does not wait for discovery.
    this.#startJoin([this.#address])
    this.submit({ type: 'found' })
    return true
  }

  /** Binds and joins. The outcome is reported to the holder. */
  async start(): Promise<void> {
    this.#startedAtMs = this.#parts.clock.nowMs()
    try {
      await this.#begin()
    } catch (error) {
      this.fail(error)
    }
  }

  /** Ends a join that failed. */
  fail(error: unknown): void {
    this.retreat({ reason: 'closed', detail: '', error })
  }

  /** Ends before it is up. If already admitted, it downs itself so that the members do not wait for it. */
  retreat(ending: Ending): void {
    this.#endingOverride = ending
    if (this.isInside) this.submit({ type: 'down', uid: this.identity.uid })
    this.end(ending, 0)
  }

  /** Idempotent: keeps the first reason. */
  end(ending: Ending, lingerMs: number): void {
    if (this.#ending !== undefined) return
    this.#ending = ending
    this.#driver?.stop()
    this.#lease.stop()
    this.detection.stop()
    this.#joinDeadline.stop()
    destroyLanes(this.#earlyEvents)
    this.#earlyEvents = []
    this.#holder.ended(ending)
    void this.#closeTransport(lingerMs)
  }

  /** Closes without waiting for the final messages to be delivered. */
  skipLinger(): void {
    this.#skipLinger?.()
  }

  counters(): Record<string, number> {
    const transport = this.#finalCounters ?? this.transport.counters()
    // Renamed, because the application's message counters have the same names.
    const { messagesIn: gossipIn = 0, messagesOut: gossipOut = 0 } = transport
    return assignCounters({}, transport, this.endpoints.allCounters(), this.#driver?.counters(), {
      gossipIn,
      gossipOut,
    })
  }

  /** How long it took to become a member; 0 before that. */
  get joinMs(): number {
    return this.#joinMs
  }

  peers(): ReturnType<Transport['peers']> {
    return this.#finalCounters === undefined ? this.endpoints.withLanes(this.transport.peers()) : []
  }

  #makeMachine(address: Address): DrivenMachine {
    const self = { address, ...this.identity }
    const facts = this.#holder.factsOf(self)
    this.#firstSeeds = facts.clusterAt ?? []
    return this.#parts.makeMachine(self, this.#seedsFrom([address]), facts)
  }

  #seedsFrom(found: readonly Address[]): readonly Address[] {
    return [...this.#firstSeeds, ...(this.#options.seeds ?? found)]
  }

  /** Binds, creates the machine and starts the join. Then replays the events that arrived meanwhile. */
  async #begin(): Promise<void> {
    const { transport, clock, codec } = this.#parts
    const address = await transport.start((batch) => this.#receive(batch))
    // It was ended while binding, and `end` closes the transport.
    if (this.#ending !== undefined) return
    const self = { address, ...this.identity }
    this.endpoints.introduce({ ...self, bind: address })
    this.#address = address
    const settingUp = this.#setUp(address)
    if (settingUp !== undefined) await settingUp
    if (this.hasEnded) return
    this.#machine = this.#makeMachine(address)
    this.#driver = new Driver(this.#machine, transport, this.#linkRefs.layer(), codec, clock, {
      batch: (apply) => this.#batch(apply),
      publish: (event) => this.#publish(event),
      terminated: (reason, detail, next) => this.#terminated(reason, detail, next),
      lease: (request, removed) => this.#lease[request](removed),
      crashed: (error) => this.#crashed(error),
      sendFault: (error, message) => this.#sendFault(error, message),
      holdsInput: (input) => this.#arbiterCheck.holdsInput(input),
      holdsMessage: (to, message) => this.#arbiterCheck.holdsMessage(to, message),
      malformed: (from, detail) =>
        this.#options.logger.warn({ ...self, from }, `malformed message: ${detail}`),
    })
    this.#holder.hub.publish({ type: 'listening', self, transport: transport.kind })
    void this.#checkLease()
    const seeds = this.#seedsFrom([address])
    const finding = this.#holder.findSeeds(self, this.#asSeeker(self))
    if (finding === undefined) this.#startJoin(seeds)
    const early = this.#earlyEvents
    this.#earlyEvents = []
    this.#receive(early)
    // Not awaited: an abort or a close must not wait for it.
    finding?.then(
      (found) =>
        this.#ending === undefined &&
        this.#startJoin(found === undefined ? seeds : [...this.#firstSeeds, ...found]),
      (error) => this.fail(error),
    )
  }

  #asSeeker(self: UniqueAddress): Seeker {
    const { lastMembers = [] } = this.#holder.factsOf(self)
    return {
      remembered: lastMembers.flatMap(({ nodeId, isFormer }) => (isFormer === true ? [] : nodeId)),
      discovered: (discovered) => this.submit({ type: 'join', discovered }),
      found: () => void this.found(),
      missing: () => this.machine.formation.probed,
      undiscovered: (addresses) => this.submit({ type: 'undiscovered', addresses }),
      onceInside: (listener) => {
        if (this.isInside) listener()
        else this.#onAdmitted = listener
      },
    }
  }

  /** `setup` reads a placeholder machine. The real one is created afterwards, with what `setup` has set. */
  #setUp(address: Address): Promise<void> | undefined {
    const setup = this.#holder.takeSetup()
    if (setup === undefined) return undefined
    this.#machine = this.#makeMachine(address)
    const result = setup()
    if (!isThenable(result)) return undefined
    return this.hasEnded ? Promise.resolve(result).then(() => {}) : this.#joinDeadline.limitSetup(result)
  }

  /** Starts the join. Later calls do nothing. */
  #startJoin(seeds: readonly Address[]): void {
    if (this.#hasStartedJoin) return
    this.#hasStartedJoin = true
    if (!this.#hasBeenUp) this.#joinDeadline.start(this.machine, seeds)
    this.submit({ type: 'join', seeds })
  }

  /** Warns of an unreachable lease at the start, before a partition depends on it. */
  async #checkLease(): Promise<void> {
    const fault = await this.#lease.fault()
    if (fault === undefined || this.#ending !== undefined) return
    const warning = `the lease cannot be reached, and without it this side of a partition will shut down: ${fault}`
    this.#holder.hub.publish({ type: 'downingWarning', strategy: this.#options.downing.name, warning })
  }

  /** The transport's sink. Publishes transport events before the machine reacts to them. */
  #receive(batch: readonly TransportEvent[]): void {
    if (this.#driver === undefined) {
      if (this.#ending === undefined) this.#earlyEvents.push(...batch)
      else destroyLanes(batch)
      return
    }
    for (const event of batch) {
      // Also after the end: an unclaimed lane socket would keep the process alive.
      this.endpoints.onTransportEvent(event)
      if (this.#ending !== undefined) continue
      this.#joinDeadline.note(event)
      this.#holder.beats.note(event)
      const shellEvent = shellEventOf(event)
      if (shellEvent !== undefined) this.#holder.hub.publish(shellEvent)
    }
    if (this.#ending === undefined) this.#driver.receive(batch)
  }

  /** Publishes one batch, then checks whether this node has become a member. */
  #batch(apply: () => void): void {
    this.#holder.hub.batch(apply, () => this.#holder.state)
    if (this.#hasBeenUp || this.#ending !== undefined) return
    if (this.machine.self().status === 'joining') return
    this.#hasBeenUp = true
    this.#joinMs = this.#parts.clock.nowMs() - this.#startedAtMs
    this.#joinDeadline.stop()
    this.detection.start()
    this.#holder.entered()
  }

  #publish(event: ClusterEvent): void {
    const onAdmitted = this.#onAdmitted
    // Called first, so that `bootstrapDecided` precedes the events of the membership.
    if (onAdmitted !== undefined && this.isInside) {
      this.#onAdmitted = undefined
      onAdmitted()
    }
    this.#holder.noted(event)
    this.detection.note(event)
    if (event.type === 'selfFenced' || event.type === 'selfConfirmed')
      for (const { plane } of this.endpoints.both) plane.hold(event.type === 'selfFenced')
    else if (event.type === 'foundingWaits') this.#joinDeadline.waitsToFound()
    else if (event.type === 'memberExited' && event.member.uid === this.identity.uid) this.#finishWork()
    this.#holder.hub.publish(event)
  }

  /** Runs the shutdown sequence outside the current batch, and then lets the machine confirm the exit. */
  #finishWork(): void {
    this.#parts.defer(() => {
      if (!this.hasEnded) void this.#holder.finishWork().then(() => this.submit({ type: 'exitReady' }))
    })
  }

  /** The machine has ended. If it has sent final messages, the transport lingers to deliver them. */
  #terminated(reason: TerminationReason, detail: string, next: NextIncarnation | undefined): void {
    const lingerMs = SENDS_FINAL_MESSAGES.has(reason) ? RUNTIME_LIMITS.lingerMs : 0
    const error = this.#hasBeenUp ? {} : { error: this.#joinDeadline.failure(reason, detail) }
    this.end(this.#endingOverride ?? { reason, detail, next, ...error }, lingerMs)
  }

  /** Fail-stop: a node with corrupt state must become unreachable instead of spreading it. */
  #crashed(error: unknown): void {
    this.#options.logger.error(
      { ...this.identity, err: error },
      'an internal invariant was violated; the node closes',
    )
    this.end({ reason: 'closed', detail: `internal fault: ${String(error)}`, error, isFault: true }, 0)
    throwLater(error)
  }

  /** Input limits should make this unreachable. The machine treats it as a failed send. */
  #sendFault(error: unknown, message: Message): void {
    this.#options.logger.error(
      { ...this.identity, err: error },
      `a ${message.type} message could not be sent`,
    )
  }

  async #closeTransport(lingerMs: number): Promise<void> {
    const { clock } = this.#parts
    if (lingerMs > 0) {
      await new Promise<void>((resolve) => {
        const timer = clock.schedule(lingerMs, resolve)
        this.#skipLinger = () => {
          timer.cancel()
          resolve()
        }
      })
    }
    await this.endpoints.close(
      (delayMs, task) => clock.schedule(delayMs, task),
      MESSAGING_LIMITS.closeTimeoutMs,
    )
    try {
      this.#finalCounters = this.transport.counters()
      await this.transport.close()
    } catch (error) {
      this.#options.logger.error({ ...this.identity, err: error }, 'the transport did not close cleanly')
    }
    this.#closed.resolve()
  }
}

/** Closes the sockets in events that will not be delivered. */
function destroyLanes(events: readonly TransportEvent[]): void {
  for (const event of events) if (event.type === 'laneOpened') event.socket.destroy()
}

/** The transport events that are published to users. */
function shellEventOf(event: TransportEvent): ShellEvent | undefined {
  if (event.type === 'gated' || event.type === 'refused') return event
  return event.type === 'badInput' ? connectionRejected(event) : undefined
}
