/**
 * Decides whether a node joins a cluster or founds one, by what its contact points say. A machine without I/O like that of
 * membership: inputs in, effects out, one deadline; time and randomness are handed in.
 *
 * A cluster is founded by the node of the lowest address, once enough nodes answer, once discovery has stood still, and once as
 * many nodes as are required would have *it* found the cluster. Each node names one founder at a time (`Ballot`): where the required
 * ones are a majority, no two nodes have enough of them at once, whatever discovery tells whom. The lowest address alone, Akka's
 * rule, does not give that where nodes see different lists.
 */
import {
  type Address,
  compareAddress,
  formatAddress,
  sameAddress,
  type Uid,
  type UniqueAddress,
} from '../core/model/address.js'
import { Ballot, type Candidate } from './ballot.js'
import type { Asker, ContactAnswer } from './contact.js'
import { type ContactPoint, ContactPoints } from './contact-points.js'
import type { BootstrapEffect, BootstrapInput } from './coordinator-io.js'
import { BOOTSTRAP_LIMITS } from './limits.js'
import { Recollection, type RecollectionSettings } from './recollection.js'
import type { Waiting } from './waiting.js'

export interface CoordinatorSettings extends RecollectionSettings {
  readonly cluster: string
  readonly self: UniqueAddress
  readonly requiredContactPoints: number
  readonly contactAllPoints: boolean
  readonly stableMarginMs: number
  readonly probeIntervalMs: number
  readonly probeTimeoutMs: number
  readonly lookupIntervalMs: number
  /** 0: for ever. */
  readonly timeoutMs: number
  readonly random: () => number
}

/** A founder asks those that do not agree yet so many times in an interval. */
const CANVASSES = 10
/** Between the beginnings of lookups, where discovery has news during each. */
const LOOKUP_GAP_MS = 100

export class Coordinator {
  readonly #settings: CoordinatorSettings
  readonly #points: ContactPoints
  readonly #ballot: Ballot
  readonly #recollection: Recollection
  #phase: 'deciding' | 'decided' | 'telling' | 'over' = 'deciding'
  #startedMs: number | undefined
  #changedMs = 0
  #isLookingUp = false
  /** Discovery has had news since the last lookup began. */
  #isLookupStale = false
  #lookupDueMs = 0
  #lookedUpMs = Number.NEGATIVE_INFINITY
  #lookupFailures = 0
  #lookupFault = 'not looked up yet'
  #waiting: Waiting = { for: 'discovery', fault: 'not looked up yet' }
  #reported: Waiting['for'] | undefined
  #effects: BootstrapEffect[] = []

