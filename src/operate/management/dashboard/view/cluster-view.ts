/** The dashboard's model, built from the snapshot, later events and the latest explanation. Pure. */

import { compareAddress, type Uid, type UniqueAddress } from '../../../../base/address.js'
import type { ClusterExplanation, Explained } from '../../../../cluster/diagnostics/explanation.js'
import type { Closed, EventOf, StreamItem } from '../../../../cluster/events/events.js'
import { eventText } from '../../../../cluster/text/events.js'
import type { Blocker, ClusterState, Member, OtherCluster } from '../../../../membership/model/model.js'
import type { MemberFacts } from '../../../../membership/view/explain.js'

interface Lists {
  readonly members: readonly Member[]
  readonly oldest: Member | undefined
}

interface Since {
  statusMs: number
  reachabilityMs: number
}

/** The serving node's latest downing decision since the page opened. */
export type LastDecision = EventOf<'downingDecision'> & { readonly atMs: number }

export class ClusterView {
  cluster = ''
  /** The node that serves this page. */
  self: Uid | undefined
  leader: Uid | undefined
  formed = true
  shutdown: ClusterState['shutdown'] = 'none'
  fenced = false
  converged = true
  blockers: readonly Blocker[] = []
  /** The members of other clusters that this node is in contact with. */
  otherClusters: readonly OtherCluster[] = []
  /** Why the node is not in a cluster, if it has reported a reason. */
  absence: string | undefined
  /** Set once the node has stopped. The view then keeps its last state. */
  closed: Closed | undefined
  lastDecision: LastDecision | undefined
  explanation: ClusterExplanation | undefined
  explainedAtMs = 0
  /** Increases on every change. */
  version = 0
  /** Increases when a member is added or removed, or changes status or reachability. */
  signs = 0
  #members = new Map<Uid, Member>()
  #facts = new Map<Uid, Explained<MemberFacts>>()
  #since = new Map<Uid, Since>()
  /** Recomputed lazily after a change. */
  #derived: Lists | undefined

  /** Ordered by address. */
  get members(): readonly Member[] {
    return this.#lists().members
  }

  member(uid: Uid | undefined): Member | undefined {
    return uid === undefined ? undefined : this.#members.get(uid)
  }

  /** Undefined for a member that joined after the latest explanation. */
  facts(uid: Uid): Explained<MemberFacts> | undefined {
    return this.#facts.get(uid)
  }

  /** When the member's status and reachability last changed. */
  since(uid: Uid): Readonly<Since> | undefined {
    return this.#since.get(uid)
  }

  /** An unreachable member still counts as the oldest. */
  get oldest(): Member | undefined {
    return this.#lists().oldest
  }

  name(uid: Uid): string {
    return this.#members.get(uid)?.nodeId ?? this.#facts.get(uid)?.nodeId ?? `uid ${uid}`
  }

  apply(item: StreamItem, atMs: number): void {
    this.version++
    switch (item.type) {
      case 'snapshot':
        return this.#restart(item.state, atMs)
      case 'memberRemoved':
        return this.#remove(item.member.uid)
      case 'leaderChanged':
        this.leader = item.leader?.uid
        return
      case 'convergenceReached':
        this.converged = true
        this.blockers = []
        return
      case 'convergenceBlocked':
        this.converged = false
        this.blockers = item.by
        return
      case 'shutdownPreparing':
        this.shutdown = 'preparing'
        return
      case 'shutdownReady':
        this.shutdown = 'ready'
        return
      case 'selfFenced':
      case 'selfConfirmed':
        this.fenced = item.type === 'selfFenced'
        return
      case 'downingDecision':
        this.lastDecision = { ...item, atMs }
        return
      case 'otherCluster':
        this.#meet(item)
        return
      case 'foundingWaits':
        this.absence = eventText(item).text
        return
      case 'rejoining':
        this.#leaveAll(item)
        return
      case 'closed':
        this.closed = item
        return
      case 'memberUp':
        this.formed = true
        return this.#put(item.member, atMs)
      case 'unreachable':
      case 'reachable':
      case 'stalled':
      case 'recovered':
        for (const member of item.members) this.#put(member, atMs)
        return
      default:
        if ('member' in item) this.#put(item.member, atMs)
    }
  }

