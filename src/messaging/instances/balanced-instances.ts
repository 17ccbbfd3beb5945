/**
 * Finds the instances behind a balanced address, and connects to them directly.
 *
 * 1. Samples of the address show *candidates*: incarnations, with their advertised addresses.
 * 2. A sample of the advertised address *verifies* a candidate. Only then is it dialled, so no link is made to another
 *    process. A candidate that fails this is *hidden*, and is verified again after a back-off.
 * 3. A candidate is dropped when it stops or falls silent, or when chance no longer explains its absence from samples.
 * 4. The samples also show the *weights* of the connected instances.
 */
import { type Address, sameAddress, type Uid, type UniqueAddress } from '../../base/address.js'
import { backoffMs } from '../../base/time/delays.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { Instance } from './instance.js'
import type { InstanceTable } from './instance-table.js'
import { INSTANCE_LIMITS, SAMPLE_LIMITS as LIMITS, SAMPLE_LIMITS } from './limits.js'
import { SampleSchedule } from './sample-schedule.js'
import { Weights } from './weights.js'

export interface BalancedPorts {
  readonly endpoint: MessagingEndpoint
  readonly table: InstanceTable
  /** With TLS, the name that every instance's certificate must have. */
  readonly serverName: string
  /** The listener of the instances. It must lead to a call of `update`. */
  readonly onChange: () => void
  random(): number
  /** The number of addresses that the router samples. They share one rate. */
  sampledCount(): number
  /** True while a process is linked through the balanced address. */
  isLinked(): boolean
}

interface Candidate extends UniqueAddress {
  /** Random. If there are too many candidates, those with the lowest ranks are used. */
  readonly rank: number
  /** Set from its verification until it is dropped. */
  instance: Instance | undefined
  state: 'idle' | 'verifying' | 'connecting' | 'connected' | 'leaving'
  /** The verifications and connections that have failed. */
  failures: number
  /** When it may be verified again, or when it must have connected. */
  dueMs: number
}

export class BalancedInstances {
  readonly #census = new Census()
  readonly #weights = new Weights()
  readonly #candidates = new Map<Uid, Candidate>()
  /** The candidates that are not idle. */
  readonly #active = new Set<Candidate>()
  readonly #schedule: SampleSchedule
  /** The answers since a candidate was last new or verified. */
  #quietAnswers = 0
  #isClosed = false

