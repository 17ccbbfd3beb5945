/**
 * Connects data centres. Each centre is a separate membership with its own leader, quorum and lineage. All
 * guarantees of a cluster hold per centre, and no centre can block another or down its members.
 *
 * This component intercepts inputs from nodes of other centres before the rest of the machine sees them,
 * exchanges member lists with those nodes, and publishes the result. The first message on every link names
 * the sender's centre. It precedes any join request, which a remote centre could otherwise accept.
 */
import { formatAddress, sameAddress, type Uid, type UniqueAddress } from '../../base/address.js'
import { type Context, earliest, type ReadonlyContext } from '../context/context.js'
import type { DataCenter, DataCenterMessage } from '../model/data-centers.js'
import { EMPTY_DELTA } from '../model/entry-factories.js'
import { CORE_LIMITS } from '../model/limits.js'
import type { Input } from '../model/machine-io.js'
import type { ClusterState, Delta, MemberEntry, MetadataEntry, Row } from '../model/model.js'
import { isSilentLeaver, shownStatus } from '../state/member-status.js'
import { RemoteCenter } from './remote-center.js'
import { HELLO_INTERVAL_MS, RESEND_MS } from './timing.js'

interface CenterLink {
  readonly peer: UniqueAddress
  readonly session: number
  /** The peer's centre. Undefined until its first message. */
  center?: string
  /** This node has sent `follow` to the peer. */
  isAsked: boolean
  /** What the peer has been sent of the local members. Undefined unless it follows this node. */
  sent: 'nothing' | 'all' | undefined
  /** When to resend after a failed send. */
  resendAtMs: number | undefined
}

export interface DataCenterPorts {
  /** Makes the rest of the machine treat this link as closed. */
  forget(uid: Uid, session: number): void
  isLeader(): boolean
}

/**
 * This node *follows* one member of each remote centre, its *source* (see `remote-center.ts`). The source
 * sends it that centre's member list once, and then the changes.
 */
export class DataCenters {
  private readonly links = new Map<Uid, CenterLink>()
  private readonly remotes = new Map<string, RemoteCenter>()
  private readonly watched = new Map<Uid, RemoteCenter>()
  /** The watched remote nodes that are currently suspected. */
  private readonly suspected = new Set<Uid>()
  private readonly local: LocalMembers
  /** The centres already announced on all links. */
  private announced: readonly string[] = []
  private nextHelloMs: number | undefined
  private isDirty = false
  /** The inputs of the last full `flush`. While they are the same, it runs only if it is due or dirty. */
  private basis: readonly unknown[] = []
  private list: readonly DataCenter[] = []
  private cachedState: { readonly of: ClusterState; readonly state: ClusterState } | undefined

  constructor(
    private readonly context: Context,
    private readonly name: string,
    private readonly ports: DataCenterPorts,
  ) {
    this.local = new LocalMembers(context, name)
  }

  /** Returns the state with `dataCenters` added; the same object until something changes. */
  addTo(of: ClusterState): ClusterState {
    if (this.cachedState?.of !== of) this.cachedState = { of, state: { ...of, dataCenters: this.list } }
    return this.cachedState.state
  }

  /** Inspects an input. Returns true if it is consumed, and the rest of the machine must not see it. */
  intercept(input: Input): boolean {
    switch (input.type) {
      case 'linkUp':
        this.linkUp(input.peer, input.session)
        return false
      case 'linkDown':
        return this.linkDown(input.uid, input.session)
      case 'message':
        if (input.message.type === 'dataCenter') this.receive(input.from, input.message)
        return input.message.type === 'dataCenter' || this.isRemote(input.from)
      case 'sendFailed':
        return this.sendFailed(input.to)
      case 'suspicion':
        return this.suspicion(input.uid, input.suspected)
      case 'stalled':
        return this.withCenterOf(input.uid, (center) => input.stalled && center.stalled(input.uid))
      case 'identityChanged':
        return this.withCenterOf(input.expected, (center) => center.hint(input.actual))
      case 'quarantinedBy':
        return this.withCenterOf(input.uid, (center) => center.missed(input.uid))
      default:
        return false
    }
  }

