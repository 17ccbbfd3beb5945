/**
 * The ground truth about connectivity, against which rules compare what nodes report. If a fault allows
 * several correct views, the standing is `unclear`, and rules assert nothing.
 */
import type { Uid } from '../../base/address.js'
import type { LinkFault } from './link-faults.js'
import type { SimNode, Simulation } from './simulation.js'

/**
 * What an observer should conclude about a subject. `sound`: the subject has fault-free links to every node
 * connected to the observer. `stalled`: the same, but its event loop is blocked. `silent`: its process is
 * paused or has ended, or no traffic from it arrives on any path.
 */
export type Standing = 'sound' | 'stalled' | 'silent' | 'unclear'

interface Fact {
  readonly standing: Standing
  readonly sinceMs: number
}

const UNKNOWN: Fact = { standing: 'unclear', sinceMs: Number.POSITIVE_INFINITY }

export class Truth {
  /** When any node or link last changed, even if no standing did. */
  steadySinceMs = 0
  private facts = new Map<Uid, Map<Uid, Fact>>()
  /** When each paused or blocked node stopped. */
  private readonly stoppedMs = new Map<Uid, number>()

  constructor(
    private readonly sim: Simulation,
    private readonly faultOf: (from: SimNode, to: SimNode) => LinkFault | undefined,
  ) {}

  of(observer: SimNode, subject: Uid): Fact {
    return this.facts.get(observer.uid)?.get(subject) ?? UNKNOWN
  }

  /**
   * True if the standing has held for `forMs`, and no node or link has changed in that time. The second
   * condition is needed because a healed partition delivers stale messages.
   */
  has(observer: SimNode, subject: Uid, standing: Standing, forMs: number): boolean {
    const { nowMs } = this.sim
    return (
      this.of(observer, subject).standing === standing &&
      nowMs >= this.of(observer, subject).sinceMs + forMs &&
      nowMs >= this.steadySinceMs + forMs
    )
  }

  /** How long the node has been paused or blocked. */
  stillForMs(uid: Uid): number {
    return this.sim.nowMs - (this.stoppedMs.get(uid) ?? this.sim.nowMs)
  }

  /** Must be called after every change to a node or a link. */
  refresh(): void {
    const { nodes, nowMs } = this.sim
    for (const { uid, frozen } of nodes) {
      if (!frozen) this.stoppedMs.delete(uid)
      else if (!this.stoppedMs.has(uid)) this.stoppedMs.set(uid, nowMs)
    }
    const next = new Map<Uid, Map<Uid, Fact>>()
    for (const observer of nodes) {
      if (!isAwake(observer)) continue
      const canSendToObserver = this.reach(observer, nodes, (from, to) => this.faultOf(to, from) !== 'closed')
      const connectedEitherWay = this.reach(
        observer,
        nodes,
        (a, b) => this.faultOf(a, b) !== 'closed' || this.faultOf(b, a) !== 'closed',
      )
      const row = new Map<Uid, Fact>()
      for (const subject of nodes) {
        if (subject === observer) continue
        const standing = this.standingOf(subject, canSendToObserver, connectedEitherWay)
        const known = this.facts.get(observer.uid)?.get(subject.uid)
        row.set(subject.uid, known?.standing === standing ? known : { standing, sinceMs: nowMs })
      }
      next.set(observer.uid, row)
    }
    this.facts = next
    this.steadySinceMs = nowMs
  }

  private standingOf(
    subject: SimNode,
    canSendToObserver: ReadonlySet<SimNode>,
    connectedEitherWay: ReadonlySet<SimNode>,
  ): Standing {
    if (!canSendToObserver.has(subject) || !this.hasProcess(subject)) return 'silent'
    const hasFaultFreeLinks = [...connectedEitherWay].every(
      (other) =>
        other === subject ||
        !this.hasProcess(other) ||
        (this.faultOf(subject, other) === undefined && this.faultOf(other, subject) === undefined),
    )
    if (!hasFaultFreeLinks) return 'unclear'
    return isAwake(subject) ? 'sound' : 'stalled'
  }

  /** The process runs, although its event loop may be blocked. */
  private hasProcess(node: SimNode): boolean {
    return node.ended === undefined && !this.sim.network.isPaused(node.address)
  }

  /** The nodes reachable from `start`. Only running nodes relay. */
  private reach(
    start: SimNode,
    nodes: readonly SimNode[],
    hasEdge: (from: SimNode, to: SimNode) => boolean,
  ): Set<SimNode> {
    const found = new Set([start])
    for (const from of found) {
      if (!isAwake(from)) continue
      for (const to of nodes) if (!found.has(to) && hasEdge(from, to)) found.add(to)
    }
    return found
  }
}

export function isAwake(node: SimNode): boolean {
  return node.ended === undefined && !node.frozen
}
