/**
 * Draws conclusions from the samples of a balanced address. It assumes that the balancer chooses at random among
 * the incarnations that have answered so far. A balancer that takes turns only makes the conclusions safer.
 */
import type { Uid } from '../../base/address.js'
import { INSTANCE_LIMITS, SAMPLE_LIMITS } from './limits.js'

export class Census {
  /** The number of each incarnation's latest answer, oldest first, and its share then as a multiple of an even one. */
  readonly #latest = new Map<Uid, { readonly answer: number; readonly ratio: number }>()
  #answers = 0

  get size(): number {
    return this.#latest.size
  }

  /** The number of samples that one more instance would hardly evade. */
  get searchSamples(): number {
    const known = Math.min(Math.max(this.size, 1), SAMPLE_LIMITS.instancesMax)
    return Math.ceil(Math.log(SAMPLE_LIMITS.searchMissChance) / Math.log(known / (known + 1)))
  }

  /** Counts an answer. Removes and returns the incarnations whose absence chance no longer explains. */
  count(uid: Uid, ratio: number): Uid[] {
    this.#latest.delete(uid)
    this.#latest.set(uid, { answer: ++this.#answers, ratio: Math.min(ratio, 1) })
    const absent: Uid[] = []
    for (const one of this.#latest.keys()) {
      const isOverLimit = this.size - absent.length > INSTANCE_LIMITS.addressesMax
      if (isOverLimit || this.#chanceOfAbsence(one) < SAMPLE_LIMITS.forgetChance) absent.push(one)
    }
    for (const one of absent) this.remove(one)
    return absent
  }

  /** Whether the incarnation has been absent for so long that more samples should decide. */
  isDoubtful(uid: Uid): boolean {
    return this.#chanceOfAbsence(uid) < SAMPLE_LIMITS.doubtChance
  }

  remove(uid: Uid): void {
    this.#latest.delete(uid)
  }

  #chanceOfAbsence(uid: Uid): number {
    const { answer = this.#answers, ratio = 1 } = this.#latest.get(uid) ?? {}
    return (1 - ratio / this.size) ** (this.#answers - answer)
  }
}
