/**
 * Schedules discovery lookups and probes of contact points, without I/O. If a contact point names members,
 * the node joins through them (F1 in docs/internals/rules.md). Otherwise the coordinator passes addresses and
 * preconditions to the membership machine, which decides on founding as it does with seeds
 * (`membership/founding/founding.ts`).
 */
import {
  type Address,
  compareAddress,
  formatAddress,
  sameAddress,
  type UniqueAddress,
} from '../../base/address.js'
import { backoffMs } from '../../base/time/delays.js'
import { type Asker, type ContactAnswer, incarnationsIn } from './contact.js'
import { type ContactPoint, ContactPoints } from './contact-points.js'
import type { BootstrapEffect, BootstrapInput } from './coordinator-io.js'
import { BOOTSTRAP_LIMITS } from './limits.js'
import type { ResolvedBootstrapOptions } from './options.js'
import type { Waiting } from './waiting.js'

export interface CoordinatorSettings extends Omit<ResolvedBootstrapOptions, 'discovery' | 'allowPlainHttp'> {
  /** The nodeIds of the members of the last cluster. */
  readonly remembered?: readonly string[]
  readonly cluster: string
  readonly self: UniqueAddress
  readonly random: () => number
}

/** The minimum time between the starts of two lookups. */
const LOOKUP_GAP_MS = 100

export class Coordinator {
  readonly #points: ContactPoints
  #isOver = false
  #publishedJson = ''
  #startedMs: number | undefined
  #listChangedMs = 0
  #firstListMs: number | undefined
  #firstProbesEndMs = 0
  #evaluatedMs = Number.POSITIVE_INFINITY
  #isLookingUp = false
  /** Discovery has reported a change since the latest lookup began. */
  #isLookupStale = false
  #lookupDueMs = 0
  #lookedUpMs = Number.NEGATIVE_INFINITY
  #lookupFailures = 0
  /** Empty if the latest lookup succeeded. */
  #lookupFault = 'not looked up yet'
  #waiting: Waiting = { for: 'discovery', fault: 'not looked up yet' }
  #reportedWait: Waiting['for'] | undefined
  #effects: BootstrapEffect[] = []

  constructor(private readonly settings: CoordinatorSettings) {
    this.#points = new ContactPoints(settings)
  }

