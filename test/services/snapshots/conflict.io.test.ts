import { cp, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { diskSnapshots } from '../../../src/services/snapshots/disk/disk-snapshots.js'
import { folderForTest } from '../../support/folders.js'
import { bytes, owner, textOf } from './store-contract.js'

test('of two concurrent writers the later claim wins, and both snapshots are retained', async () => {
  const folder = folderForTest()
  const [here, there] = [join(folder, 'here'), join(folder, 'there')]
  const first = diskSnapshots(here)
  const stale = await first.claim('job', owner('a', 1))
  await stale.save(bytes('both'))
  const [unit] = (await readdir(here)).filter((name) => name.startsWith('job'))
  await cp(join(here, unit!), join(there, unit!), { recursive: true })

  // A partition: each side continues on its own disk.
  const conflicts: unknown[] = []
  const second = diskSnapshots(there, { onConflict: (conflict) => conflicts.push(conflict) })
  await (await second.claim('job', owner('b', 2))).save(bytes('later claim'))
  for (const text of ['a', 'b', 'c']) await stale.save(bytes(text))
  expect(conflicts).toEqual([])

  // It heals.
  const left = (await readdir(join(here, unit!))).filter((name) => name.endsWith('.4.snapshot'))
  expect(left).toHaveLength(1)
  await cp(join(here, unit!, left[0]!), join(there, unit!, left[0]!))
  const resumed = await second.claim('job', owner('c', 3))
  expect(textOf(resumed.snapshot?.bytes)).toBe('later claim')
  const marks = { kept: { fence: 2, version: 2 }, other: { fence: 1, version: 4 } }
  expect(conflicts).toEqual([{ type: 'snapshotConflict', unit: 'job', ...marks }])
  expect((await second.history('job')).map((s) => textOf(s.bytes))).toEqual(['later claim', 'c', 'both'])

  // The conflict is reported once, because the next save supersedes both.
  await resumed.save(bytes('on'))
  await second.claim('job', owner('c', 4))
  expect(conflicts).toHaveLength(1)
  expect((await second.history('job')).map((s) => textOf(s.bytes))).toContain('c')
  await Promise.all([first.close(), second.close()])
})
