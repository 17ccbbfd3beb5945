/**
 * With TLS, ensures that a router uses only processes whose certificate has the name that the router was given.
 *
 * A process has one link, which routers with different names may share, and which may be older than the router.
 * A probe checks each name that the link's own dial has not: it completes a handshake, and leaves the link alone.
 * The transport checks one name per address, so the probes of an incarnation run one at a time.
 */
import { type Address, addressKey, type Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { Transport } from '../../transport/transport.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { Incarnation, Instance } from './instance.js'
import { INSTANCE_LIMITS } from './limits.js'

interface Check {
  readonly incarnation: Incarnation
  readonly instance: Instance
  readonly name: string
}

export class ServerNames {
  /** The name that the transport checks at each address, unless it is the host. */
  readonly #current = new Map<string, string>()
  /** The name under which all dials to an instance without an incarnation have started. */
  readonly #dialledAs = new WeakMap<Instance, string>()
  /** The incarnation that such a dial has reached. A link that the peer has dialled certifies no name. */
  readonly #reached = new WeakMap<Instance, Uid>()
  readonly #checks = new Map<Uid, Check>()
  /** Released addresses that keep their name while they are linked, because calls may need new lanes. */
  readonly #kept = new Map<Uid, Address>()

  constructor(
    private readonly endpoint: MessagingEndpoint,
    private readonly transport: Transport,
    private readonly isInUse: (address: Address) => boolean,
  ) {}

  /** Starts the next check, or else selects the name for the dials to the instance. */
  update(instance: Instance): void {
    const { address, incarnation } = instance
    if (incarnation !== undefined && this.#checks.has(incarnation.uid)) return
    const names = [...instance.listeners.values()]
    // This node needs no certificate to call itself.
    if (incarnation !== undefined && incarnation.uid === this.endpoint.self?.uid)
      for (const name of names) incarnation.names.set(name, true)
    const unchecked = names.find((name) => incarnation?.isLinked === true && !incarnation.names.has(name))
    const certified = names.find((name) => incarnation?.names.get(name) === true)
    const possible = names.find((name) => incarnation?.names.get(name) !== false)
    // If no router can use the process, direct calls to the address may.
    const name = unchecked ?? certified ?? possible ?? address.host
    if (this.#dialledAs.get(instance) !== name) this.#dialledAs.delete(instance)
    this.#set(address, name)
    if (unchecked === undefined) return
    this.#checks.set(incarnation!.uid, { incarnation: incarnation!, instance, name })
    this.transport.probe(incarnation!.uid, address)
  }

  onFirstDial(instance: Instance): void {
    this.#dialledAs.set(instance, this.#nameAt(instance.address))
    this.#reached.delete(instance)
  }

  onDialled(instance: Instance, uid: Uid): void {
    this.#reached.set(instance, uid)
  }

  onAttached(instance: Instance, { uid, names }: Incarnation): void {
    const dialledAs = this.#dialledAs.get(instance)
    this.#dialledAs.delete(instance)
    if (dialledAs !== undefined && this.#reached.get(instance) === uid) names.set(dialledAs, true)
    this.update(instance)
  }

  /** `current` is the watched incarnation, which is another object if the routers were reopened meanwhile. */
  onProbed(uid: Uid, isAlive: boolean, current: Incarnation | undefined): void {
    const check = this.#checks.get(uid)
    if (check === undefined) return
    this.#checks.delete(uid)
    const { incarnation, instance, name } = check
    // After a release, the probe may have checked another name.
    if (instance.incarnation === incarnation && this.#nameAt(instance.address) === name) {
      incarnation.names.set(name, isAlive)
      if (!isAlive) this.#checkLater(incarnation, name)
    }
    for (const one of new Set([instance, ...(current?.instances ?? [])])) {
      if (one.listeners.size > 0) this.update(one)
      one.changed()
    }
  }

  /** No router uses the instance any more. `incarnation` is the one that it had. */
  release({ address }: Instance, incarnation: Incarnation | undefined): void {
    const isCertified = incarnation?.names.get(this.#nameAt(address)) === true
    if (isCertified && incarnation.isLinked && !this.#kept.has(incarnation.uid))
      this.#kept.set(incarnation.uid, address)
    else this.#set(address, address.host)
  }

  onLinkDown(uid: Uid): void {
    const address = this.#kept.get(uid)
    this.#kept.delete(uid)
    if (address !== undefined && !this.isInUse(address)) this.#set(address, address.host)
  }

  /** The probe may have timed out, and the process may get a new certificate. */
  #checkLater(incarnation: Incarnation, name: string): void {
    const { plane } = this.endpoint
    const again = new Deadline(() => {
      if (incarnation.names.get(name) === false) incarnation.names.delete(name)
      for (const instance of incarnation.instances) this.update(instance)
    })
    plane.set(again, plane.nowMs() + INSTANCE_LIMITS.nameRecheckMs)
  }

  #nameAt(address: Address): string {
    return this.#current.get(addressKey(address)) ?? address.host
  }

  #set(address: Address, name: string): void {
    if (name === this.#nameAt(address)) return
    if (name === address.host) this.#current.delete(addressKey(address))
    else this.#current.set(addressKey(address), name)
    this.transport.setServerName?.(address, name === address.host ? '' : name)
  }
}
