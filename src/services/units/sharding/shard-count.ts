/**
 * Checks the configured number of shards against the stored entities. An entity's id and that number decide
 * its shard, so with another number its state would not be found.
 *
 * The number is recorded in the directory, which members with a `dataDir` persist, and in an external
 * snapshot store. For data of releases before 0.3.0 it is inferred from the shards in which entities are
 * stored.
 */
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import type { Directory } from '../../directory/directory.js'
import { atOnce } from '../../snapshots/changes/slices.js'
import { isOwn, readTable } from '../../snapshots/format/entity-table.js'
import type { SnapshotOwner, SnapshotStore } from '../../snapshots/snapshot-store.js'
import { SHARD_SIGN, shardOf } from '../allocation/offer.js'
import { hashOf } from '../allocation/placement.js'
import { UNIT_PREFIX } from '../delivery/locate.js'
import { UNIT_LIMITS } from '../limits.js'

export const SHARD_COUNT_PREFIX = 'shards/'
/** This many stored entities almost surely fit only one number of shards. */
const SAMPLE_ENTITIES = 32
const READS_AT_ONCE = 8

export interface ShardCountPorts {
  readonly directory: Directory
  /** Undefined if the entities are not remembered. */
  readonly snapshots: SnapshotStore | undefined
  /** The snapshots outlive the members' disks, and so the directory. */
  readonly isExternal: boolean
  self(): SnapshotOwner
}

type SampledEntity = { readonly shard: number; readonly hash: number }

export function recordedShardCount(directory: Pick<Directory, 'get'>, name: string): number | undefined {
  return asCount(directory.get(SHARD_COUNT_PREFIX + name)?.value)
}

/** The error of a node whose offer conflicts with an older member's. */
export function mismatchError(directory: Directory, name: string, own: number | undefined): Error {
  const expected = `the same kind of unit with the same number of shards as on members that have offered ${name} for longer`
  const theirs = recordedShardCount(directory, name)
  const counts =
    theirs === undefined ? '' : ` (${own} here, ${theirs} there). Restart this node with shards: ${theirs}`
  return new InvalidOptionError('name', name, expected + counts)
}

function asCount(value: unknown): number | undefined {
  return Number.isInteger(value) && Number(value) >= 1 && Number(value) <= UNIT_LIMITS.shardsMax
    ? Number(value)
    : undefined
}

export class ShardCount {
  #check: Promise<void> | undefined
  #mismatch: Error | undefined

  constructor(
    private readonly name: string,
    private readonly shards: number,
    private readonly ports: ShardCountPorts,
  ) {}

  /** Set if the last check has found entities in another number of shards. */
  get fault(): string | undefined {
    const isResolved = recordedShardCount(this.ports.directory, this.name) === this.shards
    return isResolved ? undefined : this.#mismatch?.message
  }

  /** To be awaited before a shard starts. Rejects with `ERR_SKEIN_INVALID_OPTION` on a mismatch. */
  async verify(shard: string, fence: number): Promise<void> {
    const { snapshots, isExternal, self } = this.ports
    this.#check ??= this.#compare().finally(() => {
      this.#check = undefined
    })
    await this.#check
    // The owner of the first shard is the only writer of the record in the store.
    if (!isExternal || shard !== shardOf(this.name, 0)) return
    // The claim also moves the record to a renamed cluster.
    const claim = await snapshots?.claim(this.#recordUnit, self(), fence)
    const count = Buffer.from(`${this.shards}`)
    if (!claim?.snapshot || !count.equals(claim.snapshot.bytes)) await claim?.save(count)
  }

  /** The unit name under which an external store keeps the number. */
  get #recordUnit(): string {
    return `${this.name}${SHARD_SIGN}shards`
  }

  async #compare(): Promise<void> {
    const { name, shards, ports } = this
    const known = recordedShardCount(ports.directory, name)
    if (known === shards) return
    const stored = ports.snapshots && (await this.#storedCount((await this.#readFromStore()) ?? known))
    if (stored !== undefined && stored !== shards) {
      this.#mismatch = new InvalidOptionError(
        'shards',
        shards,
        `${stored}, because the stored entities of ${name} are in ${stored} shards. Nothing was changed. Restart with shards: ${stored}, or copy the entities to a new name`,
      )
      throw this.#mismatch
    }
    ports.directory.put(SHARD_COUNT_PREFIX + name, shards)
  }

  async #readFromStore(): Promise<number | undefined> {
    const [newest] = (this.ports.isExternal && (await this.ports.snapshots?.history(this.#recordUnit))) || []
    return newest && asCount(Number(Buffer.from(newest.bytes).toString()))
  }

  /** Undefined if no entity is stored, or if an earlier release has already mixed two numbers. */
  async #storedCount(recorded: number | undefined): Promise<number | undefined> {
    const { name, shards, ports } = this
    if (recorded === shards) return shards
    if (recorded !== undefined) {
      // Holders of a snapshot may be unavailable, so the snapshot index counts as well.
      const isIndexed = range(0, recorded).some((shard) => ports.snapshots?.holders?.(shardOf(name, shard)))
      return isIndexed || (await this.#sample(range(0, recorded))).length > 0 ? recorded : undefined
    }
    // No number is recorded. Find one that maps every sampled entity to the shard in which it is stored.
    const started = ports.directory.list(UNIT_PREFIX + name + SHARD_SIGN).length
    const end = Math.max(started, ports.isExternal ? Math.max(2 * shards, UNIT_LIMITS.shards) : 0)
    const sampled = [
      ...(await this.#sample(range(0, Math.min(shards, end)))),
      ...(await this.#sample(range(shards, end))),
    ]
    const fits = (count: number) => sampled.every(({ shard, hash }) => hash % count === shard)
    return [shards, started, ...range(1, UNIT_LIMITS.shardsMax + 1)].find(fits)
  }

  async #sample(shards: readonly number[]): Promise<readonly SampledEntity[]> {
    const read = async (shard: number) => {
      const [newest] = (await this.ports.snapshots?.history(shardOf(this.name, shard))) ?? []
      const entries = atOnce(readTable(newest?.bytes ?? new Uint8Array()))
      return [...entries.keys()].flatMap((id) => (isOwn(id) ? [] : { shard, hash: hashOf(id) }))
    }
    let sampled: readonly SampledEntity[] = []
    for (let at = 0; at < shards.length && sampled.length < SAMPLE_ENTITIES; at += READS_AT_ONCE)
      sampled = sampled.concat(...(await Promise.all(shards.slice(at, at + READS_AT_ONCE).map(read))))
    return sampled
  }
}

function range(start: number, end: number): readonly number[] {
  return Array.from({ length: Math.max(0, end - start) }, (_, index) => start + index)
}
