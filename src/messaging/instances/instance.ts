/** The state of one address of a transport's routers. `instance-table.ts` has the logic. */
import { type Address, formatAddress, type Uid } from '../../base/address.js'
import type { Deadline } from '../../base/time/deadlines.js'
import type { Member } from '../../membership/model/model.js'

export interface OwnAddresses {
  readonly advertised: Address
  readonly bind: Address
}

/** A watched process. Several addresses may lead to it. */
export interface Incarnation {
  readonly uid: Uid
  readonly nodeId: string
  readonly instances: Set<Instance>
  readonly answerTimeout: Deadline
  /** With TLS: whether its certificate has each of the names that were checked. */
  readonly names: Map<string, boolean>
  /** The addresses in its handshake, once it has been reached at one that it does not advertise. */
  ownAddresses: OwnAddresses | undefined
  isLinked: boolean
  /** On its current link, it has answered the subscription to its shutdown, or has had the time to. */
  isSubscribed: boolean
  /** Its heartbeats are overdue. */
  isSilent: boolean
  /** Its event loop is blocked. */
  isStalled: boolean
  /** It has announced its shutdown. */
  isLeaving: boolean
  /** This node has confirmed that announcement. */
  isConfirmed: boolean
}

export class Instance {
  incarnation: Incarnation | undefined
  /** Why the latest dial has failed, unless it has only timed out. */
  failure: string | undefined
  /** The failure continues until an operator acts, as with a wrong secret. */
  isFailureLasting = false
  /** Defers the search for an incarnation until the current event has been handled. */
  readonly seek: Deadline
  /** The listener of each set of routers, with the name that the set requires of a certificate. */
  readonly listeners = new Map<() => void, string>()
  #member: Member | undefined

  constructor(
    readonly address: Address,
    makeSeek: (instance: Instance) => Deadline,
  ) {
    this.seek = makeSeek(this)
  }

  get isAvailable(): boolean {
    const { incarnation } = this
    return incarnation?.isSubscribed === true && !incarnation.isSilent && !incarnation.isLeaving
  }

  /** True if nothing shows that the address has no instance. It may be starting, slow or cut off. */
  get mayAnswer(): boolean {
    return this.failure === undefined && this.incarnation?.isLeaving !== true
  }

  /** Says why the instance is not available. */
  get problem(): string {
    if (this.incarnation?.isLeaving === true) return 'is shutting down'
    return (
      this.failure ?? (this.incarnation?.isSilent === true ? 'sends no heartbeats' : 'has not answered yet')
    )
  }

  attach(incarnation: Incarnation): void {
    this.incarnation = incarnation
    this.failure = undefined
    this.isFailureLasting = false
    this.changed()
  }

  /** Returns the incarnation as a router sees a member: the same object until something changes. */
  member(hasUniqueName: boolean): Member {
    const { uid, nodeId: own, isSubscribed, isSilent, isLeaving } = this.incarnation!
    const nodeId = hasUniqueName ? own : formatAddress(this.address)
    if (this.#member?.nodeId !== nodeId)
      this.#member = {
        uid,
        nodeId,
        address: this.address,
        roles: [],
        appVersion: '',
        status: isLeaving ? 'leaving' : 'up',
        upNumber: 0,
        metadata: {},
        metadataVersion: 0,
        reachability: isSubscribed && !isSilent ? 'reachable' : 'unreachable',
      }
    return this.#member
  }

  changed(): void {
    this.#member = undefined
    for (const listener of this.listeners.keys()) listener()
  }
}