  /** Applies the inputs and does what is due. Call it without inputs at `nextDeadline`. */
  handle(inputs: readonly BootstrapInput[], nowMs: number): readonly BootstrapEffect[] {
    if (this.#startedMs === undefined) this.#start(nowMs)
    for (const input of inputs) this.#applyInput(input, nowMs)
    // Incoming probes are the most frequent input, and cannot change the decision.
    const hasChanges = nowMs >= this.#decisionDueMs() || inputs.some(({ type }) => type !== 'asked')
    if (!this.#isOver && hasChanges) this.#decide(nowMs)
    if (!this.#isOver) this.#startDueRequests(nowMs)
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  nextDeadline(): number | undefined {
    if (this.#isOver || this.#startedMs === undefined) return undefined
    return Math.min(
      this.#points.nextDueMs(),
      this.#isLookingUp ? Number.POSITIVE_INFINITY : this.#lookupDueMs,
      this.#decisionDueMs(),
    )
  }

  /** Undefined once the search is over. */
  get waiting(): Waiting | undefined {
    return this.#isOver ? undefined : this.#waiting
  }

  contactPoints(): readonly Readonly<ContactPoint>[] {
    return this.#points.all()
  }

  /** This node's answer to a probe while it is no member. */
  answer(): ContactAnswer {
    const { cluster, self, newClusterEnabled } = this.settings
    return { cluster, ...self, members: [], mayFound: newClusterEnabled && !this.#isOver }
  }

  #start(nowMs: number): void {
    this.#startedMs = nowMs
    this.#lookupDueMs = nowMs
    this.#listChangedMs = nowMs
    this.#publish(nowMs)
  }

  /** When the stable margin, the wait for first probes or the timeout ends. */
  #decisionDueMs(): number {
    const { stableMarginMs, timeoutMs } = this.settings
    const stableAtMs = this.#listChangedMs + stableMarginMs
    const endMs = (this.#startedMs as number) + timeoutMs
    return Math.min(
      this.#evaluatedMs < stableAtMs ? stableAtMs : Number.POSITIVE_INFINITY,
      this.#awaitsFirstProbes(this.#evaluatedMs) ? this.#firstProbesEndMs : Number.POSITIVE_INFINITY,
      timeoutMs === 0 ? Number.POSITIVE_INFINITY : endMs,
    )
  }

  #applyInput(input: BootstrapInput, nowMs: number): void {
    if (this.#isOver) return
    switch (input.type) {
      case 'found':
        return this.#lookupSucceeded(input.contactPoints, nowMs)
      case 'lookupFailed':
        return this.#lookupFailed(input.fault, nowMs)
      case 'discoveryChanged':
        this.#isLookupStale = true
        this.#lookupDueMs = nowMs
        return
      case 'answered':
        return this.#answered(input.contactPoint, input.answer, nowMs)
      case 'silent': {
        const point = this.#points.get(input.contactPoint)
        if (point?.isAsked === true) this.#points.failed(point, input.fault, nowMs, input.isRejected)
        return
      }
      case 'asked':
        return this.#probedBy(input.by)
      case 'seedsGiven': {
        const { address } = this.settings.self
        const isOwn = input.seeds.every((seed) => sameAddress(seed, address))
        return this.#conclude(isOwn ? 'found' : 'join', input.seeds, nowMs)
      }
    }
  }

  #lookupSucceeded(contactPoints: readonly Address[], nowMs: number): void {
    const { random, lookupIntervalMs, probeTimeoutMs } = this.settings
    this.#isLookingUp = false
    this.#lookupFailures = 0
    this.#lookupFault = ''
    this.#planLookup(nowMs + Math.max(lookupIntervalMs, this.#points.intervalMs()) * (1 + 0.2 * random()))
    const { gone, hasChanged } = this.#points.replace(contactPoints, nowMs)
    if (hasChanged) this.#listChangedMs = nowMs
    this.#firstListMs ??= nowMs
    // A list that keeps gaining silent contact points must not extend the wait forever.
    this.#firstProbesEndMs =
      Math.min(this.#listChangedMs, this.#firstListMs + probeTimeoutMs) + probeTimeoutMs
    for (const { address } of gone) this.#effects.push({ type: 'disconnect', contactPoint: address })
  }

  /** Keeps the previous list, which still serves for joining but not for founding. */
  #lookupFailed(fault: string, nowMs: number): void {
    const { random, lookupIntervalMs } = this.settings
    this.#isLookingUp = false
    this.#lookupFailures += 1
    this.#lookupFault = fault
    const ceilingMs = Math.max(lookupIntervalMs, BOOTSTRAP_LIMITS.lookupBackoffMaxMs)
    const delayMs = backoffMs(lookupIntervalMs, ceilingMs, this.#lookupFailures - 1)
    this.#planLookup(nowMs + delayMs * (0.5 + 0.5 * random()))
  }

  #planLookup(dueMs: number): void {
    this.#lookupDueMs = this.#isLookupStale ? Math.min(dueMs, this.#lookedUpMs + LOOKUP_GAP_MS) : dueMs
  }

  #answered(address: Address, answer: ContactAnswer, nowMs: number): void {
    const point = this.#points.get(address)
    if (point?.isAsked !== true) return
    const { cluster, self } = this.settings
    if (answer.cluster !== cluster) {
      this.#points.failed(point, `it belongs to cluster ${answer.cluster}`, nowMs)
      this.#effects.push({ type: 'disconnect', contactPoint: address })
      return
    }
    this.#points.answered(point, answer, nowMs)
    point.isSelf = answer.uid === self.uid
    if (point.isSelf || !point.isOpen) this.#effects.push({ type: 'disconnect', contactPoint: address })
  }

  /** Probes the sender soon. For an unknown sender, retries the silent contact points and the lookup. */
  #probedBy(by: Asker | undefined): void {
    const { lookupIntervalMs, self } = this.settings
    if (by === undefined || by.uid === self.uid) return
    const others = this.#points.others()
    const known = others.find(
      ({ address, answer }) => answer?.uid === by.uid || formatAddress(address) === by.contactPoint,
    )
    if (known !== undefined) {
      // Without this condition, two nodes would trigger each other's probes forever.
      if (known.answer === undefined || by.isMember) this.#points.hasten(known, 0)
      return
    }
    for (const point of others)
      if (point.failures > 0) this.#points.hasten(point, this.#points.intervalMs() / 2)
    this.#lookupDueMs = Math.min(this.#lookupDueMs, this.#lookedUpMs + lookupIntervalMs / 2)
  }

  #decide(nowMs: number): void {
    const members = this.#seedsFromAnswers(nowMs)
    if (members.length > 0) return this.#conclude('join', members, nowMs)
    const { timeoutMs } = this.settings
    this.#evaluatedMs = nowMs
    const founder = this.#expectedFounder(nowMs)
    this.#points.expectFounder(founder === this.settings.self ? undefined : founder?.uid)
    const waiting = this.#unmetPrecondition(founder, nowMs)
    this.#publish(nowMs, waiting.for === 'founder' || this.#isStable(nowMs), waiting.for)
    this.#waiting = waiting
    if (timeoutMs > 0 && nowMs >= (this.#startedMs as number) + timeoutMs) {
      this.#effects.push({ type: 'gaveUp', waiting })
      this.#end()
    } else this.#report(waiting)
  }

  #isStable(nowMs: number): boolean {
    const stableAtMs = this.#listChangedMs + this.settings.stableMarginMs
    return this.#lookupFault === '' && nowMs >= stableAtMs && !this.#awaitsFirstProbes(nowMs)
  }

  /** F2: a former member may need no answer, but a pending first probe can still find a cluster. */
  #awaitsFirstProbes(atMs: number): boolean {
    return atMs < this.#firstProbesEndMs && this.#points.hasUnasked()
  }

