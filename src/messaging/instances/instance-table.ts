/**
 * Tracks the processes at the addresses of a transport's routers. An *instance* is an address. The table has
 * it dialled until a handshake names its *incarnation*, and then watches that incarnation's heartbeats. When the
 * incarnation is gone, the dials start again.
 */
import {
  type Address,
  addressKey,
  NO_UID,
  sameAddress,
  type Uid,
  type UniqueAddress,
} from '../../base/address.js'
import { isSkeinError } from '../../base/errors.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { DialOptions, Transport, TransportEvent } from '../../transport/transport.js'
import type { ByNameDialer } from '../dialing/dial-by-name.js'
import type { FailedDial } from '../dialing/dial-outcomes.js'
import type { Redials } from '../dialing/redials.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { PeerLink } from '../peers/peer-link.js'
import type { ShutdownNotices } from '../shutdown/shutdown-notices.js'
import { type Incarnation, Instance, type OwnAddresses } from './instance.js'
import { INSTANCE_LIMITS } from './limits.js'
import { ServerNames } from './server-names.js'

export interface InstancePorts {
  readonly endpoint: MessagingEndpoint
  readonly transport: Transport
  readonly dialer: ByNameDialer
  readonly redials: Redials
  readonly notices: ShutdownNotices
  readonly dial: DialOptions
  readonly hasTls: boolean
  random(): number
}

const DIAL_FAILURES = {
  refused: 'refuses connections',
  unreachable: 'cannot be reached',
  handshake: 'fails the handshake',
  noDescriptors: 'cannot be dialled, because this process has no file descriptors left',
  // A slow instance may still answer.
  timeout: undefined,
} as const

export class InstanceTable {
  readonly samples: SampleDials
  readonly #ports: InstancePorts
  readonly #plane: MessagingEndpoint['plane']
  readonly #byAddress = new Map<string, Instance>()
  readonly #byUid = new Map<Uid, Incarnation>()
  /** The instances without an incarnation, each with the link that its latest dial was for. */
  readonly #dialled = new Map<Instance, PeerLink>()
  /** The linked peers that have been reached at an address that they do not advertise. */
  readonly #ownAddresses = new Map<Uid, OwnAddresses>()
  /** Undefined without TLS. */
  readonly #names: ServerNames | undefined

