/**
 * The suspicions of each subject, by slot (its index in uid order). A partition creates thousands, and few
 * change between two evaluations. So the table lives as long as the member list, and applies only the entries
 * that have changed.
 */
import { memoized } from '../model/memoized.js'
import type { MemberEntry, RowsEntry } from '../model/model.js'
import type { RingTopology } from '../overlay/rings.js'
import type { ReadonlyState } from '../state/readonly-state.js'

/** The slot of an observer, with a lowest bit that is set for `stalled` and clear for `unreachable`. */
export type Suspicion = number

export const observerOf = (suspicion: Suspicion): number => suspicion >> 1
export const isStall = (suspicion: Suspicion): boolean => (suspicion & 1) === 1

/** Translates an entry to pairs of subject and suspicion. The nodes of one process share the result. */
const translatorFor = memoized((topology: RingTopology) =>
  memoized((entry: RowsEntry): readonly number[] => {
    const observer = topology.slotOf(entry.observer)
    const pairs: number[] = []
    if (observer === undefined) return pairs
    for (const { subject, status } of entry.rows) {
      const slot = topology.slotOf(subject)
      if (slot !== undefined) pairs.push(slot, 2 * observer + Number(status === 'stalled'))
    }
    return pairs
  }),
)

export class SuspicionTable {
  /** Excludes downed observers. The lists are unordered and never empty. */
  bySubject: (Suspicion[] | undefined)[] = []
  /** The number of `stalled` suspicions. */
  stalls = 0
  /** The applied entries, in the order of `state.rows`. Only a change of members can remove one from there. */
  private entries: RowsEntry[] = []
  private topology: RingTopology | undefined
  private members: readonly MemberEntry[] = []

  /** `members` must list the members of `topology` in the same order. */
  update(state: ReadonlyState, topology: RingTopology, members: readonly MemberEntry[]): void {
    if (topology !== this.topology || members !== this.members) {
      this.topology = topology
      this.members = members
      this.bySubject = new Array(members.length).fill(undefined)
      this.entries = []
      this.stalls = 0
    }
    const translate = translatorFor(topology)
    let at = 0
    for (const entry of state.rows.values()) {
      const before = this.entries[at]
      if (entry !== before) {
        this.apply(translate(entry), 1)
        if (before !== undefined) this.apply(translate(before), -1)
        this.entries[at] = entry
      }
      at++
    }
  }

  /** Adds (1) or removes (-1) the suspicions of one observer. `pairs` alternates subject and suspicion. */
  private apply(pairs: readonly number[], sign: 1 | -1): void {
    if (pairs.length === 0 || this.members[observerOf(pairs[1]!)]?.status === 'down') return
    const { bySubject } = this
    for (let i = 0; i < pairs.length; i += 2) {
      const subject = pairs[i]!
      const suspicion = pairs[i + 1]!
      const list = bySubject[subject]
      if (isStall(suspicion)) this.stalls += sign
      if (list === undefined) bySubject[subject] = [suspicion]
      else if (sign > 0) list.push(suspicion)
      else if (list.length === 1) bySubject[subject] = undefined
      else {
        list[list.indexOf(suspicion)] = list[list.length - 1]!
        list.pop()
      }
    }
  }
}
