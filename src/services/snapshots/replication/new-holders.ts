/**
 * Gives a new holder one unit of this node at a time (H3 in docs/internals/rules.md). Such a holder needs the unit's
 * full state, and the save waits for it. So after a join, the next saves of all units would queue at one disk.
 *
 * Safety: the other units keep saving to the holders in their index entries, so none loses a copy.
 */
import type { Member } from '../../../core/model/model.js'
import type { SnapshotMeta } from '../model/backend.js'
import { compareClaims } from '../model/order.js'
import type { HolderIndex } from './holder-index.js'

export class NewHolders {
  /** The unit whose current save goes to a new holder. */
  #copying: string | undefined
  /** Speed: the lists whose preferred members already hold their unit. A change of members brings new lists. */
  readonly #reached = new WeakSet<readonly Member[]>()

  constructor(
    private readonly index: Pick<HolderIndex, 'of'>,
    private readonly copies: number,
  ) {}

  /** Narrows the other members that a save prefers. Call `saved` when its writes are decided. */
  placesOf(unit: string, meta: SnapshotMeta, preferred: readonly Member[]): readonly Member[] {
    const { copies } = this
    const entry = this.#reached.has(preferred) ? undefined : this.index.of(unit)
    // The first save of a claim sends the full state to every holder anyway.
    if (entry === undefined || compareClaims(entry, meta) !== 0) return preferred
    const present = preferred.filter(({ nodeId }) => entry.at.includes(nodeId))
    if (preferred.slice(0, copies).every((member) => present.includes(member))) {
      this.#reached.add(preferred)
      return preferred
    }
    const indexed = entry.at.length - Number(entry.at.includes(meta.owner.nodeId))
    const isUrgent = present.length === 0 || present.length < Math.min(indexed, copies)
    if (isUrgent) return preferred
    this.#copying ??= unit
    if (this.#copying === unit) return preferred
    // With enough holders, the other members come last, and replace only a disk that fails.
    return present.length < copies ? present : [...new Set([...present, ...preferred])]
  }

  saved(unit: string): void {
    if (this.#copying === unit) this.#copying = undefined
  }
}
