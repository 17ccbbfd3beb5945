/**
 * Who can really hear whom, and since when: what the nodes have to find out, the simulator knows. Rules compare the two. Where a fault
 * leaves it open what a node should see, nothing is claimed.
 */
import type { Uid } from '../../core/model/address.js'
import type { SimNode, Simulation } from './simulation.js'
import type { WayFault } from './way-faults.js'

/**
 * What an observer should see of a subject. `sound`: every way between the subject and all that can be heard is open.
 * `stalled`: that, but its loop does not turn. `silent`: nothing of it arrives, on whatever way.
 */
export type Standing = 'sound' | 'stalled' | 'silent' | 'unclear'

interface Fact {
  readonly standing: Standing
  readonly sinceMs: number
}

const UNKNOWN: Fact = { standing: 'unclear', sinceMs: Number.POSITIVE_INFINITY }

export class Truth {
  /** When anything last happened to a node or a way, whether it changed a standing or not. */
  steadySinceMs = 0
  private facts = new Map<Uid, Map<Uid, Fact>>()
  /** When the loops stopped that do not turn now. */
  private readonly stoppedMs = new Map<Uid, number>()

  constructor(
    private readonly sim: Simulation,
    private readonly faultOf: (from: SimNode, to: SimNode) => WayFault | undefined,
  ) {}

  of(observer: SimNode, subject: Uid): Fact {
    return this.facts.get(observer.uid)?.get(subject) ?? UNKNOWN
  }

  /**
   * True when this has held for at least `forMs`, and nothing else has changed for as long: what waited behind a cut brings old news when
   * it heals.
   */
  has(observer: SimNode, subject: Uid, standing: Standing, forMs: number): boolean {
    const { nowMs } = this.sim
    return (
      this.of(observer, subject).standing === standing &&
      nowMs >= this.of(observer, subject).sinceMs + forMs &&
      nowMs >= this.steadySinceMs + forMs
    )
  }

  /** How long the loop of this node has not turned. */
  stillForMs(uid: Uid): number {
    return this.sim.nowMs - (this.stoppedMs.get(uid) ?? this.sim.nowMs)
  }

  /** To be called after every change of a node or a way. */
  refresh(): void {
    const { nodes, nowMs } = this.sim
    for (const { uid, frozen } of nodes) {
      if (!frozen) this.stoppedMs.delete(uid)
      else if (!this.stoppedMs.has(uid)) this.stoppedMs.set(uid, nowMs)
    }
    const next = new Map<Uid, Map<Uid, Fact>>()
    for (const observer of nodes) {
      if (!isAwake(observer)) continue
      const heard = this.reach(observer, nodes, (from, to) => this.faultOf(to, from) !== 'closed')
      const circle = this.reach(
        observer,
        nodes,
        (a, b) => this.faultOf(a, b) !== 'closed' || this.faultOf(b, a) !== 'closed',
      )
      const row = new Map<Uid, Fact>()
      for (const subject of nodes) {
        if (subject === observer) continue
        const standing = this.standingOf(subject, heard, circle)
        const known = this.facts.get(observer.uid)?.get(subject.uid)
        row.set(subject.uid, known?.standing === standing ? known : { standing, sinceMs: nowMs })
      }
      next.set(observer.uid, row)
    }
    this.facts = next
    this.steadySinceMs = nowMs
  }

  private standingOf(subject: SimNode, heard: ReadonlySet<SimNode>, circle: ReadonlySet<SimNode>): Standing {
    if (!heard.has(subject) || !this.hasProcess(subject)) return 'silent'
    const isOpen = [...circle].every(
      (other) =>
        other === subject ||
        !this.hasProcess(other) ||
        (this.faultOf(subject, other) === undefined && this.faultOf(other, subject) === undefined),
    )
    if (!isOpen) return 'unclear'
    return isAwake(subject) ? 'sound' : 'stalled'
  }

  /** Its process runs; its loop may stand still. */
  private hasProcess(node: SimNode): boolean {
    return node.ended === undefined && !this.sim.network.isPaused(node.address)
  }

  /** All nodes on ways that begin at `start` and lead over nodes that are awake. */
  private reach(
    start: SimNode,
    nodes: readonly SimNode[],
    leads: (from: SimNode, to: SimNode) => boolean,
  ): Set<SimNode> {
    const found = new Set([start])
    for (const from of found) {
      if (!isAwake(from)) continue
      for (const to of nodes) if (!found.has(to) && leads(from, to)) found.add(to)
    }
    return found
  }
}

export function isAwake(node: SimNode): boolean {
  return node.ended === undefined && !node.frozen
}
