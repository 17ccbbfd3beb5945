/** Adds up amounts by name. */
import { LOAD_BOUNDS } from './bounds.js'

export type NamedSum = readonly [name: string, sum: number]

/** Returns `name`, or a shared name if `known` has no room for another. A program can generate its topics. */
export function boundedName(known: ReadonlyMap<string, unknown>, name: string, namesMax: number): string {
  return known.size < namesMax || known.has(name) ? name : '_OTHER'
}

export class Sums {
  private readonly sums = new Map<string, number>()

  static ofTypes(): Sums {
    return new Sums(LOAD_BOUNDS.typesMax)
  }

  constructor(private readonly namesMax = Number.POSITIVE_INFINITY) {}

  add(name: string, amount: number): void {
    const key = boundedName(this.sums, name, this.namesMax)
    this.sums.set(key, (this.sums.get(key) ?? 0) + amount)
  }

  clear(): void {
    this.sums.clear()
  }

  descending(): NamedSum[] {
    return [...this.sums].sort(([, a], [, b]) => b - a)
  }
}
