/** Applies what a discovery says about its addresses: their SRV priorities and readiness, and that the service has gone. */
import { type Address, addressKey, type Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import { notesOf } from '../../discovery/endpoint-notes.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { Instance } from './instance.js'
import { INSTANCE_LIMITS } from './limits.js'

interface Origins {
  isCertified(instance: Instance): boolean
  /** The listed address that has led to the instance. */
  listedAt(instance: Instance): Address
  /** The listed addresses that may soon lead to further instances. */
  awaited(): readonly Address[]
}

export class Listing {
  /** The rank of each standby, by its address. All other addresses have rank 0. */
  readonly #ranks = new Map<string, number>()
  /** While the source lists nothing: the only incarnations that may be used. */
  #remaining: ReadonlySet<Uid | undefined> | undefined
  /** Ends the wait for the first preferred instance. */
  readonly #startTimeout: Deadline
  #hasStarted = false

  /** `onChange` is called when time alone has changed the result of `select`. */
  constructor(
    private readonly plane: Pick<MessagingEndpoint['plane'], 'nowMs' | 'set'>,
    onChange: () => void,
  ) {
    this.#startTimeout = new Deadline(() => {
      this.#hasStarted = true
      onChange()
    })
  }

  /** True while the source lists nothing. The platform may then give the old addresses to other services. */
  get isWithdrawn(): boolean {
    return this.#remaining !== undefined
  }

  onListed(addresses: readonly Address[]): void {
    this.#remaining = undefined
    this.#ranks.clear()
    for (const address of addresses) {
      const { srvRank = 0, isUnready = false } = notesOf(address)
      const rank = srvRank + Number(isUnready)
      if (rank > 0) this.#ranks.set(addressKey(address), rank)
    }
  }

  onWithdrawn(instances: Iterable<Instance>): void {
    this.#remaining ??= new Set([...instances].flatMap(({ incarnation }) => incarnation?.uid ?? []))
  }

  admits({ incarnation }: Instance): boolean {
    return this.#remaining?.has(incarnation?.uid) ?? true
  }

  /** Leaves out a standby while an instance of a lower rank can take calls (RFC 2782). */
  select(all: readonly Instance[], { isCertified, listedAt, awaited }: Origins): readonly Instance[] {
    const instances = all.filter((one) => this.admits(one))
    if (this.#ranks.size === 0) return instances
    const rankAt = (address: Address) => this.#ranks.get(addressKey(address)) ?? 0
    const rankOf = (one: Instance) => rankAt(listedAt(one))
    const working = instances.filter(
      (one) => one.isAvailable && !one.incarnation!.isStalled && isCertified(one),
    )
    const rank = Math.min(...working.map(rankOf))
    if (this.#hasStarted || working.length === 0) return instances.filter((one) => rankOf(one) <= rank)
    // A standby may merely have connected first.
    const mayAnswer = [...instances.filter((one) => one.mayAnswer).map(listedAt), ...awaited()]
    this.#hasStarted = !mayAnswer.some((address) => rankAt(address) < rank)
    if (this.#hasStarted) return instances.filter((one) => rankOf(one) <= rank)
    if (this.#startTimeout.index < 0)
      this.plane.set(this.#startTimeout, this.plane.nowMs() + INSTANCE_LIMITS.standbyAfterMs)
    return instances.filter((one) => rankOf(one) < rank)
  }
}
