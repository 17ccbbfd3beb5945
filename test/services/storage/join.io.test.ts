import { access } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { joinCluster } from '../../../src/node/join-cluster.js'
import { openStorage } from '../../../src/services/storage/open-storage.js'
import { folderForTest } from '../../support/folders.js'

const LISTEN = { name: 'data', listen: '127.0.0.1:0' }
const noFault = () => expect.fail('a fault')

test('a node locks its folder from before the join until it has closed', async () => {
  const dataDir = join(folderForTest(), 'made', 'here')
  const node = await joinCluster({ ...LISTEN, dataDir })
  await expect(joinCluster({ ...LISTEN, dataDir })).rejects.toMatchObject({ code: 'ERR_SKEIN_STORAGE' })
  await node.close()
  const storage = await openStorage(dataDir, noFault)
  await storage.close()
})

test('a failed join releases the folder', async () => {
  const dataDir = folderForTest()
  const aborted = joinCluster({ ...LISTEN, dataDir, signal: AbortSignal.abort() })
  await expect(aborted).rejects.toMatchObject({ code: 'ERR_SKEIN_ABORTED' })
  const taken = await joinCluster({ ...LISTEN, dataDir })
  await taken.leave()
  await (await openStorage(dataDir, noFault)).close()
})

test('invalid options create nothing on disk', async () => {
  const dataDir = join(folderForTest(), 'none')
  const invalid = { code: 'ERR_SKEIN_INVALID_OPTION' }
  await expect(joinCluster({ ...LISTEN, dataDir, observersMax: 0 })).rejects.toMatchObject(invalid)
  await expect(joinCluster({ ...LISTEN, dataDir: '' })).rejects.toMatchObject(invalid)
  for (const snapshots of ['./path', null, {}] as never[]) {
    await expect(joinCluster({ ...LISTEN, snapshots })).rejects.toMatchObject(invalid)
    await expect(joinCluster({ ...LISTEN, dataDir, snapshots })).rejects.toMatchObject(invalid)
  }
  await expect(access(dataDir)).rejects.toMatchObject({ code: 'ENOENT' })
})