  /** Stores an explanation, and converts its durations to timestamps. */
  explain(explanation: ClusterExplanation, atMs: number): void {
    this.version++
    this.explanation = explanation
    this.explainedAtMs = atMs
    this.converged = explanation.convergence.converged
    this.blockers = explanation.convergence.blockers
    this.formed = explanation.phase.formed
    this.otherClusters = explanation.otherClusters
    this.#facts = new Map(explanation.members.map((facts) => [facts.uid, facts]))
    for (const { uid, status, reachability, statusForMs, reachabilityForMs } of explanation.members) {
      const member = this.#members.get(uid)
      // An event may have overtaken the answer.
      if (member?.status !== status || member.reachability !== reachability) continue
      this.#since.set(uid, { statusMs: atMs - statusForMs, reachabilityMs: atMs - reachabilityForMs })
    }
  }

  #lists(): Lists {
    if (this.#derived === undefined) {
      const members = [...this.#members.values()].sort((a, b) => compareAddress(a.address, b.address))
      const [oldest] = members.filter((m) => m.status === 'up').sort((a, b) => a.upNumber - b.upNumber)
      this.#derived = { members, oldest }
    }
    return this.#derived
  }

  #restart(state: ClusterState, atMs: number): void {
    this.signs++
    const { cluster, self, leader, formed, shutdown, fenced, converged, blockers, otherClusters } = state
    Object.assign(this, { cluster, formed, shutdown, fenced, converged, blockers, otherClusters })
    this.self = self.uid
    this.leader = leader?.uid
    this.closed = undefined
    this.absence = undefined
    const before = this.#since
    this.#members = new Map()
    this.#since = new Map()
    this.#derived = undefined
    for (const member of state.members) {
      this.#put(member, atMs)
      const known = before.get(member.uid)
      if (known !== undefined) this.#since.set(member.uid, known)
    }
  }

  /** No event reports lost contact, so the entry stays until an explanation omits it. */
  #meet({ by, lineage, outcome, why }: EventOf<'otherCluster'>): void {
    const others = this.otherClusters.filter(({ uid }) => uid !== by.uid)
    this.otherClusters = [...others, { ...by, lineage, outcome, why }]
  }

  /** Resets the view for the node's next incarnation, which starts without members. */
  #leaveAll(event: EventOf<'rejoining'>): void {
    this.signs++
    this.self = event.uid
    this.leader = undefined
    this.absence = eventText({ ...event, type: 'rejoining' }).text
    this.otherClusters = []
    this.blockers = []
    this.shutdown = 'none'
    this.fenced = false
    this.explanation = undefined
    this.#members = new Map()
    this.#facts = new Map()
    this.#since = new Map()
    this.#derived = undefined
  }

  #put(member: Member, atMs: number): void {
    this.absence = undefined
    const { uid, status, reachability } = member
    const before = this.#members.get(uid)
    const since = this.#since.get(uid) ?? { statusMs: atMs, reachabilityMs: atMs }
    if (before?.status !== status || before.reachability !== reachability) this.signs++
    this.#members.set(uid, member)
    this.#since.set(uid, {
      statusMs: before?.status === status ? since.statusMs : atMs,
      reachabilityMs: before?.reachability === reachability ? since.reachabilityMs : atMs,
    })
    this.#derived = undefined
  }

  #remove(uid: Uid): void {
    this.signs++
    this.#members.delete(uid)
    this.#since.delete(uid)
    this.#derived = undefined
  }
}

/** Collects the uids of all nodes in an event's fields. */
export function nodesOf(event: object): Set<Uid> {
  const found = new Set<Uid>()
  const look = (value: unknown): void => {
    if (Array.isArray(value)) value.forEach(look)
    else if (isNode(value)) found.add(value.uid)
  }
  Object.values(event).forEach(look)
  return found
}

function isNode(value: unknown): value is UniqueAddress {
  return typeof value === 'object' && value !== null && 'uid' in value && 'nodeId' in value
}
