/**
 * Connects data centres. Each centre is a separate membership with its own leader, quorum and lineage. All
 * guarantees of a cluster hold per centre, and no centre can block another or down its members.
 *
 * This component intercepts inputs from nodes of other centres before the rest of the machine sees them,
 * exchanges member lists with them, and publishes the result. The first message on every link names the
 * sender's centre. It precedes any join request, which a remote centre could otherwise accept.
 */

import { type Env, earliest } from '../context/context.js'
import { formatAddress, sameAddress, type Uid, type UniqueAddress } from '../model/address.js'
import { CORE_LIMITS } from '../model/limits.js'
import type { Input } from '../model/machine-io.js'
import type { ClusterState, Delta } from '../model/model.js'
import { OwnMembers } from './local-members.js'
import { type DataCenter, type DataCenterMessage, NO_NEWS } from './model.js'
import { OtherCenter } from './remote-center.js'

/** Delay before resending after the transport rejected a message. */
const REPEAT_MS = 1000

/** Interval between `hello` messages on idle remote links. Only traffic reveals that the peer is gone. */
const GREET_AGAIN_MS = 10_000

interface CenterLink {
  readonly peer: UniqueAddress
  readonly session: number
  /** The peer's centre. Undefined until its first message. */
  center?: string
  /** This node has sent `follow` to the peer. */
  isAsked: boolean
  /** What the peer has been sent of the local members. Undefined unless it follows this node. */
  told: 'nothing' | 'all' | undefined
  /** When to resend after a failed send. */
  repeatMs: number | undefined
}

export interface DataCenterPorts {
  /** Makes the rest of the machine treat this link as closed. */
  forget(uid: Uid, session: number): void
  isLeader(): boolean
}

export class DataCenters {
  private readonly links = new Map<Uid, CenterLink>()
  private readonly others = new Map<string, OtherCenter>()
  private readonly watched = new Map<Uid, OtherCenter>()
  /** The watched remote nodes that are currently suspected. */
  private readonly silent = new Set<Uid>()
  private readonly own: OwnMembers
  /** The centres already announced on all links. */
  private greeted: readonly string[] = []
  private greetAgainMs: number | undefined
  private isTouched = false
  private basis: readonly unknown[] = []
  private list: readonly DataCenter[] = []
  private shown: { readonly of: ClusterState; readonly state: ClusterState } | undefined

  constructor(
    private readonly env: Env,
    private readonly name: string,
    private readonly ports: DataCenterPorts,
  ) {
    this.own = new OwnMembers(env, name)
  }

  /** Returns the state with `dataCenters` added; the same object until something changes. */
  addTo(of: ClusterState): ClusterState {
    if (this.shown?.of !== of) this.shown = { of, state: { ...of, dataCenters: this.list } }
    return this.shown.state
  }

  /** Inspects an input. Returns true if it is consumed, and the rest of the machine must not see it. */
  takes(input: Input): boolean {
    switch (input.type) {
      case 'linkUp':
        this.linkUp(input.peer, input.session)
        return false
      case 'linkDown':
        return this.linkDown(input.uid, input.session)
      case 'message':
        if (input.message.type === 'dataCenter') this.hear(input.from, input.message)
        return input.message.type === 'dataCenter' || this.isAbroad(input.from)
      case 'sendFailed':
        return this.sendFailed(input.to)
      case 'suspicion':
        return this.suspicion(input.uid, input.suspected)
      case 'stalled':
        return this.about(input.uid, (center) => input.stalled && center.stalled(input.uid))
      case 'identityChanged':
        return this.about(input.expected, (center) => center.hint(input.actual))
      case 'quarantinedBy':
        return this.about(input.uid, (center) => center.missed(input.uid))
      default:
        return false
    }
  }

  /** Runs timers, updates watches and sends pending messages. Called at the end of each step. */
  flush(): void {
    const { env, others } = this
    for (const center of others.values()) {
      if (center.tick()) this.askAgain(center)
      if (center.isOver) others.delete(center.name)
    }
    const { membersVersion, metadataVersion } = env.state
    const basis = [membersVersion, metadataVersion, env.told, this.ports.isLeader()]
    const isDue = env.nowMs >= (this.dueMs() ?? Number.POSITIVE_INFINITY)
    if (!this.isTouched && !isDue && basis.every((value, i) => value === this.basis[i])) return
    this.isTouched = false
    this.basis = basis
    this.repeat()
    this.reconcileWatches()
    this.serveFollowers()
    this.spread()
    this.callContacts()
    const list = [...others.values()]
      .flatMap(({ view }) => view ?? [])
      .sort((a, b) => (a.name < b.name ? -1 : 1))
    if (list.length === this.list.length && list.every((one, i) => one === this.list[i])) return
    this.list = list
    this.shown = undefined
  }