  constructor(ports: InstancePorts) {
    this.#ports = ports
    this.#plane = ports.endpoint.plane
    this.samples = new SampleDials(ports.endpoint, ports.transport)
    const isInUse = (address: Address) => this.isInUse(address)
    this.#names = ports.hasTls ? new ServerNames(ports.endpoint, ports.transport, isInUse) : undefined
    ports.redials.listeners.push((failure) => this.#onDialFailed(failure))
    ports.notices.onServing = (uid) => this.#onServing(uid)
    ports.notices.onStarting = (uid) => this.#onStarting(uid)
    ports.notices.onLeaving = (uid) => this.onLeaving(uid)
    ports.notices.onConfirmed = (uid) => this.#update(uid, { isConfirmed: true })
  }

  isInUse(address: Address): boolean {
    return this.#byAddress.has(addressKey(address))
  }

  isStalled(uid: Uid): boolean {
    return this.#byUid.get(uid)?.isStalled === true
  }

  /** Whether the instance's certificate has the name that `onChange` requires. Undefined until that is known. */
  isCertified({ incarnation, listeners }: Instance, onChange: () => void): boolean | undefined {
    return this.#names === undefined || incarnation?.names.get(listeners.get(onChange)!)
  }

  /** Calls `onChange` after each change of the instance, until `release`. */
  retain(address: Address, serverName: string, onChange: () => void): Instance {
    const known = this.#byAddress.get(addressKey(address))
    const instance = known ?? new Instance(address, (self) => new Deadline(() => this.#seek(self)))
    instance.listeners.set(onChange, serverName)
    this.#names?.update(instance)
    if (known !== undefined) return known
    this.#byAddress.set(addressKey(address), instance)
    this.#plane.set(instance.seek, this.#plane.nowMs())
    return instance
  }

  /** Pending calls to the instance continue. */
  release(instance: Instance, onChange: () => void): void {
    instance.listeners.delete(onChange)
    if (instance.listeners.size > 0) return this.#names?.update(instance)
    const { address, incarnation } = instance
    this.#byAddress.delete(addressKey(address))
    this.#plane.clear(instance.seek)
    this.#stopDialling(instance)
    if (incarnation !== undefined) this.#detach(instance, incarnation)
    this.#names?.release(instance, incarnation)
  }

  /** Like `release`, for a balanced address. No later dial may expect the same process there. */
  releaseBalanced(instance: Instance, onChange: () => void): void {
    const { address, incarnation } = instance
    this.release(instance, onChange)
    if (instance.listeners.size > 0 || incarnation === undefined) return
    const [direct] = incarnation.instances
    const association = this.#plane.get(incarnation.uid)
    if (direct !== undefined && association !== undefined && sameAddress(association.address, address))
      this.#plane.move(association, direct.address)
    this.#plane.unbind(address)
  }

  /** Another process answers at the address of this instance. The calls to the former one continue. */
  displace(instance: Instance): void {
    const incarnation = instance.incarnation!
    this.#ports.dialer.displace(incarnation.uid, instance.address)
    this.#leave(instance, incarnation, undefined)
  }

  /** Discards the result of the latest dial, and dials again. */
  retry(instance: Instance): void {
    if (instance.incarnation !== undefined || instance.isFailureLasting) return
    instance.failure = undefined
    this.#seekSoon(instance)
  }

  onLeaving(uid: Uid): void {
    this.#update(uid, { isLeaving: true })
  }

  /** Call it after the data plane has handled the event. An inbound link must have a placeholder address. */
  onTransportEvent(event: TransportEvent): void {
    switch (event.type) {
      case 'linkUp':
        if (event.advertised !== undefined)
          this.#ownAddresses.set(event.peer.uid, { advertised: event.advertised, bind: event.peer.bind })
        return this.#onLinkUp(event.peer.uid, event.peer.address)
      case 'linkDown':
        return this.#onLinkDown(event.uid, event.reason === 'quarantined')
      case 'suspicion':
        if (event.suspected && event.cause === 'gone') return this.#forget(event.uid, 'has stopped')
        return this.#update(event.uid, { isSilent: event.suspected })
      case 'probed':
        return this.#names?.onProbed(event.uid, event.outcome === 'alive', this.#byUid.get(event.uid))
      case 'stalled':
        return this.#update(event.uid, { isStalled: event.stalled })
      case 'identityChanged':
        return this.#onReplaced(event.address, event.expected)
      case 'quarantinedBy':
        this.#forget(event.uid, 'is quarantined')
        return this.#fail(event.address, 'has quarantined this node', true)
      case 'refused':
        // The address may have turned out to be this node's.
        if (event.reason === 'sameUid') this.#seekSoon(this.#byAddress.get(addressKey(event.address)))
    }
  }

  #onLinkUp(uid: Uid, address: Address): void {
    const known = this.#byUid.get(uid)
    if (known !== undefined) {
      this.#subscribe(known)
      for (const instance of known.instances) instance.failure = undefined
      this.#update(uid, { isLinked: true })
      for (const instance of known.instances) this.#names?.update(instance)
    }
    const instance = this.#byAddress.get(addressKey(address))
    // The dial for a direct call or a probe may be the first to find a successor.
    const former = instance?.incarnation
    if (former !== undefined && former.uid !== uid && (!former.isLinked || former.isSilent))
      this.#leave(instance!, former, undefined)
    if (instance !== undefined) this.#names?.onDialled(instance, uid)
    this.#seekSoon(instance)
    // A process that has kept its name may restore the link itself.
    const name = this.#plane.get(uid)?.address
    if (name !== undefined) this.#seekSoon(this.#byAddress.get(addressKey(name)))
  }

  /** A message sent before the answer could reach an instance that closes without waiting for it. */
  #subscribe(incarnation: Incarnation): void {
    const { uid, answerTimeout } = incarnation
    const { endpoint, notices } = this.#ports
    if (uid === endpoint.self?.uid || !notices.subscribe(uid)) incarnation.isSubscribed = true
    else this.#plane.set(answerTimeout, this.#plane.nowMs() + INSTANCE_LIMITS.subscribeTimeoutMs)
  }

  #onStarting(uid: Uid): void {
    const incarnation = this.#byUid.get(uid)
    if (incarnation !== undefined) this.#plane.clear(incarnation.answerTimeout)
    this.#update(uid, { isSubscribed: false })
  }

