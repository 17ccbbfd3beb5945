/** The current faults of directed links between simulated nodes. */
import type { SimNode } from './sim-node.js'

/** `closed`: nothing passes. `doubtful`: traffic may be lost or delayed. `slow`: it is delayed. */
export type LinkFault = 'closed' | 'doubtful' | 'slow'

export class LinkFaults {
  private readonly links = new Map<SimNode, Map<SimNode, LinkFault>>()

  of(from: SimNode, to: SimNode): LinkFault | undefined {
    return this.links.get(from)?.get(to)
  }

  clear(): void {
    this.links.clear()
  }

  /** If faults overlap, `closed` wins. */
  add(from: SimNode, to: SimNode, fault: LinkFault): void {
    const links = this.links.get(from) ?? new Map<SimNode, LinkFault>()
    this.links.set(from, links)
    if (links.get(to) !== 'closed') links.set(to, fault)
  }
}
