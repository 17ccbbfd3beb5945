/**
 * Chooses the lookups that make LevelDB merge the tombstones of some keys with their values. A lookup that passes
 * through two tables counts as a seek of the first. After enough seeks, LevelDB merges that table into the next level.
 */
import type { Table } from './level-manifest.js'

/** Makes an absent key that sorts directly after a stored one. Stored keys are UTF-8, which has no byte 255. */
const ABSENT = '\0\xff'
/** An iterator counts one seek whenever it has passed about this much data. */
const SCAN_BYTES = 2 ** 20

export interface Lookup {
  /** It has one character per byte. */
  readonly key: string
  /** If true, an iterator must pass the key's old value. Otherwise the key is absent. */
  readonly isScan: boolean
}

interface Target {
  readonly key: string
  /** The key with one character per byte. */
  readonly bytes: string
  readonly isDeleted: boolean
  /** No level above this one has the tombstone. */
  level: number
}

export class SeekPlan {
  #targets: Target[]
  /** The last table of level 0 that can have a tombstone. Later writes must not prolong the plan. */
  #lastTable: number | undefined

  /** The keys that are not in `deleted` were overwritten. Their newer values take the place of tombstones. */
  constructor(keys: readonly string[], deleted: ReadonlySet<string>) {
    this.#targets = keys.map((key) => {
      return { key, bytes: Buffer.from(key).toString('latin1'), isDeleted: deleted.has(key), level: 0 }
    })
  }

  /** The keys whose tombstones may still be above their values, in the given order. */
  get keysLeft(): string[] {
    return this.#targets.map(({ key }) => key)
  }

  /**
   * Takes the current tables, which must have the tombstones. Returns undefined if no key is left, or if no lookup
   * helps those that are.
   */
  next(tables: readonly Table[]): Lookup | undefined {
    this.#lastTable ??= tables.reduce((last, { number }) => Math.max(last, number), 0)
    const keys = this.#targets.map(({ bytes }) => bytes).sort()
    const [first = '', last = ''] = [keys[0], keys.at(-1)]
    const sorted = tables
      .filter(({ smallest, largest }) => smallest <= last && largest >= first)
      .sort((a, b) => a.level - b.level || b.number - a.number)
    let best: { lookup: Lookup; rank: number } | undefined
    this.#targets = this.#targets.filter((target) => {
      const covering = sorted.filter((table) => covers(table, target.bytes))
      const [upper, ...lower] = covering.filter((table) => this.#mayHave(table, target))
      if (upper === undefined || lower.length === 0) return false
      target.level = upper.level
      const lookup = lookupFor(target, upper, lower)
      if (lookup === undefined) return true
      // Speed: upper levels come first, so that each lower table is rewritten once. A newer table that is in the way
      // must be merged first, and a scan costs more than a lookup.
      const rank = 4 * upper.level + 2 * Number(covering[0] !== upper) + Number(lookup.isScan)
      if (best === undefined || rank < best.rank) best = { lookup, rank }
      return true
    })
    return best?.lookup
  }

  #mayHave({ level, number }: Table, target: Target): boolean {
    return level >= target.level && (level > 0 || number <= this.#lastTable!)
  }
}

function lookupFor(
  { bytes: key, isDeleted }: Target,
  upper: Table,
  lower: readonly Table[],
): Lookup | undefined {
  const absent = [key, upper.smallest, ...lower.map(({ smallest }) => smallest)]
    .map((stored) => stored + ABSENT)
    .find((one) => covers(upper, one) && lower.some((table) => covers(table, one)))
  if (absent !== undefined) return { key: absent, isScan: false }
  // A large value fills a table alone, so no absent key is in its range. A scan stops at a newer value, and
  // does not count for a table that ends with the tombstone.
  const isLarge = ({ smallest, largest, bytes }: Table) => smallest === largest && bytes >= SCAN_BYTES
  return isDeleted && key < upper.largest && lower.some(isLarge) ? { key, isScan: true } : undefined
}

function covers({ smallest, largest }: Table, key: string): boolean {
  return smallest <= key && key <= largest
}
