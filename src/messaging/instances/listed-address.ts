/**
 * One address of a router's targets. The first handshake shows what it is:
 *
 * - If the process has that address as its own, it is the only instance, and nothing is sampled.
 * - Otherwise the address may be balanced, and the router looks for the instances behind it.
 * - If none of those can be dialled directly, the link through the address serves as the *fallback*.
 * - While the process at the address shuts down and the router has no other, it looks for a successor there.
 */

import { type Address, addressKey, sameAddress, type Uid } from '../../base/address.js'
import { inCleanContext } from '../../base/platform/async-context.js'
import { isIP } from '../../base/platform/ip.js'
import { Deadline } from '../../base/time/deadlines.js'
import { backoffMs } from '../../base/time/delays.js'
import { systemLookup } from '../../discovery/system-lookup.js'
import { BalancedInstances, type BalancedPorts } from './balanced-instances.js'
import type { Incarnation, Instance } from './instance.js'
import { SAMPLE_LIMITS as LIMITS, SAMPLE_LIMITS } from './limits.js'
import { SampleSchedule } from './sample-schedule.js'

export interface ListedPorts extends Omit<BalancedPorts, 'isLinked'> {
  readonly hasDns: boolean
}

/** What is known of the process that is linked through the address. */
interface Arrival {
  readonly uid: Uid
  /** Until then, calls wait for a direct connection. */
  waitUntilMs: number
  /** Set while names are resolved, to compare the address with the advertised one. */
  comparing: AbortController | undefined
  isUsable: boolean
}

export class ListedAddress {
  /** The instance at the address itself. Undefined while the router uses those behind it. */
  #own: Instance | undefined
  #arrival: Arrival | undefined
  #balanced: BalancedInstances | undefined
  #search: SuccessorSearch | undefined
  #hasChanged = true

  /** The listener of all instances. Each listed address needs its own, because they may share an instance. */
  readonly listener = (): void => {
    this.#hasChanged = true
    this.ports.onChange()
  }
  readonly #timer = new Deadline(this.listener)

  constructor(
    readonly address: Address,
    private readonly ports: ListedPorts,
  ) {
    this.#own = ports.table.retain(address, ports.serverName, this.listener)
  }

  get isSampled(): boolean {
    return this.#balanced !== undefined
  }

  get instances(): Instance[] {
    const behind = this.#balanced?.instances ?? []
    return this.#own === undefined || this.#isWithheld ? behind : [this.#own, ...behind]
  }

  get weights(): Iterable<readonly [Uid, number]> {
    return this.#balanced?.weights ?? []
  }

