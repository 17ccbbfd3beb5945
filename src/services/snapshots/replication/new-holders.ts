/**
 * Gives a new holder one unit of this node at a time (H3 in docs/internals/rules.md). Such a holder needs the unit's
 * full state, and its process may have just started. So it gets that state as a trial write, which no save waits for.
 *
 * Safety: the unit keeps saving to the holders in its index entry meanwhile, so it loses no copy.
 */
import type { Member } from '../../../membership/model/model.js'
import type { SnapshotMeta } from '../model/backend.js'
import { compareClaims } from '../model/order.js'
import type { Places } from './committer.js'
import type { HolderIndex } from './holder-index.js'

export class NewHolders {
  #isCopying = false
  /** The lists whose preferred members hold their unit, or have had their trial. A change of members brings new lists. */
  readonly #reached = new WeakSet<readonly Member[]>()

  constructor(
    private readonly index: Pick<HolderIndex, 'of'>,
    private readonly copies: number,
  ) {}

  /** Narrows the other members that a save prefers. */
  placesOf(unit: string, meta: SnapshotMeta, preferred: readonly Member[]): Places {
    const { copies } = this
    const entry = this.#reached.has(preferred) ? undefined : this.index.of(unit)
    // The first save of a claim sends the full state to every holder anyway.
    if (entry === undefined || compareClaims(entry, meta) !== 0) return { others: preferred }
    const present = preferred.filter(({ nodeId }) => entry.at.includes(nodeId))
    const newcomer = preferred.slice(0, copies).find((member) => !present.includes(member))
    if (newcomer === undefined) this.#reached.add(preferred)
    const indexed = entry.at.length - Number(entry.at.includes(meta.owner.nodeId))
    const isUrgent = present.length === 0 || present.length < Math.min(indexed, copies)
    if (newcomer === undefined || isUrgent) return { others: preferred }
    // With enough holders, the other members come last, and replace only a disk that fails.
    const others = present.length < copies ? present : [...new Set([...present, ...preferred])]
    if (this.#isCopying) return { others }
    this.#isCopying = true
    const onEnd = () => {
      this.#isCopying = false
      this.#reached.add(preferred)
    }
    return { others, trial: { member: newcomer, onEnd } }
  }
}