  /** Runs timers, updates watches and sends pending messages. Called at the end of each step. */
  flush(): void {
    const { context, remotes } = this
    for (const center of remotes.values()) {
      if (center.tick()) this.askAgain(center)
      if (center.isGone) remotes.delete(center.name)
    }
    const { membersVersion, metadataVersion } = context.state
    const basis = [membersVersion, metadataVersion, context.publishedStatus, this.ports.isLeader()]
    const isDue = context.nowMs >= (this.dueMs() ?? Number.POSITIVE_INFINITY)
    if (!this.isDirty && !isDue && basis.every((value, i) => value === this.basis[i])) return
    this.isDirty = false
    this.basis = basis
    this.resend()
    this.reconcileWatches()
    this.serveFollowers()
    this.announceCenters()
    this.dialContacts()
    const list = [...remotes.values()]
      .flatMap(({ view }) => view ?? [])
      .sort((a, b) => (a.name < b.name ? -1 : 1))
    if (list.length === this.list.length && list.every((one, i) => one === this.list[i])) return
    this.list = list
    this.cachedState = undefined
  }

  dueMs(): number | undefined {
    let dueMs = this.nextHelloMs
    for (const center of this.remotes.values()) dueMs = earliest(dueMs, center.dueMs())
    for (const { resendAtMs } of this.links.values())
      if (resendAtMs !== undefined) dueMs = earliest(dueMs, resendAtMs)
    return dueMs
  }

  discountPause(gapMs: number): void {
    for (const center of this.remotes.values()) center.discountPause(gapMs)
  }

  private isRemote(uid: Uid): boolean {
    const center = this.links.get(uid)?.center
    return center !== undefined && center !== this.name && !this.context.state.members.has(uid)
  }

  /** If `uid` is a watched remote node, calls `action` with its centre and returns true. */
  private withCenterOf(uid: Uid, action: (center: RemoteCenter) => unknown): boolean {
    const center = this.watched.get(uid)
    if (center === undefined || this.context.state.members.has(uid)) return false
    this.isDirty = true
    action(center)
    return true
  }

  private linkUp(peer: UniqueAddress, session: number): void {
    this.links.set(peer.uid, { peer, session, isAsked: false, sent: undefined, resendAtMs: undefined })
    this.sendHello(peer.uid)
  }

  private linkDown(uid: Uid, session: number): boolean {
    if (this.links.get(uid)?.session !== session) return false
    const isRemote = this.isRemote(uid)
    this.links.delete(uid)
    this.withCenterOf(uid, (center) => center.missed(uid))
    return isRemote
  }

  private sendFailed(to: Uid): boolean {
    const link = this.links.get(to)
    if (link === undefined || !this.isRemote(to)) return false
    link.resendAtMs ??= this.context.nowMs + RESEND_MS
    return true
  }

  private suspicion(uid: Uid, isSuspected: boolean): boolean {
    return this.withCenterOf(uid, (center) => {
      if (isSuspected) {
        this.suspected.add(uid)
        return center.missed(uid)
      }
      this.suspected.delete(uid)
      const link = this.links.get(uid)
      if (link !== undefined) link.isAsked = false
    })
  }

  private receive(from: Uid, { name, kind, delta }: DataCenterMessage): void {
    const link = this.links.get(from)
    if (link === undefined) return this.context.drop(from, 'staleSession')
    this.isDirty = true
    if (link.center === undefined) this.identify(link, name)
    if (kind === 'hello')
      for (const entry of delta.members) this.centerOf(entry.site?.dataCenter)?.hint(entry)
    if (!this.isRemote(from)) return
    if (kind === 'follow' || kind === 'unfollow') link.sent = kind === 'follow' ? 'nothing' : undefined
    // Ignore a suspected node. This may be its last message, and no second suspicion would report that.
    const center = link.isAsked && !this.suspected.has(from) ? this.remotes.get(name) : undefined
    if (kind === 'members') center?.receiveMembers(link.peer, delta)
    else if (kind === 'changes') center?.receiveChanges(from, delta)
  }