  dueMs(): number | undefined {
    let dueMs = this.greetAgainMs
    for (const center of this.others.values()) dueMs = earliest(dueMs, center.dueMs())
    for (const { repeatMs } of this.links.values())
      if (repeatMs !== undefined) dueMs = earliest(dueMs, repeatMs)
    return dueMs
  }

  excuse(gapMs: number): void {
    for (const center of this.others.values()) center.excuse(gapMs)
  }

  private isAbroad(uid: Uid): boolean {
    const center = this.links.get(uid)?.center
    return center !== undefined && center !== this.name && !this.env.state.members.has(uid)
  }

  /** If `uid` is a watched remote node, calls `take` with its centre and returns true. */
  private about(uid: Uid, take: (center: OtherCenter) => unknown): boolean {
    const center = this.watched.get(uid)
    if (center === undefined || this.env.state.members.has(uid)) return false
    this.isTouched = true
    take(center)
    return true
  }

  private linkUp(peer: UniqueAddress, session: number): void {
    this.links.set(peer.uid, { peer, session, isAsked: false, told: undefined, repeatMs: undefined })
    this.greet(peer.uid)
  }

  private linkDown(uid: Uid, session: number): boolean {
    if (this.links.get(uid)?.session !== session) return false
    const isAbroad = this.isAbroad(uid)
    this.links.delete(uid)
    this.about(uid, (center) => center.missed(uid))
    return isAbroad
  }

  private sendFailed(to: Uid): boolean {
    const link = this.links.get(to)
    if (link === undefined || !this.isAbroad(to)) return false
    link.repeatMs ??= this.env.nowMs + REPEAT_MS
    return true
  }

  private suspicion(uid: Uid, isSuspected: boolean): boolean {
    return this.about(uid, (center) => {
      if (isSuspected) {
        this.silent.add(uid)
        return center.missed(uid)
      }
      this.silent.delete(uid)
      const link = this.links.get(uid)
      if (link !== undefined) link.isAsked = false
    })
  }

  private hear(from: Uid, { name, word, delta }: DataCenterMessage): void {
    const link = this.links.get(from)
    if (link === undefined) return this.env.drop(from, 'staleSession')
    this.isTouched = true
    if (link.center === undefined) this.meet(link, name)
    if (word === 'hello')
      for (const entry of delta.members) this.centerOf(entry.site?.dataCenter)?.hint(entry)
    if (!this.isAbroad(from)) return
    if (word === 'follow' || word === 'unfollow') link.told = word === 'follow' ? 'nothing' : undefined
    // Ignore a suspected node. This may be its last message, and no second suspicion would report that.
    const center = link.isAsked && !this.silent.has(from) ? this.others.get(name) : undefined
    if (word === 'members') center?.tookMembers(link.peer, delta)
    else if (word === 'changes') center?.tookChanges(from, delta)
  }

  private meet(link: CenterLink, name: string): void {
    const { env } = this
    const { peer, session } = link
    link.center = name
    if (!this.isAbroad(peer.uid)) return
    this.ports.forget(peer.uid, session)
    this.centerOf(name)?.hint(peer)
    if (env.isMember || !env.settings.seeds.some((seed) => sameAddress(seed, peer.address))) return
    env.end(
      'joinRefused',
      `the seed ${formatAddress(peer.address)} is in data centre ${name}, and this node in ${this.name}. ` +
        'List only nodes of this data centre in seeds, and those of other centres in dataCenterContacts',
    )
  }

  private centerOf(name: string | undefined): OtherCenter | undefined {
    const { others } = this
    if (name === undefined || name === this.name) return undefined
    if (!others.has(name) && others.size < CORE_LIMITS.dataCentersMax - 1)
      others.set(name, new OtherCenter(this.env, name))
    return others.get(name)
  }

  private send(to: Uid, word: DataCenterMessage['word'], delta: Delta = NO_NEWS): void {
    this.env.send(to, { type: 'dataCenter', name: this.name, word, delta })
  }

