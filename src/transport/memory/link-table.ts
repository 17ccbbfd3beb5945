/** The wildcard host. */
export const ANY = '*'

/** Maps directed links between `host:port` names to values. The most specific matching entry wins. */
export class LinkTable<V> {
  private readonly links = new Map<string, Map<string, V>>()

  get(from: string, to: string): V | undefined {
    if (this.links.size === 0) return undefined
    return this.at(from, to) ?? this.at(from, ANY) ?? this.at(ANY, to) ?? this.at(ANY, ANY)
  }

  set(from: string, to: string, value: V): void {
    const known = this.links.get(from)
    if (known === undefined) this.links.set(from, new Map([[to, value]]))
    else known.set(to, value)
  }

  /** Deletes entries. `ANY` also matches entries for specific hosts. */
  delete(from: string, to: string): void {
    for (const [key, links] of from === ANY ? [...this.links] : [[from, this.links.get(from)] as const]) {
      if (to === ANY) links?.clear()
      else links?.delete(to)
      if (links?.size === 0) this.links.delete(key)
    }
  }

  private at(from: string, to: string): V | undefined {
    return this.links.get(from)?.get(to)
  }
}
