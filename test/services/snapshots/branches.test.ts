/** Which snapshot continues when two histories have saved one unit (A8). */
import { expect, test } from 'vitest'
import type { SnapshotMeta } from '../../../src/services/snapshots/model/backend.js'
import { branchAfter, losingSnapshots } from '../../../src/services/snapshots/model/branches.js'

function saved(history: string, fence: number, from?: SnapshotMeta): SnapshotMeta {
  const [owner, version] = [{ nodeId: history, uid: history }, from?.version ?? 0]
  return {
    fence,
    owner,
    from: version,
    version: version + 1,
    savedAtMs: 0,
    branch: branchAfter(from, history),
  }
}

const common = saved('winner', 1)

test('the winner comes first despite a lower fencing token if both have saved', () => {
  const [own, other] = [saved('winner', 1, common), saved('loser', 2, common)]
  expect(losingSnapshots([other, own, common], 'winner')).toEqual([other])
})

test('a snapshot that continues from the newest one of the winner is no conflict', () => {
  const later = saved('third', 4, saved('loser', 3, saved('loser', 2, common)))
  expect(losingSnapshots([later, common], 'winner')).toEqual([])
})

test('a snapshot that began from nothing loses', () => {
  const blank = saved('loser', 2)
  expect(losingSnapshots([blank, common], 'winner')).toEqual([blank])
})

test('histories decide nothing about a unit that the winner has never saved', () => {
  expect(losingSnapshots([common], 'other')).toBeUndefined()
})
