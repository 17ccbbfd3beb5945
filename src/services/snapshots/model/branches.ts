/** A8: if two histories have saved a unit, the winner's snapshots come first, whatever their tokens. */
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { Branch, SnapshotMeta } from './backend.js'

/** The branch of the snapshots that continue from `mark` in `history`. */
export function branchAfter(mark: SnapshotMeta | undefined, history: string): Branch {
  if (mark?.branch === undefined) return { history, forks: [] }
  const { branch, fence, version } = mark
  if (branch.history === history) return branch
  const fork = { history: branch.history, fence, version }
  return { history, forks: [fork, ...branch.forks].slice(0, SNAPSHOT_LIMITS.originsMax) }
}

/**
 * The snapshots of other histories that have higher fencing tokens than the newest one of `history`, but do
 * not continue from it. `snapshots` is sorted newest first. Undefined if `history` has not saved the unit.
 */
export function losingSnapshots(
  snapshots: readonly SnapshotMeta[],
  history: string | undefined,
): readonly SnapshotMeta[] | undefined {
  const own = history === undefined ? undefined : snapshots.find(({ branch }) => branch?.history === history)
  if (own === undefined) return undefined
  const continuesOwn = ({ forks }: Branch) =>
    forks.some(
      (fork) => fork.history === history && (fork.fence - own.fence || fork.version - own.version) >= 0,
    )
  return snapshots.slice(0, snapshots.indexOf(own)).filter(({ branch }) => branch && !continuesOwn(branch))
}