  #onServing(uid: Uid): void {
    const incarnation = this.#byUid.get(uid)
    if (incarnation?.isLinked === true && !incarnation.isSubscribed) this.#update(uid, { isSubscribed: true })
  }

  #onLinkDown(uid: Uid, isQuarantined: boolean): void {
    this.#ownAddresses.delete(uid)
    this.#names?.onLinkDown(uid)
    if (isQuarantined) this.#forget(uid, 'is quarantined')
    else this.#update(uid, { isLinked: false, isSubscribed: false })
  }

  #update(uid: Uid, change: Partial<Incarnation>): void {
    const incarnation = this.#byUid.get(uid)
    if (incarnation === undefined) return
    for (const instance of Object.assign(incarnation, change).instances) instance.changed()
  }

  #onDialFailed({ address, kind, reason, fault }: FailedDial): void {
    if (kind === 'spread') return
    if (kind === 'quarantined') return this.#fail(address, 'is quarantined', true)
    const failure = kind === 'slow' ? undefined : DIAL_FAILURES[reason]
    this.#fail(address, failure && fault ? `${failure}: ${fault.text}` : failure, fault?.kind === 'lasting')
  }

  /** The former incarnation may still have its other addresses, so it loses only this one. */
  #onReplaced(address: Address, former: Uid): void {
    const instance = this.#byAddress.get(addressKey(address))
    if (instance?.incarnation?.uid === former) this.#leave(instance, instance.incarnation, undefined)
  }

  /** Records a failed dial. */
  #fail(address: Address, failure: string | undefined, isLasting: boolean): void {
    const instance = this.#byAddress.get(addressKey(address))
    if (instance === undefined || instance.isAvailable) return
    instance.failure = failure
    instance.isFailureLasting = isLasting
    instance.changed()
  }

  /** The incarnation is no longer at its addresses. */
  #forget(uid: Uid, failure: string | undefined): void {
    const incarnation = this.#byUid.get(uid)
    for (const instance of [...(incarnation?.instances ?? [])]) this.#leave(instance, incarnation!, failure)
  }

  #leave(instance: Instance, incarnation: Incarnation, failure: string | undefined): void {
    this.#detach(instance, incarnation)
    this.#names?.update(instance)
    instance.failure = failure
    this.#seekSoon(instance)
    instance.changed()
  }

  #seekSoon(instance: Instance | undefined): void {
    if (instance !== undefined && instance.incarnation === undefined)
      this.#plane.set(instance.seek, this.#plane.nowMs())
  }

  /** Attaches the instance to the incarnation that is linked at its address, or else demands a link. */
  #seek(instance: Instance): void {
    const { dialer, redials } = this.#ports
    if (this.#plane.isClosing) return
    try {
      const link = dialer.at(instance.address)
      if (link.association.linked) return this.#attach(instance, link)
      if (!this.#dialled.has(instance) && !link.association.wanted) this.#names?.onFirstDial(instance)
      this.#dialled.set(instance, link)
    } catch (error) {
      if (!isSkeinError(error)) throw error
      this.#fail(instance.address, `cannot be dialled: ${error.message}`, false)
    }
    redials.setRouterDemand(instance.address, 'seeking')
  }

  #attach(instance: Instance, { association }: PeerLink): void {
    const { transport, endpoint, redials } = this.#ports
    const { uid, nodeId } = association
    this.#plane.clear(instance.seek)
    // The data plane takes over the link, which must outlast the router if calls use it.
    if (this.#dialled.delete(instance)) this.#plane.dials.requestLink(association)
    redials.setRouterDemand(instance.address, 'watching')
    let incarnation = this.#byUid.get(uid)
    if (incarnation === undefined) {
      const isSelf = uid === endpoint.self?.uid
      const isLeaving = isSelf && endpoint.isLeaving
      incarnation = {
        uid,
        nodeId,
        instances: new Set(),
        names: new Map(),
        answerTimeout: new Deadline(() => this.#onServing(uid)),
        ownAddresses: isSelf
          ? { advertised: endpoint.self!.address, bind: endpoint.self!.address }
          : undefined,
        isLinked: true,
        isSubscribed: false,
        isSilent: false,
        isStalled: false,
        isLeaving,
        isConfirmed: false,
      }
      this.#byUid.set(uid, incarnation)
      transport.watch(uid, instance.address)
      this.#subscribe(incarnation)
    }
    incarnation.ownAddresses ??= this.#ownAddresses.get(uid)
    incarnation.instances.add(instance)
    instance.attach(incarnation)
    this.#names?.onAttached(instance, incarnation)
  }

  #detach(instance: Instance, incarnation: Incarnation): void {
    const { transport, redials } = this.#ports
    const { uid, instances } = incarnation
    instance.incarnation = undefined
    instances.delete(instance)
    const [other] = instances
    if (other !== undefined) return transport.watch(uid, other.address)
    this.#byUid.delete(uid)
    if (uid === this.#ports.endpoint.self?.uid) return
    transport.unwatch(uid)
    const association = this.#plane.get(uid)
    // The link of a peer that has had calls is left to the data plane, unless the peer has vanished.
    if (association?.wanted !== true) redials.closeUnneeded(instance.address)
    else if (!association.hasWork && (!association.hasSocket || incarnation.isSilent))
      this.#plane.dials.releaseLink(association)
    if (!incarnation.isLinked) transport.noteRemoved?.(uid)
  }

  #stopDialling(instance: Instance): void {
    const association = this.#dialled.get(instance)?.association
    this.#dialled.delete(instance)
    this.#ports.redials.setRouterDemand(instance.address, undefined)
    if (association === undefined || association.hasWork || association.hasSocket) return
    if (association.uid === '') this.#plane.end(association, 'closed')
    else this.#plane.dials.releaseLink(association)
  }
}