  private greet(uid: Uid): void {
    const members = [...this.others.values()].flatMap(({ heard }) => heard ?? [])
    this.send(uid, 'hello', { ...NO_NEWS, members })
  }

  /**
   * Asks the centre's linked nodes again. Answers and unknown nodes were ignored while it still had a source.
   */
  private askAgain(center: OtherCenter): void {
    this.isTouched = true
    for (const [uid, link] of this.links) {
      if (link.center !== center.name || this.silent.has(uid)) continue
      link.isAsked = false
      if (!center.knows(uid)) center.hint(link.peer)
    }
  }

  private repeat(): void {
    for (const link of this.links.values()) {
      if (link.repeatMs === undefined || this.env.nowMs < link.repeatMs) continue
      link.repeatMs = undefined
      link.isAsked = false
      link.told &&= 'nothing'
    }
  }

  /**
   * Watches and follows the nodes that each remote centre needs. Local members are left to `LocalSuspicions`.
   */
  private reconcileWatches(): void {
    const { env, watched } = this
    const wanted = new Map<Uid, readonly [UniqueAddress, OtherCenter]>()
    for (const center of env.isMember ? this.others.values() : [])
      for (const node of center.wanted())
        if (!env.state.members.has(node.uid)) wanted.set(node.uid, [node, center])
    for (const uid of watched.keys()) if (!wanted.has(uid)) this.letGo(uid)
    for (const [uid, [{ address }, center]] of wanted) {
      if (!watched.has(uid)) env.emit({ type: 'watch', uid, address })
      watched.set(uid, center)
      const link = this.links.get(uid)
      if (link?.center !== center.name || link.isAsked) continue
      link.isAsked = true
      this.send(uid, 'follow')
    }
  }

  private letGo(uid: Uid): void {
    this.watched.delete(uid)
    this.silent.delete(uid)
    const link = this.links.get(uid)
    if (link !== undefined && this.isAbroad(uid)) {
      link.isAsked = false
      this.send(uid, 'unfollow')
    }
    if (!this.env.state.members.has(uid)) this.env.emit({ type: 'unwatch', uid })
  }

  /**
   * Sends the local members to followers. This node must have come up first, or its list may be incomplete.
   */
  private serveFollowers(): void {
    const followers = [...this.links.values()].filter(({ told }) => told !== undefined)
    if (followers.length === 0 || (this.env.selfEntry?.upNumber ?? 0) === 0) return
    const changes = this.own.changes()
    for (const link of followers) {
      if (link.told === 'nothing') this.send(link.peer.uid, 'members', this.own.whole())
      else if (changes !== undefined) this.send(link.peer.uid, 'changes', changes)
      link.told = 'all'
    }
  }

  /** Announces a newly found centre on all links. Peers do the same, so one contact on one side is enough. */
  private spread(): void {
    const heard = [...this.others.values()].flatMap(({ name, heard }) => (heard === undefined ? [] : name))
    const isNews = heard.some((name) => !this.greeted.includes(name))
    this.greeted = heard
    if (isNews) for (const [uid, { center }] of this.links) if (center !== undefined) this.greet(uid)
  }

  /**
   * Dials `dataCenterContacts`. Every member does so while a centre is missing. The leader always does, to
   * discover new centres.
   */
  private callContacts(): void {
    const { env } = this
    const centers = [...this.others.values()]
    const isLacking = centers.length === 0 || centers.some(({ heard }) => heard === undefined)
    const contacts =
      env.isMember && (isLacking || this.ports.isLeader()) ? env.settings.dataCenterContacts : []
    const known = [...env.living(), ...centers.flatMap(({ heard, view }) => (heard && view?.members) ?? [])]
    const called = (contacts ?? []).filter(
      (contact) => !known.some(({ address }) => sameAddress(address, contact)),
    )
    env.calls.only('dataCenters', called)
    if (env.nowMs >= (this.greetAgainMs ?? Number.POSITIVE_INFINITY)) {
      this.greetAgainMs = undefined
      for (const uid of this.links.keys()) if (this.isAbroad(uid) && !this.watched.has(uid)) this.greet(uid)
    }
    this.greetAgainMs = called.length === 0 ? undefined : (this.greetAgainMs ?? env.nowMs + GREET_AGAIN_MS)
  }
}
