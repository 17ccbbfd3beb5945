/** The wildcard host. */
export const ANY = '*'

/** Maps directed links between `host:port` names to values. The most specific matching entry wins. */
export class WayTable<V> {
  private readonly ways = new Map<string, Map<string, V>>()

  get(from: string, to: string): V | undefined {
    if (this.ways.size === 0) return undefined
    return this.at(from, to) ?? this.at(from, ANY) ?? this.at(ANY, to) ?? this.at(ANY, ANY)
  }

  set(from: string, to: string, value: V): void {
    const known = this.ways.get(from)
    if (known === undefined) this.ways.set(from, new Map([[to, value]]))
    else known.set(to, value)
  }

  /** Deletes entries. `ANY` also matches entries for specific hosts. */
  delete(from: string, to: string): void {
    for (const [key, ways] of from === ANY ? [...this.ways] : [[from, this.ways.get(from)] as const]) {
      if (to === ANY) ways?.clear()
      else ways?.delete(to)
      if (ways?.size === 0) this.ways.delete(key)
    }
  }

  private at(from: string, to: string): V | undefined {
    return this.ways.get(from)?.get(to)
  }
}
