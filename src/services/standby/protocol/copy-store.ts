/**
 * One incarnation's in-memory copies of the coordinator's table, which says who holds each unit and lock. A
 * new coordinator *seals* a copy by reading it: the store then refuses all calls of earlier terms (B2).
 * Rule numbers refer to docs/internals/rules.md.
 */
import {
  type Answer,
  type Call,
  type Drop,
  type Entry,
  type Seal,
  STANDBY_LIMITS,
  type TermId,
  type Update,
  type Value,
} from './messages.js'

interface Copy extends TermId {
  readonly entries: Map<string, Value>
  /** The number of its last update. */
  number: number
  /** The number of the update that last emptied it. It has every later one. */
  firstNumber: number
  /** The entries at the time of the first seal. */
  sealed?: readonly Entry[]
}

export class CopyStore {
  #promisedTerm = 0
  #copies: Copy[] = []

  /** Calls of earlier terms are refused. */
  get promised(): number {
    return this.#promisedTerm
  }

  /** How many copies it has. */
  get size(): number {
    return this.#copies.length
  }

  /**
   * Returns the coordinator's own copy, which it changes in place. Its infinite `number` keeps the updates
   * and drops of its own term from touching it.
   */
  open({ history, term }: TermId): Map<string, Value> {
    const entries = new Map<string, Value>()
    this.#promisedTerm = Math.max(this.#promisedTerm, term)
    this.#copies.push({
      history,
      term,
      entries,
      number: Number.POSITIVE_INFINITY,
      firstNumber: Number.POSITIVE_INFINITY,
    })
    return entries
  }

  /** Frees an own copy that no record names. */
  discard({ history, term }: TermId): void {
    const own = this.#find(history, term)
    this.#copies = this.#copies.filter((copy) => copy !== own)
  }

  answer(call: Call): Answer {
    if (call.term < this.#promisedTerm) return false
    this.#promisedTerm = call.term
    if (call.type === 'update') return this.#update(call)
    return call.type === 'seal' ? this.#sealAndRead(call) : this.#drop(call)
  }

  #find(history: string, term: number): Copy | undefined {
    return this.#copies.find((copy) => copy.term === term && copy.history === history)
  }

  #update({ history, term, number, isFirst, changes }: Update): boolean {
    let copy = this.#find(history, term)
    if (copy === undefined) {
      if (!isFirst) return false
      copy = { history, term, entries: new Map(), number: 0, firstNumber: number }
      this.#copies.push(copy)
    }
    // An update that also travels with a grant may be handled after the next one.
    if (number <= copy.number) return number >= copy.firstNumber
    copy.number = number
    if (isFirst) {
      copy.entries.clear()
      copy.firstNumber = number
    }
    for (const [key, value] of changes) {
      if (value === null) copy.entries.delete(key)
      else copy.entries.set(key, value)
    }
    return true
  }

  #sealAndRead({ history, of, offset }: Seal): Answer {
    const copy = this.#find(history, of)
    if (copy === undefined) return false
    copy.sealed ??= [...copy.entries]
    return copy.sealed.slice(offset, offset + STANDBY_LIMITS.pageEntries)
  }

  #drop({ history, term, below }: Drop): boolean {
    const own = this.#find(history, term)
    this.#copies = this.#copies.filter((copy) => (copy === own ? copy.number >= below : copy.term >= term))
    return true
  }
}
