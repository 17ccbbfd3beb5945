/** Keeps counters monotonic when their source is replaced, as on a rejoin. */
export class CounterSums {
  readonly #sums = new Map<string, number>()

  /** Adds the final values of a retired source. */
  add(counters: Readonly<Record<string, number>>): void {
    for (const [name, count] of Object.entries(counters))
      this.#sums.set(name, (this.#sums.get(name) ?? 0) + count)
  }

  /** Returns the current source's counters plus those of all retired sources. */
  with(counters: Readonly<Record<string, number>>): Readonly<Record<string, number>> {
    if (this.#sums.size === 0) return counters
    const all = { ...counters }
    for (const [name, count] of this.#sums) all[name] = (all[name] ?? 0) + count
    return all
  }
}

/** Copies counters into `target`. With this many keys, a spread or `Object.assign` takes over twice as long. */
export function assignCounters(
  target: Record<string, number>,
  ...sources: readonly (Readonly<Record<string, number>> | undefined)[]
): Record<string, number> {
  for (const source of sources) for (const name in source) target[name] = source[name]!
  return target
}
