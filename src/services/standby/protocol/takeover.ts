/**
 * B2: a new coordinator recovers the table of units and locks. It reads all copies that its first record
 * names, and uses the first that arrives in full. Reading *seals* a copy: it then refuses updates of earlier
 * terms. Rule numbers refer to docs/internals/rules.md.
 */
import type { Uid } from '../../../base/address.js'
import {
  type Answer,
  type Emit,
  type Entry,
  type NamedCopies,
  STANDBY_LIMITS,
  type TermId,
} from './messages.js'

interface Reader {
  readonly entries: Entry[]
  /** When the next page is to be requested. It is infinite while a call is in flight. */
  dueMs: number
}

export class Takeover {
  readonly #readers: Map<Uid, Reader>

  constructor(
    private readonly id: TermId,
    private readonly copies: NamedCopies,
    private readonly emit: Emit,
  ) {
    this.#readers = new Map(copies.uids.map((uid) => [uid, { entries: [], dueMs: Number.NEGATIVE_INFINITY }]))
  }

  /** Returns when the next call is due. */
  step(nowMs: number): number {
    let nextMs = Number.POSITIVE_INFINITY
    for (const [to, reader] of this.#readers) {
      if (reader.dueMs <= nowMs) {
        reader.dueMs = Number.POSITIVE_INFINITY
        const call = {
          type: 'seal',
          ...this.id,
          of: this.copies.term,
          offset: reader.entries.length,
        } as const
        this.emit({ type: 'call', to, call })
      }
      nextMs = Math.min(nextMs, reader.dueMs)
    }
    return nextMs
  }

  answered(from: Uid, answer: Answer | undefined, nowMs: number): void {
    const reader = this.#readers.get(from)
    if (reader === undefined) return
    if (typeof answer === 'boolean') return void this.#readers.delete(from)
    reader.dueMs = answer === undefined ? nowMs + STANDBY_LIMITS.retryMs : nowMs
    if (answer === undefined) return
    reader.entries.push(...answer)
    if (answer.length === STANDBY_LIMITS.pageEntries) return
    this.#readers.clear()
    this.emit({ type: 'recovered', entries: reader.entries })
  }
}