  constructor(
    private readonly address: Address,
    private readonly ports: BalancedPorts,
  ) {
    const { endpoint, table, serverName, random } = ports
    this.#schedule = new SampleSchedule({
      plane: endpoint.plane,
      random,
      isUrgent: () => !this.#has('connected') && !this.#has('connecting') && !ports.isLinked(),
      pauseMs: () => this.#pauseMs(),
      sample: (onEnd) =>
        table.samples.start(address, serverName, (found) => {
          const wasAwaited = this.#schedule.isAwaited
          onEnd(found !== undefined)
          if (this.#isClosed) return
          if (found !== undefined) this.#onAnswer(found)
          if (wasAwaited) ports.onChange()
        }),
    })
  }

  /** The instances at the advertised addresses, without those where another process has answered since. */
  get instances(): Instance[] {
    return [...this.#active].flatMap(({ uid, instance }) =>
      instance !== undefined && (instance.incarnation?.uid ?? uid) === uid ? [instance] : [],
    )
  }

  /** The instances whose weight is not 1. */
  get weights(): ReadonlyMap<Uid, number> {
    return this.#weights.unusual
  }

  /** True while the first round of a search, or a verification, may yet find an instance. */
  get isAwaited(): boolean {
    return this.#schedule.isAwaited || this.#has('verifying')
  }

  /** True if a direct connection is better than the link through the balancer, or may soon be. */
  get isPromising(): boolean {
    if (this.#schedule.isAwaited || this.#has('connecting')) return true
    // A balancer with several processes may send each further connection elsewhere.
    return this.#census.size > 1 && this.#has('verifying')
  }

  get isVerifying(): boolean {
    return this.#has('verifying')
  }

  /**
   * False while the router has instances of its own. A link through the balancer could then reach one of them, and
   * replace its direct link. The link to `linked` stays until its own direct link has replaced it.
   */
  needsFallback(linked?: Uid): boolean {
    if (linked !== undefined && this.#candidates.get(linked)?.state === 'connecting') return true
    if (this.#has('connected')) return false
    const isHidden = ({ state, failures }: Candidate) => state === 'idle' && failures > 0
    return !this.#has('leaving') || [...this.#candidates.values()].some(isHidden)
  }

  /** The link through the balancer has reached a new process. */
  onLinked(found: UniqueAddress): void {
    this.#schedule.awaitRound()
    this.#onAnswer(found)
  }

  /** Follows the changes of the instances. */
  update(): void {
    const nowMs = this.ports.endpoint.plane.nowMs()
    for (const candidate of this.#active) {
      const { uid, instance, state, dueMs } = candidate
      if (instance === undefined) continue
      const { incarnation, failure } = instance
      const isLost = failure !== undefined || (incarnation !== undefined && incarnation.uid !== uid)
      if (state === 'connecting' && (isLost || (nowMs >= dueMs && !instance.isAvailable)))
        this.#hide(candidate)
      else if (isLost || incarnation?.isSilent === true) this.#drop(candidate)
      else if (incarnation?.isLeaving === true) candidate.state = 'leaving'
      else if (instance.isAvailable) candidate.state = 'connected'
      if (state === 'connected' && (candidate.state !== state || !this.#active.has(candidate))) this.#onLoss()
    }
    this.#schedule.plan()
  }

  close(): void {
    this.#isClosed = true
    this.#schedule.stop()
    for (const candidate of this.#active) this.#release(candidate)
  }

  #onAnswer({ uid, nodeId, address }: UniqueAddress): void {
    const { endpoint, random } = this.ports
    const isNew = !this.#candidates.has(uid)
    if (isNew) {
      const unused = { instance: undefined, state: 'idle', failures: 0, dueMs: 0 } as const
      this.#candidates.set(uid, { uid, nodeId, address, rank: random(), ...unused })
    }
    this.#weigh(uid)
    for (const absent of this.#census.count(uid, this.#weights.ratioOf(uid)))
      this.#drop(this.#candidates.get(absent)!)
    this.#quietAnswers = isNew ? 0 : this.#quietAnswers + 1
    if (isNew && this.#census.size <= LIMITS.instancesMax) this.#schedule.search(this.#census.searchSamples)
    const candidate = this.#candidates.get(uid)!
    const isDue = candidate.state === 'idle' && endpoint.plane.nowMs() >= candidate.dueMs
    if (isDue && candidate.rank < (this.#surplus(1)?.rank ?? 1)) this.#verify(candidate)
    for (const one of this.#active)
      if (one.state === 'connected' && this.#census.isDoubtful(one.uid))
        this.#schedule.search(LIMITS.roundSamples)
    this.update()
  }

  #weigh(answered: Uid): void {
    const weights = this.#weights
    const wasUneven = weights.unusual.size > 0
    const used = [...this.#active].flatMap(({ uid, state }) => (state === 'connected' ? uid : []))
    weights.count(answered, used)
    if (weights.isOpen) this.#schedule.search(LIMITS.roundSamples)
    if (wasUneven || weights.unusual.size > 0) this.ports.onChange()
  }

  /** The candidate that must make room for `added` more, if any must. */
  #surplus(added: number): Candidate | undefined {
    const used = [...this.#active].filter(({ state }) => state === 'connecting' || state === 'connected')
    return used.length + added > LIMITS.instancesMax ? used.sort((a, b) => b.rank - a.rank)[0] : undefined
  }

  #verify(candidate: Candidate): void {
    const { table, serverName, onChange } = this.ports
    if (sameAddress(candidate.address, this.address)) return this.#hide(candidate)
    candidate.state = 'verifying'
    this.#active.add(candidate)
    table.samples.start(candidate.address, serverName, (found) => {
      if (!this.#active.has(candidate)) return
      if (found?.uid === candidate.uid) this.#connect(candidate)
      else this.#hide(candidate)
      onChange()
    })
  }

  #connect(candidate: Candidate): void {
    const { endpoint, table, serverName, onChange } = this.ports
    for (const former of this.#active)
      if (former.instance !== undefined && sameAddress(former.address, candidate.address)) this.#drop(former)
    candidate.state = 'connecting'
    candidate.dueMs = endpoint.plane.nowMs() + LIMITS.connectMs
    candidate.instance = table.retain(candidate.address, serverName, onChange)
    this.#quietAnswers = 0
    const surplus = this.#surplus(0)
    if (surplus !== undefined) this.#release(surplus)
  }

  #hide(candidate: Candidate): void {
    const delayMs = backoffMs(LIMITS.verifyAgainMinMs, LIMITS.verifyAgainMaxMs, candidate.failures++)
    candidate.dueMs = this.ports.endpoint.plane.nowMs() + delayMs
    this.#release(candidate)
  }

  #drop(candidate: Candidate): void {
    this.#candidates.delete(candidate.uid)
    this.#census.remove(candidate.uid)
    this.#release(candidate)
  }

  #release(candidate: Candidate): void {
    const { table, onChange } = this.ports
    const { instance } = candidate
    this.#active.delete(candidate)
    candidate.instance = undefined
    candidate.state = 'idle'
    if (instance === undefined) return
    table.release(instance, onChange)
    onChange()
  }

  /** The lost instance may have a replacement. */
  #onLoss(): void {
    this.#schedule.search(this.#census.searchSamples)
    if (!this.#has('connected')) this.#schedule.awaitRound()
  }

  #pauseMs(): number {
    const { sampledCount, isLinked } = this.ports
    const sharedMs = Math.min(LIMITS.pauseMs * Math.max(1, sampledCount()), LIMITS.pauseMaxMs)
    if (this.#has('connected') || this.#has('connecting')) return sharedMs
    if (!this.needsFallback()) return LIMITS.roundMs
    // Without a link, the dials of the balanced address itself find the next process.
    return isLinked()
      ? backoffMs(sharedMs, LIMITS.pauseMaxMs, this.#quietAnswers >> 2)
      : Number.POSITIVE_INFINITY
  }

  #has(state: Candidate['state']): boolean {
    for (const candidate of this.#active) if (candidate.state === state) return true
    return false
  }
}

/**
 * Draws conclusions from the samples of a balanced address. It assumes that the balancer chooses at random among
 * the incarnations that have answered so far. A balancer that takes turns only makes the conclusions safer.
 */
class Census {
  /** The number of each incarnation's latest answer, oldest first, and its share then as a multiple of an even one. */
  readonly #latest = new Map<Uid, { readonly answer: number; readonly ratio: number }>()
  #answers = 0

  get size(): number {
    return this.#latest.size
  }

  /** The number of samples that one more instance would hardly evade. */
  get searchSamples(): number {
    const known = Math.min(Math.max(this.size, 1), SAMPLE_LIMITS.instancesMax)
    return Math.ceil(Math.log(SAMPLE_LIMITS.searchMissChance) / Math.log(known / (known + 1)))
  }

  /** Counts an answer. Removes and returns the incarnations whose absence chance no longer explains. */
  count(uid: Uid, ratio: number): Uid[] {
    this.#latest.delete(uid)
    this.#latest.set(uid, { answer: ++this.#answers, ratio: Math.min(ratio, 1) })
    const absent: Uid[] = []
    for (const one of this.#latest.keys()) {
      const isOverLimit = this.size - absent.length > INSTANCE_LIMITS.addressesMax
      if (isOverLimit || this.#chanceOfAbsence(one) < SAMPLE_LIMITS.forgetChance) absent.push(one)
    }
    for (const one of absent) this.remove(one)
    return absent
  }

  /** Whether the incarnation has been absent for so long that more samples should decide. */
  isDoubtful(uid: Uid): boolean {
    return this.#chanceOfAbsence(uid) < SAMPLE_LIMITS.doubtChance
  }

  remove(uid: Uid): void {
    this.#latest.delete(uid)
  }

  #chanceOfAbsence(uid: Uid): number {
    const { answer = this.#answers, ratio = 1 } = this.#latest.get(uid) ?? {}
    return (1 - ratio / this.size) ** (this.#answers - answer)
  }
}