/** `found` has the advertised address. It is undefined if no authenticated process has answered. */
type OnSampled = (found: UniqueAddress | undefined) => void

const DIAL_MAX = 0xffff_ffff

/** Runs the samples of a transport. A *sample* is a handshake that only shows which process answers at an address. */
class SampleDials {
  readonly #running = new Map<number, OnSampled>()
  #dial = 0
  /** The answer to the sample whose end is the next event. */
  #found: UniqueAddress | undefined

  constructor(
    private readonly endpoint: MessagingEndpoint,
    private readonly transport: Pick<Transport, 'sample'>,
  ) {}

  get isSupported(): boolean {
    return this.transport.sample !== undefined
  }

  /** Calls `onSampled` once and later, unless the transport closes. */
  start(address: Address, serverName: string, onSampled: OnSampled): void {
    if (this.endpoint.plane.isClosing) return
    this.#dial = (this.#dial % DIAL_MAX) + 1
    this.#running.set(this.#dial, onSampled)
    this.transport.sample!(address, this.#dial, serverName)
  }

  /** Returns true if the event belongs to a sample, and so concerns nothing else. */
  takes(event: TransportEvent): boolean {
    if (event.type === 'identityChanged' && event.expected === NO_UID) {
      const { self } = this.endpoint
      this.#found = event.actual.uid === self?.uid ? self : event.actual
      return true
    }
    if (event.type !== 'laneFailed' || event.uid !== NO_UID) return false
    const [onSampled, found] = [this.#running.get(event.dial), this.#found]
    this.#running.delete(event.dial)
    this.#found = undefined
    onSampled?.(found)
    return true
  }
}