  constructor(settings: CoordinatorSettings) {
    this.#settings = settings
    this.#points = new ContactPoints(settings)
    this.#recollection = new Recollection(settings)
    this.#ballot = new Ballot(settings.self.uid, ({ address }) => {
      const point = this.#points.others().find(({ answer }) => answer && sameAddress(answer.address, address))
      return point && { askedMs: point.heardMs, founder: point.answer?.founder }
    })
  }

  /** Takes inputs, then does what is due. Without inputs it is the call for `nextDeadline`. */
  handle(inputs: readonly BootstrapInput[], nowMs: number): readonly BootstrapEffect[] {
    if (this.#startedMs === undefined) this.#start(nowMs)
    for (const input of inputs) this.#take(input, nowMs)
    // Being asked changes nothing that a decision rests on, and happens most of all.
    const hasNews = nowMs >= this.#decisionDueMs() || inputs.some(({ type }) => type !== 'asked')
    if (this.#phase === 'deciding' && hasNews) this.#decide(nowMs)
    if (this.#phase === 'deciding') this.#ask(nowMs)
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  nextDeadline(): number | undefined {
    if (this.#phase !== 'deciding' || this.#startedMs === undefined) return undefined
    return Math.min(
      this.#points.nextDueMs(),
      this.#isLookingUp ? Number.POSITIVE_INFINITY : this.#lookupDueMs,
      this.#decisionDueMs(),
    )
  }

  /** What it waits for; as long as it does. */
  get waiting(): Waiting | undefined {
    return this.#phase === 'deciding' ? this.#waiting : undefined
  }

  contactPoints(): readonly Readonly<ContactPoint>[] {
    return this.#points.all()
  }

  /** What this node answers at its own contact point while it belongs to no cluster. */
  answer(nowMs: number): ContactAnswer {
    const { cluster, self, newClusterEnabled } = this.#settings
    // A founder stands by its word until it can name itself as a member; whoever joins elsewhere is no candidate.
    const isOutside = this.#phase !== 'over'
    const founder =
      this.#phase === 'deciding'
        ? this.#ballot.tell(this.#choice(nowMs), nowMs, this.#points.wordLifeMs())
        : self.uid
    return {
      cluster,
      ...self,
      members: [],
      mayFound: newClusterEnabled && isOutside,
      founder: isOutside ? founder : undefined,
      ...(this.#recollection.goesByMemory && { goesByMemory: true }),
    }
  }

  #start(nowMs: number): void {
    this.#startedMs = nowMs
    this.#lookupDueMs = nowMs
    this.#changedMs = nowMs
    this.#recollect(nowMs)
  }

  /** When time alone can change what is decided. */
  #decisionDueMs(): number {
    const { stableMarginMs, timeoutMs } = this.#settings
    const stableAtMs = this.#changedMs + stableMarginMs
    const endMs = (this.#startedMs as number) + timeoutMs
    return Math.min(
      this.#waiting.for === 'stability' ? stableAtMs : Number.POSITIVE_INFINITY,
      timeoutMs === 0 ? Number.POSITIVE_INFINITY : endMs,
    )
  }

  #take(input: BootstrapInput, nowMs: number): void {
    if (this.#phase === 'telling') return this.#told(input, nowMs)
    if (this.#phase === 'decided' && input.type === 'founded') return this.#tell(nowMs)
    // Until it has founded the cluster, a founder still takes the answers that are under way: else it would tell nobody who gave one.
    const isAwaited = this.#phase === 'decided' && (input.type === 'answered' || input.type === 'silent')
    if (this.#phase !== 'deciding' && !isAwaited) return
    switch (input.type) {
      case 'found':
        return this.#found(input.contactPoints, nowMs)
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
        if (point?.isAsked === true) this.#points.failed(point, input.fault, nowMs)
        return
      }
      case 'asked':
        return this.#asked(input.by)
      case 'told': {
        // An operator may have this node found the cluster, whoever is missing.
        const { address } = this.#settings.self
        const isOwn = input.seeds.every((seed) => sameAddress(seed, address))
        return this.#conclude(isOwn ? 'found' : 'join', input.seeds)
      }
    }
  }

  #found(contactPoints: readonly Address[], nowMs: number): void {
    const { random, lookupIntervalMs } = this.#settings
    this.#isLookingUp = false
    this.#lookupFailures = 0
    this.#lookupFault = ''
    this.#planLookup(nowMs + Math.max(lookupIntervalMs, this.#points.intervalMs()) * (1 + 0.2 * random()))
    // Whoever was named as the founder may have founded a cluster meanwhile, though discovery has forgotten it.
    const { gone, hasChanged } = this.#points.replace(contactPoints, this.#ballot.named, nowMs)
    if (hasChanged) this.#changedMs = nowMs
    for (const { address } of gone) this.#effects.push({ type: 'hangUp', contactPoint: address })
  }

  /** What was known is kept: it is good for joining, though not for founding. */
  #lookupFailed(fault: string, nowMs: number): void {
    const { random, lookupIntervalMs } = this.#settings
    this.#isLookingUp = false
    this.#lookupFailures += 1
    this.#lookupFault = fault
    const ceilingMs = Math.max(lookupIntervalMs, BOOTSTRAP_LIMITS.lookupBackoffMaxMs)
    const backoffMs = Math.min(ceilingMs, lookupIntervalMs * 2 ** Math.min(this.#lookupFailures - 1, 32))
    this.#planLookup(nowMs + backoffMs * (0.5 + 0.5 * random()))
  }

  #planLookup(dueMs: number): void {
    this.#lookupDueMs = this.#isLookupStale ? Math.min(dueMs, this.#lookedUpMs + LOOKUP_GAP_MS) : dueMs
  }

  #answered(address: Address, answer: ContactAnswer, nowMs: number): void {
    const point = this.#points.get(address)
    if (point?.isAsked !== true) return
    const { cluster, self } = this.#settings
    if (answer.cluster !== cluster) {
      this.#points.failed(point, `it belongs to cluster ${answer.cluster}`, nowMs)
      this.#effects.push({ type: 'hangUp', contactPoint: address })
      return
    }
    this.#points.answered(point, answer, nowMs)
    point.isSelf = answer.uid === self.uid
    if (point.isSelf || !point.isOpen) this.#effects.push({ type: 'hangUp', contactPoint: address })
  }

  /** Whoever asks is there: it is asked back soon, or, where nobody knows it, the silent ones are, and discovery. */
  #asked(by: Asker | undefined): void {
    const { lookupIntervalMs, self } = this.#settings
    if (by === undefined || by.uid === self.uid) return
    const others = this.#points.others()
    const known = others.find(
      ({ address, answer }) => answer?.uid === by.uid || formatAddress(address) === by.contactPoint,
    )
    if (known !== undefined) {
      // Else each question would be answered by another.
      if (known.answer === undefined || by.isMember) this.#points.hasten(known, 0)
      known.hasNews ||= by.isMember
      return
    }
    for (const point of others)
      if (point.failures > 0) this.#points.hasten(point, this.#points.intervalMs() / 2)
    this.#lookupDueMs = Math.min(this.#lookupDueMs, this.#lookedUpMs + lookupIntervalMs / 2)
  }

  #decide(nowMs: number): void {
    const members = this.#members(nowMs)
    if (members.length > 0) return this.#conclude('join', members)
    this.#recollect(nowMs)
    const waiting = this.#obstacle(nowMs)
    const { self, timeoutMs } = this.#settings
    if (waiting === undefined) return this.#conclude('found', [self.address])
    this.#waiting = waiting
    if (timeoutMs > 0 && nowMs >= (this.#startedMs as number) + timeoutMs) {
      this.#effects.push({ type: 'gaveUp', waiting })
      this.#end()
    } else this.#report(waiting)
  }

  /**
   * Members that let newcomers in, named by those that answer; in turn, so that not all join through the same one. Never this node's own
   * address, where an earlier incarnation may have been: whoever has itself for a seed founds.
   */
  #members(nowMs: number): readonly Address[] {
    const lists = this.#points.fresh(nowMs).map(({ members }) => members)
    const named = new Map<string, Address>()
    for (let rank = 0; rank < BOOTSTRAP_LIMITS.membersNamedMax; rank++)
      for (const list of lists) {
        const member = list[rank]
        if (member === undefined || sameAddress(member, this.#settings.self.address)) continue
        if (named.size < BOOTSTRAP_LIMITS.membersNamedMax) named.set(formatAddress(member), member)
      }
    return [...named.values()]
  }

  #recollect(nowMs: number): void {
    const { requiredContactPoints, contactAllPoints, stableMarginMs, probeTimeoutMs } = this.#settings
    const outside = this.#points.fresh(nowMs).filter(({ members }) => members.length === 0)
    const stillMs = nowMs - this.#changedMs
    // Silent hosts are asked a few at a time, which takes minutes where there are hundreds.
    const isWhole = this.#lookupFault === '' && (!this.#points.hasUnasked() || stillMs >= 2 * probeTimeoutMs)
    const isShort =
      outside.length + 1 < requiredContactPoints ||
      (contactAllPoints && this.#points.silent(nowMs).length > 0)
    const isStuck = isShort && stillMs >= stableMarginMs
    const isBound = this.#ballot.isBound(nowMs, this.#points.wordLifeMs())
    this.#effects.push(...this.#recollection.review({ outside, isWhole, isStuck, isBound }))
  }

  /** What keeps this node from founding a cluster; undefined when nothing does. */
  #obstacle(nowMs: number): Waiting | undefined {
    const { requiredContactPoints: required, stableMarginMs, contactAllPoints, self } = this.#settings
    const nodes = this.#outside(nowMs)
    const silent = this.#points.silent(nowMs).map(({ address, fault }) => ({ address, fault }))
    const remembered = this.#recollection.waiting
    const founder = nodes.length < required || remembered !== undefined ? undefined : lowest(nodes)
    const isFounder = founder?.uid === self.uid
    this.#points.leaveTo(isFounder ? undefined : founder?.uid)
    if (this.#lookupFault !== '') return { for: 'discovery', fault: this.#lookupFault }
    if (remembered !== undefined) return remembered
    if (nodes.length < required) return { for: 'contactPoints', answering: nodes.length, required, silent }
    const remainingMs = Math.ceil(this.#changedMs + stableMarginMs - nowMs)
    this.#askNamed(founder?.uid)
    const agreeing = isFounder ? this.#canvass(nowMs) : 0
    if (remainingMs > 0) return { for: 'stability', remainingMs }
    if (contactAllPoints && silent.length > 0) return { for: 'silent', silent }
    if (founder === undefined) return { for: 'cluster' }
    if (!isFounder) return { for: 'founder', founder: founder.address }
    return agreeing >= required ? undefined : { for: 'agreement', agreeing, required }
  }

  /**
   * How many would have this node found the cluster, itself included. Those that do not agree yet are asked more often: they may
   * only lack an answer of their own.
   */
  #canvass(nowMs: number): number {
    const { self } = this.#settings
    if (this.#ballot.name(self, nowMs, this.#points.wordLifeMs()) === undefined) return 0
    const sinceMs = Math.max(this.#ballot.candidateSinceMs as number, nowMs - this.#points.wordLifeMs())
    const agreeing = new Set([self.uid])
    for (const point of this.#points.others()) {
      const { answer, heardMs } = point
      if (answer === undefined) continue
      if (answer.founder === self.uid && heardMs >= sinceMs) agreeing.add(answer.uid)
      else this.#points.hasten(point, this.#points.intervalMs() / CANVASSES)
    }
    return agreeing.size
  }

  /** Who is to be named no more is asked whether it still counts on it. */
  #askNamed(choice: Uid | undefined): void {
    const { named } = this.#ballot
    if (named === undefined || named === choice) return
    const point = this.#points.others().find(({ answer }) => answer?.uid === named)
    if (point !== undefined) this.#points.hasten(point, this.#points.intervalMs() / CANVASSES)
  }

  /** Whom this node would have found the cluster; nobody before it has heard of enough. */
  #choice(nowMs: number): Candidate | undefined {
    if (this.#recollection.waiting !== undefined) return undefined
    const nodes = this.#outside(nowMs)
    return nodes.length >= this.#settings.requiredContactPoints ? lowest(nodes) : undefined
  }

  /** All nodes that answer and belong to no cluster, this one included. */
  #outside(nowMs: number): readonly Outsider[] {
    const { self, newClusterEnabled } = this.#settings
    const others = this.#points.fresh(nowMs).filter(({ members }) => members.length === 0)
    return [{ ...self, mayFound: newClusterEnabled }, ...others]
  }

  #ask(nowMs: number): void {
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

  #conclude(decision: 'found' | 'join', seeds: readonly Address[]): void {
    this.#effects.push({ type: 'decided', decision, seeds }, ...this.#recollection.conclude(decision, seeds))
    if (decision === 'join') this.#end()
    else this.#phase = 'decided'
  }

  /** Not before discovery and everybody have been asked once: until then it is always for want of answers. */
  #report(waiting: Waiting): void {
    if (this.#reported === waiting.for) return
    const wantsAnswers = waiting.for === 'contactPoints' || waiting.for === 'lastMembers'
    if (wantsAnswers && this.#points.hasUnasked()) return
    if (waiting.for === 'discovery' && this.#lookupFailures === 0) return
    this.#reported = waiting.for
    this.#effects.push({ type: 'waits', waiting })
  }

  /** A founder asks everybody once more: that is how they learn of it before their next turn. */
  #tell(nowMs: number): void {
    this.#phase = 'telling'
    for (const point of this.#points.others()) {
      // What is under way was asked too early: that one is asked again when it has answered.
      point.hasNews = point.isAsked
      if (point.isAsked) continue
      const hasAnswered = point.answer !== undefined
      if (hasAnswered) this.#points.asked(point, nowMs)
      this.#effects.push({ type: hasAnswered ? 'ask' : 'hangUp', contactPoint: point.address })
    }
    this.#endIfTold()
  }

  #told(input: BootstrapInput, nowMs: number): void {
    if (input.type !== 'answered' && input.type !== 'silent') return
    const point = this.#points.get(input.contactPoint)
    if (point?.isAsked !== true) return
    if (input.type === 'answered' && point.hasNews) {
      this.#points.asked(point, nowMs)
      this.#effects.push({ type: 'ask', contactPoint: point.address })
      return
    }
    point.isAsked = false
    this.#effects.push({ type: 'hangUp', contactPoint: point.address })
    this.#endIfTold()
  }

  #endIfTold(): void {
    if (this.#points.all().some((point) => point.isAsked)) return
    this.#phase = 'over'
    this.#effects.push({ type: 'over' })
  }

  #end(): void {
    this.#phase = 'over'
    for (const { address } of this.#points.all())
      this.#effects.push({ type: 'hangUp', contactPoint: address })
    this.#effects.push({ type: 'over' })
  }
}

interface Outsider extends Candidate {
  readonly mayFound: boolean
}

function lowest(nodes: readonly Outsider[]): Candidate | undefined {
  return nodes
    .filter(({ mayFound }) => mayFound)
    .reduce<Outsider | undefined>(
      (least, node) =>
        least === undefined || compareAddress(node.address, least.address) < 0 ? node : least,
      undefined,
    )
}