  private identify(link: CenterLink, name: string): void {
    const { context } = this
    const { peer, session } = link
    link.center = name
    if (!this.isRemote(peer.uid)) return
    this.ports.forget(peer.uid, session)
    this.centerOf(name)?.hint(peer)
    if (context.isMember || !context.settings.seeds.some((seed) => sameAddress(seed, peer.address))) return
    context.end(
      'joinRefused',
      `the seed ${formatAddress(peer.address)} is in data centre ${name}, and this node in ${this.name}. ` +
        'List only nodes of this data centre in seeds, and those of other centres in dataCenterContacts',
    )
  }

  private centerOf(name: string | undefined): RemoteCenter | undefined {
    const { remotes } = this
    if (name === undefined || name === this.name) return undefined
    if (!remotes.has(name) && remotes.size < CORE_LIMITS.dataCentersMax - 1)
      remotes.set(name, new RemoteCenter(this.context, name))
    return remotes.get(name)
  }

  private send(to: Uid, kind: DataCenterMessage['kind'], delta: Delta = EMPTY_DELTA): void {
    this.context.send(to, { type: 'dataCenter', name: this.name, kind, delta })
  }

  private sendHello(uid: Uid): void {
    const members = [...this.remotes.values()].flatMap(({ sourceEntry }) => sourceEntry ?? [])
    this.send(uid, 'hello', { ...EMPTY_DELTA, members })
  }

  /**
   * Asks the centre's linked nodes again. Answers and unknown nodes were ignored while it still had a source.
   */
  private askAgain(center: RemoteCenter): void {
    this.isDirty = true
    for (const [uid, link] of this.links) {
      if (link.center !== center.name || this.suspected.has(uid)) continue
      link.isAsked = false
      if (!center.knows(uid)) center.hint(link.peer)
    }
  }

  private resend(): void {
    for (const link of this.links.values()) {
      if (link.resendAtMs === undefined || this.context.nowMs < link.resendAtMs) continue
      link.resendAtMs = undefined
      link.isAsked = false
      link.sent &&= 'nothing'
    }
  }

  /**
   * Watches and follows the nodes that each remote centre needs. Local members are left to `LocalSuspicions`.
   */
  private reconcileWatches(): void {
    const { context, watched } = this
    const wanted = new Map<Uid, readonly [UniqueAddress, RemoteCenter]>()
    for (const center of context.isMember ? this.remotes.values() : [])
      for (const node of center.wanted())
        if (!context.state.members.has(node.uid)) wanted.set(node.uid, [node, center])
    for (const uid of watched.keys()) if (!wanted.has(uid)) this.unwatch(uid)
    for (const [uid, [{ address }, center]] of wanted) {
      if (!watched.has(uid)) context.emit({ type: 'watch', uid, address })
      watched.set(uid, center)
      const link = this.links.get(uid)
      if (link?.center !== center.name || link.isAsked) continue
      link.isAsked = true
      this.send(uid, 'follow')
    }
  }

  private unwatch(uid: Uid): void {
    this.watched.delete(uid)
    this.suspected.delete(uid)
    const link = this.links.get(uid)
    if (link !== undefined && this.isRemote(uid)) {
      link.isAsked = false
      this.send(uid, 'unfollow')
    }
    if (!this.context.state.members.has(uid)) this.context.emit({ type: 'unwatch', uid })
  }

  /**
   * Sends the local members to followers. This node must have come up first, or its list may be incomplete.
   */
  private serveFollowers(): void {
    const followers = [...this.links.values()].filter(({ sent }) => sent !== undefined)
    if (followers.length === 0 || (this.context.selfEntry?.upNumber ?? 0) === 0) return
    const changes = this.local.changes()
    for (const link of followers) {
      if (link.sent === 'nothing') this.send(link.peer.uid, 'members', this.local.whole())
      else if (changes !== undefined) this.send(link.peer.uid, 'changes', changes)
      link.sent = 'all'
    }
  }

  /** Announces a newly found centre on all links. Peers do the same, so one contact on one side is enough. */
  private announceCenters(): void {
    const connected = [...this.remotes.values()].flatMap(({ name, sourceEntry }) =>
      sourceEntry === undefined ? [] : name,
    )
    const hasNewCenter = connected.some((name) => !this.announced.includes(name))
    this.announced = connected
    if (hasNewCenter)
      for (const [uid, { center }] of this.links) if (center !== undefined) this.sendHello(uid)
  }

