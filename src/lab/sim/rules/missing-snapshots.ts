/**
 * Tells a unit that rightly waits for a snapshot from one that is stuck. A run is one owner's tenure of a unit. The
 * unit's state counts the steps that each run has made, so a snapshot shows whose saves it contains.
 */
import type { SimProcesses } from '../services/processes.js'
import { stepsIn } from '../services/unit-run.js'
import type { SimNode } from '../sim-node.js'

/** Whether the unit has reported a missing snapshot that indeed no member of the node's cluster holds. */
export function lacksSnapshot(all: SimProcesses, unit: string, node: SimNode): boolean {
  const processes = all.membersOf(node)
  const marksAt = (nodeIds: readonly string[]) =>
    processes
      .filter(({ member }) => nodeIds.includes(member.node.nodeId))
      .flatMap(({ disk }) => disk.versionsOf(unit))
  /** Whether the snapshot is from another branch than the awaited one. A higher token does not make it newer. */
  const isForked = (snapshot: Uint8Array, fence: number): boolean => {
    const awaited = all.runs.find((run) => run.unit === unit && run.fence === fence)
    const runs = [...stepsIn(snapshot, all.runs).keys()]
    if (awaited === undefined || runs.includes(awaited)) return false
    // Only a later save of the same history, or one of the winner (A8), supersedes the awaited snapshot.
    const savedIn = runs.at(-1)?.history
    return savedIn !== awaited.history && savedIn !== all.byUid.get(node.uid)?.authority.history
  }
  return processes
    .flatMap(({ missingSnapshots }) => missingSnapshots.get(unit) ?? [])
    .some(({ at, last }) =>
      marksAt(at).every(
        ({ mark, bytes }) =>
          (mark.fence - last.fence || mark.version - last.version) < 0 || isForked(bytes, last.fence),
      ),
    )
}
