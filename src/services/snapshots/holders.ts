/**
 * Which members have the last snapshot of each unit. The whole cluster knows it by its directory, so that nobody takes an older one for the last while those are
 * away that have it. It changes with who they are, not with each snapshot: from the one that it names on, each goes to all of them.
 */
import { HOLDERS_PREFIX } from '../authority/quorum-index.js'
import type { Directory, DirectoryRecord, HandedDirectory } from '../directory/directory.js'
import { UNIT } from '../directory/known-node.js'
import { isPlace } from './check-marks.js'
import { SNAPSHOT_LIMITS } from './limits.js'
import { compareClaims, newestFirst } from './order.js'
import type { SnapshotPlace } from './shelf.js'
import type { AffiliationOf } from './strangers.js'

/** Of the records that say so, by the name of the unit. */
export const KEPT = HOLDERS_PREFIX

export interface Holding extends SnapshotPlace {
  /** Their nodeIds. */
  readonly at: readonly string[]
}

export class Holders {
  readonly #directory: HandedDirectory
  readonly #affiliationOf: AffiliationOf
  readonly #onFailure: (error: unknown) => void
  /** Of each unit the last note of an owner in this cluster: one that a disk brings from another cluster may take its place in the directory. */
  readonly #own = new Map<string, Holding>()