  /** Seeds from all answers, round robin. An earlier incarnation may still be listed at the own address. */
  #seedsFromAnswers(nowMs: number): readonly Address[] {
    const lists = this.#points.fresh(nowMs).map(({ members }) => members)
    const named = new Map<string, Address>()
    for (let rank = 0; rank < BOOTSTRAP_LIMITS.membersNamedMax; rank++)
      for (const list of lists) {
        const member = list[rank]
        if (member === undefined || sameAddress(member, this.settings.self.address)) continue
        if (named.size < BOOTSTRAP_LIMITS.membersNamedMax) named.set(formatAddress(member), member)
      }
    return [...named.values()]
  }

  /** Passes the addresses and the preconditions to the membership machine, if they have changed. */
  #publish(nowMs: number, isStable = false, waitsFor?: Waiting['for']): void {
    const { stableMarginMs, newClusterEnabled } = this.settings
    // The machine dials candidates. That would waste sockets while too few contact points answer.
    const nodes =
      waitsFor === 'contactPoints' && this.settings.remembered?.[0] === undefined
        ? []
        : this.#nonMembers(nowMs)
    const candidates = nodes.flatMap(({ mayFound, address }) => (mayFound ? address : []))
    const isRejected = this.#points.silent(nowMs).some((point) => point.failures > 0 && point.isRejected)
    const ofMembers = this.#points.fresh(nowMs).filter(({ members }) => members.length > 0)
    const discovered = {
      candidates,
      incarnations: [...nodes.filter(({ mayFound }) => mayFound), ...ofMembers].flatMap(incarnationsIn),
      isStable: isStable && newClusterEnabled,
      isCandidate: waitsFor === 'stability' && this.#expectedFounder(nowMs) === this.settings.self,
      isComplete: waitsFor === 'founder',
      isRejected,
      stableMarginMs,
    }
    const text = JSON.stringify(discovered)
    if (text !== this.#publishedJson) this.#effects.push({ type: 'discovered', discovered })
    this.#publishedJson = text
  }

  /** The first precondition that is not met; `founder` if all are. */
  #unmetPrecondition(founder: UniqueAddress | undefined, nowMs: number): Waiting {
    const { requiredContactPoints: required, stableMarginMs, contactAllPoints, self } = this.settings
    if (this.#lookupFault !== '') return { for: 'discovery', fault: this.#lookupFault }
    const nodes = [self, ...this.#nonMembers(nowMs)]
    const silent = this.#points.silent(nowMs).map(({ address, fault }) => ({ address, fault }))
    if (nodes.length < required) {
      const present = new Set(nodes.map(({ nodeId }) => nodeId))
      const missing = this.settings.remembered?.filter((nodeId) => !present.has(nodeId)) ?? []
      if (missing.length > 0 && this.settings.newClusterEnabled) return { for: 'lastMembers', missing }
      return { for: 'contactPoints', answering: nodes.length, required, silent }
    }
    const remainingMs = Math.ceil(this.#listChangedMs + stableMarginMs - nowMs)
    if (remainingMs > 0) return { for: 'stability', remainingMs }
    if (contactAllPoints && silent.length > 0) return { for: 'silent', silent }
    return founder === undefined ? { for: 'cluster' } : { for: 'founder', founder: founder.address }
  }

  /** The node with the lowest address that may form a cluster, once enough nodes answer. */
  #expectedFounder(nowMs: number): UniqueAddress | undefined {
    const { self, newClusterEnabled, requiredContactPoints } = this.settings
    const others = this.#nonMembers(nowMs)
    if (others.length + 1 < requiredContactPoints) return undefined
    const candidates = [...others.filter(({ mayFound }) => mayFound), ...(newClusterEnabled ? [self] : [])]
    return candidates.sort((a, b) => compareAddress(a.address, b.address))[0]
  }

  #nonMembers(nowMs: number): readonly ContactAnswer[] {
    return this.#points.fresh(nowMs).filter(({ members }) => members.length === 0)
  }

  #startDueRequests(nowMs: number): void {
    if (!this.#isLookingUp && nowMs >= this.#lookupDueMs) {
      this.#isLookingUp = true
      this.#isLookupStale = false
      this.#lookedUpMs = nowMs
      this.#effects.push({ type: 'lookUp' })
    }
    for (const point of this.#points.due(nowMs)) {
      this.#points.asked(point, nowMs)
      this.#effects.push({ type: 'ask', contactPoint: point.address })
    }
  }

  #conclude(decision: 'found' | 'join', seeds: readonly Address[], nowMs: number): void {
    this.#publish(nowMs)
    this.#effects.push({ type: 'decided', decision, seeds })
    this.#end()
  }

  /** Reports each new kind of wait, but not the wait for the first lookup or the first probes. */
  #report(waiting: Waiting): void {
    if (this.#reportedWait === waiting.for) return
    const wantsAnswers = waiting.for === 'contactPoints' || waiting.for === 'lastMembers'
    if (wantsAnswers && this.#points.hasUnasked()) return
    if (waiting.for === 'discovery' && this.#lookupFailures === 0) return
    if (waiting.for === 'founder' && waiting.founder === this.settings.self.address) return
    this.#reportedWait = waiting.for
    this.#effects.push({ type: 'waits', waiting })
  }

  #end(): void {
    this.#isOver = true
    for (const { address } of this.#points.all())
      this.#effects.push({ type: 'disconnect', contactPoint: address })
    this.#effects.push({ type: 'over' })
  }
}
