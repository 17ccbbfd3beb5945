/** Pure rules for the versions that a disk can build from a unit's full snapshots and logged changes. */
import type { ChangeRecord } from '../format/change-record.js'
import { bareMeta } from '../format/metadata.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { SnapshotMeta, SnapshotPosition } from '../model/backend.js'
import { compareClaims, newestFirst, obsoleteSnapshots } from '../model/order.js'

/** A record in the log. */
export interface Link extends Omit<ChangeRecord, 'change'> {
  readonly sequence: number
  readonly bytes: number
  /** The position of its change in `RecentChanges`. */
  readonly recentAt?: number | undefined
}

/** A full snapshot, and the changes that follow it without a gap. */
export interface Chain<L extends Link = Link> {
  readonly root: SnapshotMeta
  readonly links: L[]
}

export function metaOf({ header, version, savedAtMs }: Link): SnapshotMeta {
  return bareMeta({ ...header, version, savedAtMs })
}

export function headOf({ root, links }: Chain): number {
  return links.length > 0 ? links[links.length - 1]!.version : root.version
}

/** One chain for each full snapshot, newest first. The `loose` links belong to none. */
export function chainsOf<L extends Link>(files: readonly SnapshotMeta[], links: readonly L[]) {
  const chains = files.toSorted(newestFirst).map((root): Chain<L> => ({ root, links: [] }))
  const loose: L[] = []
  for (const link of links.toSorted(byVersion)) {
    const chain = chainFor(chains, link.header, link.version)
    if (chain && link.base <= headOf(chain) && headOf(chain) < link.version) chain.links.push(link)
    else loose.push(link)
  }
  return { chains, loose }
}

function byVersion(a: Link, b: Link): number {
  return a.version - b.version
}

/** The chain that would contain this version of the claim. */
function chainFor<C extends Chain>(
  chains: readonly C[],
  claim: SnapshotPosition,
  version: number,
): C | undefined {
  for (const chain of chains)
    if (chain.root.version <= version && compareClaims(chain.root, claim) === 0) return chain
}

/** The versions that the disk would retain if each were a full snapshot, newest first. */
export function retainedIn(chains: readonly Chain[]): readonly SnapshotMeta[] {
  const all = chains.flatMap(({ root, links }) => [
    root,
    ...links.slice(-SNAPSHOT_LIMITS.newestKept).map(metaOf),
  ])
  const obsolete = obsoleteSnapshots(all)
  return all.filter((mark) => !obsolete.includes(mark)).sort(newestFirst)
}

/** The part of a chain that leads to this version, if there is one. */
export function pathTo(chains: readonly Chain[], place: SnapshotPosition): Chain | undefined {
  const chain = chainFor(chains, place, place.version)
  const path = chain && { ...chain, links: chain.links.filter(({ version }) => version <= place.version) }
  return path && headOf(path) === place.version ? path : undefined
}

/** The retained versions of the chain that have no full snapshot, newest first. */
export function retainedLinks(chain: Chain, retained: readonly SnapshotMeta[]): readonly SnapshotMeta[] {
  const { root } = chain
  return retained.filter(
    (mark) => compareClaims(mark, root) === 0 && mark.version > root.version && mark.version <= headOf(chain),
  )
}
