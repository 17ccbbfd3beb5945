/** Counters that go on rising while what counts is replaced. */
export class CounterSums {
  readonly #sums = new Map<string, number>()

  /** Of what counts no more. */
  add(counters: Readonly<Record<string, number>>): void {
    for (const [name, count] of Object.entries(counters))
      this.#sums.set(name, (this.#sums.get(name) ?? 0) + count)
  }

  /** All that was counted, with what is counted now. */
  with(counters: Readonly<Record<string, number>>): Readonly<Record<string, number>> {
    if (this.#sums.size === 0) return counters
    const all = { ...counters }
    for (const [name, count] of this.#sums) all[name] = (all[name] ?? 0) + count
    return all
  }
}