  constructor(directory: HandedDirectory, affiliationOf: AffiliationOf, onFailure: (error: unknown) => void) {
    this.#directory = directory
    this.#affiliationOf = affiliationOf
    this.#onFailure = onFailure
    directory.onChange((record) => {
      if (!record.key.startsWith(KEPT)) return
      const unit = record.key.slice(KEPT.length)
      const holding = holdingIn(record)
      if (holding === undefined) this.#own.delete(unit)
      else if (this.#isOwn(holding)) this.#own.set(unit, holding)
    })
  }

  /** This node has heard what was noted before it came. */
  get areHandedOver(): boolean {
    return this.#directory.isCompared
  }

  of(unit: string): Holding | undefined {
    return holdingIn(this.#directory.get(KEPT + unit))
  }

  /** What was read from disk has not been told as a change. To be called when an incarnation of this node knows its cluster. */
  rememberOwn(): void {
    for (const [unit, holding] of holdingsIn(this.#directory))
      if (this.#isOwn(holding)) this.#own.set(unit, holding)
  }

  /** The next incarnation of this node may come into another cluster. */
  forgetOwn(): void {
    this.#own.clear()
  }

  /** The last that an owner in this cluster has noted, as far as this node has heard. */
  own(unit: string): Holding | undefined {
    const [noted, last] = [this.of(unit), this.#own.get(unit)]
    if (noted !== undefined && this.#isOwn(noted)) return noted
    // Its owner may have been removed so long ago that it is forgotten.
    return last !== undefined && this.#affiliationOf(last.owner.uid) !== 'stranger' ? last : undefined
  }

  /** What a new owner has to find. `owns`: what members have told as their `own`; it goes before the note of another cluster. */
  awaited(unit: string, owns: readonly unknown[]): Holding | undefined {
    const noted = this.of(unit)
    if (noted === undefined || this.#affiliationOf(noted.owner.uid) !== 'stranger') return noted
    return owns.filter(isHolding).sort(newestFirst)[0] ?? noted
  }

  /** This snapshot is at these, and the next ones will be. For whoever has written it. */
  note(unit: string, place: SnapshotPlace, at: readonly string[]): void {
    if (!this.says(unit, place, at) && this.after(unit, place) === undefined)
      this.#put(unit, place, listOf(at))
  }

  /** Whether that is noted already. */
  says(unit: string, place: SnapshotPlace, at: readonly string[]): boolean {
    const noted = this.of(unit)
    return noted !== undefined && compareClaims(place, noted) === 0 && noted.at.join() === listOf(at).join()
  }

  /** What a later owner than this one has noted. */
  after(unit: string, place: SnapshotPlace): Holding | undefined {
    const noted = this.of(unit)
    return noted !== undefined && compareClaims(noted, place) > 0 ? noted : undefined
  }

  /** Who is known to have had any unit, or a snapshot of one. */
  everybody(): ReadonlySet<string> {
    const owners = this.#directory.list(UNIT).map(({ author }) => author)
    return new Set([...owners, ...[...holdingsIn(this.#directory).values()].flatMap(({ at }) => at)])
  }

  /** Differs whenever the note does. */
  versionOf(unit: string): number | undefined {
    return this.#directory.get(KEPT + unit)?.version
  }

  /** For another member to `learn`. */
  record(unit: string): unknown {
    return this.#directory.handOut(KEPT + unit)
  }

  learn(from: string, unit: string, record: unknown): boolean {
    return this.#directory.takeIn(from, KEPT + unit, record)
  }

  stored(): Promise<void> {
    return this.#directory.stored()
  }

  /**
   * So are these, who were given it since; nobody writes a later one meanwhile. `lacked` it before that, whatever is noted of them: a nodeId may come back with
   * an empty disk. False: it is to be said again later.
   */
  add(unit: string, place: SnapshotPlace, at: readonly string[], lacked: readonly string[] = []): boolean {
    const before = this.of(unit)
    if (before === undefined || compareClaims(place, before) !== 0) return true
    // Whoever has just come may know of nothing but what was true when it went.
    if (!this.#directory.isWhole) return false
    // The last ones are those that are there.
    const others = before.at.filter((nodeId) => !at.includes(nodeId) && !lacked.includes(nodeId))
    this.note(unit, place, [...others, ...at].slice(-SNAPSHOT_LIMITS.holdersMax))
    return true
  }

  forget(unit: string): void {
    this.#change(() => this.#directory.remove(KEPT + unit))
  }

  #isOwn({ owner }: Holding): boolean {
    return this.#affiliationOf(owner.uid) === 'member'
  }

  #put(unit: string, { fence, version, owner }: SnapshotPlace, at: readonly string[]): void {
    const { nodeId, uid } = owner
    this.#change(() => this.#directory.put(KEPT + unit, { fence, version, nodeId, uid, at }, fence))
  }

  /** A directory that is full knows less, and keeps nobody from going on. */
  #change(change: () => void): void {
    try {
      change()
    } catch (error) {
      this.#onFailure(error)
    }
  }
}

function listOf(nodeIds: readonly string[]): readonly string[] {
  return [...new Set(nodeIds)].sort().slice(0, SNAPSHOT_LIMITS.holdersMax)
}

export function holdingsIn(directory: Directory): ReadonlyMap<string, Holding> {
  const holdings = new Map<string, Holding>()
  for (const record of directory.list(KEPT)) {
    const holding = holdingIn(record)
    if (holding !== undefined) holdings.set(record.key.slice(KEPT.length), holding)
  }
  return holdings
}

/** Others may have written it. */
function holdingIn(record: DirectoryRecord | undefined): Holding | undefined {
  const { fence, version, nodeId, uid, at } = (record?.value ?? {}) as Readonly<Record<string, unknown>>
  const holding = { fence, version, owner: { nodeId, uid }, at }
  return isHolding(holding) ? holding : undefined
}

function isHolding(value: unknown): value is Holding {
  if (!isPlace(value)) return false
  const { at } = value as Partial<Holding>
  return Array.isArray(at) && at.every((one) => typeof one === 'string')
}

/** Whether the last snapshot is among those that were found: `found` has the newest of each member that has answered. */
export function isLastFound(
  holding: Holding | undefined,
  found: Iterable<readonly [nodeId: string, newest: SnapshotPlace | undefined]>,
): boolean {
  if (holding === undefined) return true
  for (const [nodeId, newest] of found) {
    if (newest === undefined) continue
    // A later owner has written since, and of that nothing is known.
    if (compareClaims(newest, holding) > 0) return true
    if (holding.at.includes(nodeId) && newestFirst(newest, holding) <= 0) return true
  }
  return false
}
