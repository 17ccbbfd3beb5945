import { expect, it } from 'vitest'
import type { SnapshotPosition } from '../../../../src/services/snapshots/model/backend.js'
import { UnusedObjects } from '../../../../src/services/snapshots/object/object-backend.js'

const at = (version: number) => ({ version }) as SnapshotPosition

it('keeps the objects that appear during a swap or a deletion', async () => {
  const unused = new UnusedObjects((unit, { version }) => `${unit}/${version}`)
  unused.touch('job', [at(1), at(4)])
  const garbage = unused.of('job', [at(4)])
  unused.touch('job', [at(2)])
  await unused.clear('job', garbage, async () => unused.touch('job', [at(3)]))
  expect(unused.of('job', [at(4)])).toEqual([at(2), at(3)])
})
