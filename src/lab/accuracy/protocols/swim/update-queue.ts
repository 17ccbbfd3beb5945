/**
 * SWIM's queue of membership updates to piggyback (section 4.1 of the paper). It keeps the latest update per
 * member and sends it `ceil(retransmit * log10(n + 1))` times, least-sent first.
 */

export type Status = 'alive' | 'suspect' | 'dead'

export interface Word {
  readonly subject: number
  readonly status: Status
  readonly incarnation: number
  /** The originator. A suspicion from a second originator is a confirmation. */
  readonly from: number
}

export const NO_NEWS: readonly Word[] = []
const UNSAID = -1

export class News {
  /** Indexed by transmission count, then by subject. */
  private readonly words: readonly Map<number, Word>[]
  /** The transmission count of each subject's update. */
  private readonly sent: Int8Array
  private count = 0

  constructor(
    retransmit: number,
    members: number,
    private readonly wordsMax: number,
  ) {
    this.words = Array.from({ length: Math.ceil(retransmit * Math.log10(members + 1)) }, () => new Map())
    this.sent = new Int8Array(members).fill(UNSAID)
  }

  get isEmpty(): boolean {
    return this.count === 0
  }

  /** Replaces any queued update about the same member. */
  add(word: Word): void {
    this.remove(word.subject)
    this.put(word, 0)
  }

  /** Returns the updates for the next message and counts their transmission. */
  take(): readonly Word[] {
    if (this.count === 0) return NO_NEWS
    const taken: Word[] = []
    for (const words of this.words) {
      for (const word of words.values()) {
        if (taken.length === this.wordsMax) break
        taken.push(word)
      }
    }
    for (const word of taken) {
      const sent = this.sent[word.subject]! + 1
      this.remove(word.subject)
      if (sent < this.words.length) this.put(word, sent)
    }
    return taken
  }

  private put(word: Word, sent: number): void {
    this.words[sent]!.set(word.subject, word)
    this.sent[word.subject] = sent
    this.count += 1
  }

  private remove(subject: number): void {
    const sent = this.sent[subject]!
    if (sent === UNSAID) return
    this.words[sent]!.delete(subject)
    this.sent[subject] = UNSAID
    this.count -= 1
  }
}