  /** True while an instance may appear that `instances` lacks. */
  get isAwaited(): boolean {
    const balanced = this.#balanced
    if (this.#isWithheld || (this.#leaving !== undefined && this.#search?.isAwaited !== false)) return true
    if (balanced === undefined || this.#own?.isFailureLasting || this.#own?.isAvailable) return false
    return this.#hasChanged || balanced.isAwaited
  }

  /** Call it soon after each `onChange`. */
  update(): void {
    if (!this.#hasChanged) return
    this.#hasChanged = false
    this.#balanced?.update()
    const { table, serverName } = this.ports
    const isNeeded = this.#balanced?.needsFallback(this.#own?.incarnation?.uid) ?? true
    if (isNeeded !== (this.#own !== undefined)) {
      if (isNeeded) this.#own = table.retain(this.address, serverName, this.listener)
      else this.#releaseOwn()
      this.listener()
    }
    const incarnation = this.#own?.incarnation
    if (incarnation === undefined) return this.#endArrival()
    if (incarnation.uid !== this.#arrival?.uid) this.#onArrival(incarnation)
    this.#decide(this.#arrival!)
  }

  /** Call it after each `update`. `isUrgent` is true if the router has no available instance. */
  seekSuccessor(isUrgent: boolean): void {
    const leaving = this.#leaving
    // The end of its link would tell the instance that no call is in transit, so the confirmation must come first.
    const mayConfirm = leaving?.isLinked && !leaving.isConfirmed && !leaving.isSilent && !leaving.isStalled
    const wanted = isUrgent && !mayConfirm ? leaving : undefined
    if (wanted === this.#search?.leaving) return
    this.#search?.stop()
    const onFound = () => {
      if (this.#leaving === wanted) this.ports.table.displace(this.#own!)
    }
    this.#search = wanted && new SuccessorSearch(this.address, wanted, this.ports, onFound)
  }

  close(): void {
    this.#search?.stop()
    this.#releaseOwn()
    this.#balanced?.close()
  }

  /** The other process at the address itself, if it shuts down. */
  get #leaving(): Incarnation | undefined {
    const { endpoint, table } = this.ports
    const incarnation = this.#own?.incarnation
    const isOther = table.samples.isSupported && incarnation?.uid !== endpoint.self?.uid
    return isOther && incarnation?.isLeaving === true ? incarnation : undefined
  }

  /** Calls must not use a link through a balancer yet, because their lanes could reach other processes. */
  get #isWithheld(): boolean {
    const incarnation = this.#own?.incarnation
    if (incarnation === undefined || !this.#isIndirect(incarnation)) return false
    return this.#arrival?.uid !== incarnation.uid || !this.#arrival.isUsable
  }

  #isIndirect({ ownAddresses }: Incarnation): boolean {
    if (ownAddresses === undefined || !this.ports.table.samples.isSupported) return false
    return (
      !sameAddress(ownAddresses.advertised, this.address) && !sameAddress(ownAddresses.bind, this.address)
    )
  }

  #onArrival(incarnation: Incarnation): void {
    const { hasDns } = this.ports
    this.#endArrival()
    const arrival: Arrival = { uid: incarnation.uid, waitUntilMs: 0, comparing: undefined, isUsable: false }
    this.#arrival = arrival
    if (!this.#isIndirect(incarnation)) return this.#useAlone(arrival)
    const pair = [this.address, incarnation.ownAddresses!.advertised] as const
    const mayBeAlias = hasDns && pair[0].port === pair[1].port && pair.some(({ host }) => isIP(host) === 0)
    if (!mayBeAlias) return this.#sample(incarnation)
    const comparing = new AbortController()
    arrival.comparing = comparing
    this.#waitFor(SAMPLE_LIMITS.lookupWaitMs)
    inCleanContext(() => {
      void resolveAlike(...pair, comparing.signal).then((isAlias) => {
        if (arrival.comparing !== comparing) return
        arrival.comparing = undefined
        if (isAlias) this.#useAlone(arrival)
        else this.#sample(incarnation)
        this.listener()
      })
    })
  }

  #useAlone(arrival: Arrival): void {
    arrival.isUsable = true
    this.#balanced?.close()
    this.#balanced = undefined
  }

  #sample({ uid, nodeId, ownAddresses }: Incarnation): void {
    const isLinked = () => this.#own?.incarnation !== undefined
    this.#balanced ??= new BalancedInstances(this.address, {
      ...this.ports,
      onChange: this.listener,
      isLinked,
    })
    this.#balanced.onLinked({ uid, nodeId, address: ownAddresses!.advertised })
    this.#waitFor(SAMPLE_LIMITS.verifyWaitMs)
  }

  #waitFor(ms: number): void {
    const { plane } = this.ports.endpoint
    this.#arrival!.waitUntilMs = plane.nowMs() + ms
    plane.set(this.#timer, this.#arrival!.waitUntilMs)
  }

  /** No call waits long for a lookup or a verification, which may never be answered. */
  #decide(arrival: Arrival): void {
    if (arrival.isUsable) return
    const balanced = this.#balanced
    const { plane } = this.ports.endpoint
    const isOpen = arrival.comparing !== undefined || balanced?.isVerifying === true
    if (balanced?.isPromising === true || (isOpen && plane.nowMs() < arrival.waitUntilMs)) return
    arrival.isUsable = true
    this.listener()
  }

  #endArrival(): void {
    const arrival = this.#arrival
    if (arrival === undefined) return
    this.#arrival = undefined
    arrival.comparing?.abort()
    arrival.comparing = undefined
    this.ports.endpoint.plane.clear(this.#timer)
  }

  #releaseOwn(): void {
    const { table } = this.ports
    const own = this.#own
    this.#own = undefined
    if (own !== undefined && this.isSampled) table.releaseBalanced(own, this.listener)
    else if (own !== undefined) table.release(own, this.listener)
    this.#endArrival()
  }
}

/** Whether the two addresses resolve to a common one. False if a lookup fails. */
async function resolveAlike(a: Address, b: Address, signal: AbortSignal): Promise<boolean> {
  const keysOf = async (address: Address) => {
    const found = isIP(address.host) === 0 ? await systemLookup(address).lookup(signal) : [address]
    return found.map(({ host }) => addressKey({ host, port: address.port }))
  }
  try {
    const [first, second] = await Promise.all([keysOf(a), keysOf(b)])
    return first.some((key) => second.includes(key))
  } catch {
    return false
  }
}

/** Samples the address of an instance that shuts down, because a proxy may already lead to its successor. */
class SuccessorSearch {
  readonly #schedule: SampleSchedule
  #samples = 0
  #isStopped = false

  /** `onFound` is called once another process has answered. */
  constructor(
    address: Address,
    readonly leaving: Incarnation,
    { endpoint, table, serverName, random, onChange }: Omit<BalancedPorts, 'isLinked'>,
    onFound: () => void,
  ) {
    this.#schedule = new SampleSchedule({
      plane: endpoint.plane,
      random,
      isUrgent: () => true,
      pauseMs: () => backoffMs(LIMITS.roundMs, LIMITS.pauseMs, this.#samples >> 3),
      sample: (onEnd) =>
        table.samples.start(address, serverName, (found) => {
          const wasAwaited = this.isAwaited
          this.#samples += 1
          onEnd(found !== undefined)
          if (this.#isStopped) return
          if (found !== undefined && found.uid !== leaving.uid) onFound()
          else if (wasAwaited) onChange()
        }),
    })
    this.#schedule.awaitRound()
  }

  /** True until the first round has ended. */
  get isAwaited(): boolean {
    return this.#schedule.isAwaited
  }

  stop(): void {
    this.#isStopped = true
    this.#schedule.stop()
  }
}