  /**
   * Dials `dataCenterContacts`. Every member does so while a centre is missing. The leader always does, to
   * discover new centres.
   */
  private dialContacts(): void {
    const { context } = this
    const centers = [...this.remotes.values()]
    const isCenterMissing =
      centers.length === 0 || centers.some(({ sourceEntry }) => sourceEntry === undefined)
    const contacts =
      context.isMember && (isCenterMissing || this.ports.isLeader())
        ? context.settings.dataCenterContacts
        : []
    const known = [
      ...context.currentMembers(),
      ...centers.flatMap(({ sourceEntry, view }) => (sourceEntry && view?.members) ?? []),
    ]
    const targets = (contacts ?? []).filter(
      (contact) => !known.some(({ address }) => sameAddress(address, contact)),
    )
    context.dialTargets.setTargets('dataCenters', targets)
    if (context.nowMs >= (this.nextHelloMs ?? Number.POSITIVE_INFINITY)) {
      this.nextHelloMs = undefined
      for (const uid of this.links.keys())
        if (this.isRemote(uid) && !this.watched.has(uid)) this.sendHello(uid)
    }
    this.nextHelloMs =
      targets.length === 0 ? undefined : (this.nextHelloMs ?? context.nowMs + HELLO_INTERVAL_MS)
  }
}

/**
 * Builds the deltas that describe this data centre to others: the members that have come up, with their
 * metadata and published reachability.
 *
 * `DataCenters` sends them to the remote nodes that follow this one, where `remote-center.ts` applies
 * them.
 */
export class LocalMembers {
  private entries = new Map<Uid, MemberEntry>()
  private metadata = new Map<Uid, MetadataEntry>()
  private inputs: readonly unknown[] = []

  constructor(
    private readonly context: ReadonlyContext,
    private readonly name: string,
  ) {}

  /** Returns the changes since the last call, or undefined if there are none. */
  changes(): Delta | undefined {
    const { state, publishedStatus } = this.context
    const inputs = [state.membersVersion, state.metadataVersion, publishedStatus]
    const isSameStatus = publishedStatus === this.inputs[2]
    if (inputs.every((value, i) => value === this.inputs[i])) return undefined
    this.inputs = inputs
    const { entries, metadata } = this
    const exported = this.context
      .currentMembers()
      .filter(({ upNumber, site }) => upNumber > 0 && site?.dataCenter === this.name)
      // The other centre shows the status as it arrives, so hide the mark of a silent leaver.
      .map((entry) => (isSilentLeaver(entry) ? { ...entry, status: shownStatus(entry) } : entry))
    this.entries = new Map(exported.map((entry) => [entry.uid, entry]))
    this.metadata = new Map([...state.metadata].filter(([uid]) => this.entries.has(uid)))
    const removed = [...entries.values()].filter(({ uid }) => !this.entries.has(uid))
    const changes = this.delta(
      [
        ...exported.filter((entry) => entries.get(entry.uid) !== entry),
        ...removed.map((one) => this.tombstoneOf(one)),
      ],
      [...this.metadata.values()].filter((entry) => metadata.get(entry.uid) !== entry),
    )
    return isSameStatus && changes.members.length + changes.metadata.length === 0 ? undefined : changes
  }

  /** Returns the full list as of the last call of `changes`. */
  whole(): Delta {
    return this.delta([...this.entries.values()], [...this.metadata.values()])
  }

  /** Returns the member's tombstone, or makes one up if it was pruned in the step in which it arrived. */
  private tombstoneOf(entry: MemberEntry): MemberEntry {
    const known = this.context.state.members.get(entry.uid)
    return known?.status === 'removed' ? known : { ...entry, status: 'removed', cause: 'downed' }
  }

  /**
   * Every delta lists all members that are not reachable, because the receiver treats the rest as reachable.
   */
  private delta(members: readonly MemberEntry[], metadata: readonly MetadataEntry[]): Delta {
    const { self, publishedStatus } = this.context
    const rows = [...publishedStatus]
      .filter(([subject]) => subject !== self && this.entries.has(subject))
      .map(([subject, status]): Row => ({ subject, status, quarantine: 'none' }))
    return { ...EMPTY_DELTA, members, metadata, rows: [{ observer: self, seq: 1, rollCall: 0, rows }] }
  }
}
