/** The current faults of directed links between simulated nodes. */
import type { SimNode } from './sim-node.js'

/** `closed`: nothing passes. `doubtful`: traffic may be lost or delayed. */
export type WayFault = 'closed' | 'doubtful'

export class WayFaults {
  private readonly ways = new Map<SimNode, Map<SimNode, WayFault>>()

  of(from: SimNode, to: SimNode): WayFault | undefined {
    return this.ways.get(from)?.get(to)
  }

  clear(): void {
    this.ways.clear()
  }

  /** If faults overlap, `closed` wins. */
  add(from: SimNode, to: SimNode, fault: WayFault): void {
    const ways = this.ways.get(from) ?? new Map<SimNode, WayFault>()
    this.ways.set(from, ways)
    if (ways.get(to) !== 'closed') ways.set(to, fault)
  }
}
