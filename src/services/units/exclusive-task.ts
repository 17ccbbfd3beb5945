/** What is no unit, and must be in one place only all the same: it stops when units would, and moves when they may. */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { isUid, type Uid } from '../../core/model/address.js'
import { isSkeinError } from '../../errors.js'
import type { Authority } from '../authority/authority.js'
import type { WorkPermit } from '../authority/permit.js'
import { holdersOf } from './lease-view.js'
import { WORK_LIMITS } from './limits.js'

/** Reserved for it: asks the keeper who may run anything. */
const TOPIC = 'skein:may-run'

export interface TenancyPorts {
  readonly runtime: ServiceRuntime
  readonly permit: WorkPermit
  readonly authority: Authority | undefined
  /** How long others wait with the units of a member that was removed. */
  readonly marginMs: number
  /** Members, and those that were removed and may run on: by the keeper, and undefined on any other node. */
  byKeeper(): readonly Uid[] | undefined
  /** The same by what this node has seen itself; undefined while it has not been a member for long enough. */
  byItself(upForMs: number): readonly Uid[] | undefined
}

/** The locks of this node, as the units see them. */
export interface Tenant {
  /** All exclusive work must stop. `isMember` is false if the incarnation has ended. */
  lost(isMember: boolean): void
  leaseChanged(): void
  /** The node is leaving. Resolves when it holds no lock any more. */
  leave(): Promise<void>
}

export class Tenancy {
  readonly #ports: TenancyPorts
  #tenant: Tenant | undefined

  constructor(ports: TenancyPorts) {
    this.#ports = ports
  }

  /** Something depends on it. */
  get isBegun(): boolean {
    return this.#tenant !== undefined
  }

  /** Nobody can have taken this node for dead. */
  get isSure(): boolean {
    return this.#ports.permit.isValid
  }

  /** For each node that has heard of units: it may become the keeper. */
  serve(): void {
    this.#ports.runtime.cluster.handle(TOPIC, (bytes, { from }) => {
      // Safety: a deposed coordinator does not know the holders that its successor has added.
      const isCurrent = Number(Buffer.from(bytes).toString()) <= (this.#ports.authority?.committed?.term ?? 0)
      const uids = isCurrent && this.isSure ? this.#ports.byKeeper() : undefined
      return JSON.stringify(uids?.includes(from.uid) ? uids : null)
    })
  }

  /** False while leases apply and this node has none. A lock granted then would not be covered by it. */
  get mayClaim(): boolean {
    return !this.#ports.permit.usesLease || this.#ports.authority?.leaseTerm !== undefined
  }

  /** Why exclusive work waits, and what to do. */
  get waitText(): string | undefined {
    return this.#ports.authority?.waitText
  }

  /** False if leases apply and that member can hold none. */
  mayHold(uid: Uid): boolean {
    const record = this.#ports.authority?.record
    return record === undefined || holdersOf(record).has(uid)
  }

  /** Exchanges the ceiling of the fencing tokens with a quorum. Resolves with false if that has failed. */
  async synchronizeCeiling(): Promise<boolean> {
    return (await this.#ports.authority?.synchronizeIndex()) ?? true
  }

  leaseChanged(): void {
    this.#tenant?.leaseChanged()
  }

  async ended(): Promise<void> {
    await this.#tenant?.leave()
  }

  begin(tenant: Tenant): void {
    this.#tenant = tenant
    this.#ports.permit.setInUse(true)
  }

  lose(isMember: boolean): void {
    this.#tenant?.lost(isMember)
  }

  ready(signal: AbortSignal): Promise<void> {
    return this.#ports.permit.ready(signal)
  }

  /** All that may run anything; undefined where that is not known now. */
  async mayRun(): Promise<ReadonlySet<Uid> | undefined> {
    const { cluster } = this.#ports.runtime
    const up = cluster.state.members.filter(({ status }) => status === 'up')
    const { authority, permit } = this.#ports
    const uid = permit.usesLease ? authority?.coordinator : up.sort((a, b) => a.upNumber - b.upNumber)[0]?.uid
    if (uid === undefined) return undefined
    const term = `${authority?.record?.term ?? ''}`
    try {
      const answer = await cluster.request({ uid }, TOPIC, term, { timeoutMs: WORK_LIMITS.wordMs })
      const uids: unknown = JSON.parse(Buffer.from(answer).toString())
      return Array.isArray(uids) && uids.every(isUid) ? new Set(uids) : undefined
    } catch (error) {
      // A keeper of an earlier release does not know the question.
      if (permit.usesLease || !isSkeinError(error) || error.code !== 'ERR_SKEIN_NO_HANDLER') return undefined
      const uids = this.#ports.byItself(this.#ports.marginMs + WORK_LIMITS.laterMs)
      return uids && new Set(uids)
    }
  }
}
