/**
 * Owns the link dials of a client or standalone transport. The data plane and the routers only state their demand
 * for an address. After a failed dial, this class withdraws its request from the transport, and repeats it when the
 * address's `RedialSchedule` says so. The transport then redials by itself only for a watch, or when a link breaks.
 */
import { type Address, addressKey, type Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import { TRANSPORT_LIMITS } from '../../transport/limits.js'
import type { DialOptions, Transport, TransportEvent } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { BUSY, TOO_MANY_PEERS } from './dial-faults.js'
import { DialOutcomes, type FailedDial } from './dial-outcomes.js'
import { DIAL_LIMITS } from './limits.js'
import { RedialSchedule } from './redial-schedule.js'

/** A router that is `seeking` needs dials. One that is `watching` only occupies a place in the transport. */
export type RouterDemand = 'seeking' | 'watching'

interface Entry {
  readonly address: Address
  readonly schedule: RedialSchedule
  readonly timer: Deadline
  /** The demand of the data plane. Without `uid`, any incarnation will do. */
  calls: { readonly uid: Uid | undefined } | undefined
  routers: RouterDemand | undefined
  /** The transport has been asked for the link. */
  isRequested: boolean
}

interface RedialPorts {
  plane(): MessagingEndpoint['plane']
  readonly links: Pick<Transport, 'connect' | 'disconnect'>
  readonly dial: DialOptions
  /** Only a standalone transport lets calls wait for a busy listener. */
  readonly waitsIfBusy: boolean
  random(): number
}

const SWEEP_SIZE_MIN = 64

export class Redials {
  /** Each gets every failed dial, with the time until the next one. */
  readonly listeners: ((failure: FailedDial, retryInMs: number) => void)[] = []
  /** Takes the demand of the data plane. */
  readonly links: RedialPorts['links'] = {
    connect: (address, uid) => this.connect(address, uid),
    disconnect: (address) => this.disconnect(address),
  }
  private readonly outcomes = new DialOutcomes()
  private readonly entries = new Map<string, Entry>()
  /** The entries that count towards the transport's limit of addresses, oldest first. */
  private readonly admitted = new Set<Entry>()
  private sweepSize = SWEEP_SIZE_MIN

  constructor(private readonly ports: RedialPorts) {}

  setRouterDemand(address: Address, demand: RouterDemand | undefined): void {
    const entry = this.entryOf(address)
    entry.routers = demand
    this.update(entry)
  }

  /** A new call needs the address. Returns the failure that the call must share, if it cannot wait for a dial. */
  hurry(address: Address): { readonly failure: FailedDial; readonly untilMs: number } | undefined {
    const entry = this.entries.get(addressKey(address))
    if (entry === undefined) return undefined
    const { schedule } = entry
    const { dueMs } = schedule
    const failure = schedule.hurry(this.ports.plane().nowMs())
    if (schedule.dueMs < dueMs) this.update(entry)
    return failure && { failure, untilMs: schedule.dueMs }
  }

  /** Closes the link at this address, unless it is in demand. It may lead to a successor by now. */
  closeUnneeded(address: Address): void {
    if (this.entries.get(addressKey(address))?.isRequested !== true) this.ports.links.disconnect(address)
  }

  /** The process at this address is linked. */
  onLinked(address: Address): void {
    const entry = this.entries.get(addressKey(address))
    if (entry === undefined) return
    entry.schedule.reset()
    this.update(entry)
  }

  /** Reports a failed dial to the listeners. Returns the event, with this class's count and delay if it is `gated`. */
  onTransportEvent(event: TransportEvent): TransportEvent {
    const failure = this.outcomes.read(event)
    if (failure === undefined) return event
    const entry = this.entries.get(addressKey(failure.address))
    // A dial for a watch or a probe says nothing about a link that is up, and follows the transport's own backoff.
    if (entry?.isRequested !== true || this.ports.plane().getAt(addressKey(entry.address))?.linked === true) {
      if (event.type === 'gated') this.notify(failure, event.retryInMs)
      return event
    }
    const retryInMs = this.fail(failure)
    return event.type === 'gated' ? { ...event, attempts: entry.schedule.attempts, retryInMs } : event
  }

  /** Postpones the dials to an address after a failure, and reports it. Returns the delay. */
  fail(failure: FailedDial): number {
    const entry = this.entryOf(failure.address)
    const { schedule } = entry
    const nowMs = this.ports.plane().nowMs()
    schedule.onFailure(failure, nowMs)
    const retryInMs = schedule.dueMs - nowMs
    if (entry.isRequested) this.withdraw(entry)
    this.update(entry)
    const mayBeBusy = failure.kind === 'hungUp' && schedule.hangUps <= DIAL_LIMITS.hangUpsMax
    this.notify(
      mayBeBusy && this.ports.waitsIfBusy ? { ...failure, kind: 'slow', fault: BUSY } : failure,
      retryInMs,
    )
    return retryInMs
  }

  private connect(address: Address, uid: Uid | undefined): void {
    const entry = this.entryOf(address)
    entry.calls = { uid }
    // A standing request is repeated, because the expected incarnation may have changed.
    if (entry.isRequested) this.request(entry)
    else this.update(entry)
  }

  /** Also closes the link. */
  private disconnect(address: Address): void {
    const entry = this.entryOf(address)
    entry.calls = undefined
    this.withdraw(entry)
    this.update(entry)
  }

  private notify(failure: FailedDial, retryInMs: number): void {
    for (const listener of this.listeners) listener(failure, retryInMs)
  }

  /** Makes the request to the transport match the demand and the schedule. */
  private update(entry: Entry): void {
    const plane = this.ports.plane()
    plane.clear(entry.timer)
    if (entry.calls === undefined && entry.routers === undefined) this.admitted.delete(entry)
    if (!needsLink(entry)) return entry.isRequested ? this.withdraw(entry) : undefined
    if (entry.isRequested) return
    const nowMs = plane.nowMs()
    if (nowMs >= entry.schedule.dueMs && this.hasPlaceFor(entry)) this.request(entry)
    else plane.set(entry.timer, Math.max(nowMs, entry.schedule.dueMs))
  }

  private onDue(entry: Entry): void {
    if (!this.hasPlaceFor(entry)) this.releaseIdleLink()
    if (this.hasPlaceFor(entry)) this.request(entry)
    else this.fail({ address: entry.address, reason: 'unreachable', kind: 'absent', fault: TOO_MANY_PEERS })
  }

  private request(entry: Entry): void {
    this.admitted.add(entry)
    entry.isRequested = true
    this.ports.links.connect(entry.address, entry.calls?.uid)
  }

  private withdraw(entry: Entry): void {
    entry.isRequested = false
    this.ports.links.disconnect(entry.address)
  }

  private hasPlaceFor(entry: Entry): boolean {
    return this.admitted.size < TRANSPORT_LIMITS.wantedPeersMax || this.admitted.has(entry)
  }

  /** Releases the oldest link that is kept only so that its peer can call back. */
  private releaseIdleLink(): void {
    const plane = this.ports.plane()
    for (const { address, routers } of this.admitted) {
      const association = routers === undefined ? plane.getAt(addressKey(address)) : undefined
      if (association?.wanted !== true || association.hasSocket || association.hasWork) continue
      if (!association.client.isBusy) return plane.dials.releaseLink(association)
    }
  }

  private entryOf(address: Address): Entry {
    const known = this.entries.get(addressKey(address))
    if (known !== undefined && !this.isObsolete(known)) return known
    if (this.entries.size >= this.sweepSize) this.sweep()
    const entry: Entry = {
      address,
      schedule: new RedialSchedule(this.ports.dial, this.ports.random),
      timer: new Deadline(() => this.onDue(entry)),
      calls: undefined,
      routers: undefined,
      isRequested: false,
    }
    this.entries.set(addressKey(address), entry)
    return entry
  }

  /** An entry outlives its demand for a while, so that callers who come and go share one backoff. */
  private isObsolete({ calls, routers, schedule }: Entry): boolean {
    return calls === undefined && routers === undefined && schedule.isStale(this.ports.plane().nowMs())
  }

  private sweep(): void {
    for (const [key, entry] of this.entries) if (this.isObsolete(entry)) this.entries.delete(key)
    this.sweepSize = Math.max(SWEEP_SIZE_MIN, 2 * this.entries.size)
  }
}

function needsLink({ calls, routers }: Entry): boolean {
  return calls !== undefined || routers === 'seeking'
}
