/** Files as the releases wrote them. Stored data depends on these bytes, so never edit a sample. */
import { open, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { fileLease } from '../../../../src/cluster/lease/file-lease.js'
import { appendRecord, LEASE_RECORD } from '../../../../src/cluster/lease/lease-log.js'
import { MembersFile } from '../../../../src/services/storage/members-file.js'
import { folderForFile } from '../../../support/folders.js'
import { RELEASES, samplesOf } from './samples.js'

const LEASE_LOG = RELEASES['0.2.0']!['leaseLogLine']!
const folder = folderForFile()

/** Hints for the founding rules of 0.2.0. They are accepted and ignored. */
const RETIRED = /,\s+"(isJoining|isRemoved|missedForMs|laterFounder)": [^,\n]+/g

test.each(samplesOf('membersFile'))(
  'members file %# of %s is read, and written back unchanged',
  async (_, sample) => {
    const file = (name: string) => new MembersFile(join(folder, name), 'shop', () => expect.unreachable())
    await writeFile(join(folder, 'old'), sample)
    const copy = file('new')
    copy.write(await file('old').read())
    await copy.settled()
    expect(await readFile(join(folder, 'new'), 'utf8')).toBe(sample.replace(RETIRED, ''))
  },
)

test('a lease log is written back unchanged, and its tokens and notes continue', async () => {
  const path = join(folder, 'lease')
  const file = await open(path, 'a')
  for (const line of LEASE_LOG)
    await appendRecord(file, LEASE_RECORD.read(JSON.parse(line.slice(0, line.lastIndexOf(' ')))) as never)
  await file.close()
  expect(await readFile(path, 'utf8')).toBe(LEASE_LOG.join(''))
  const lease = fileLease(path)
  expect(await lease.acquire('b', () => {})).toEqual({ granted: true, token: 5 })
  expect(await lease.note?.(5, [])).toEqual(['68b352a2f46bba18'])
})
