import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { joinCluster } from '../../../src/node/join-cluster.js'
import { diskSnapshots } from '../../../src/services/snapshots/disk/disk-snapshots.js'
import { silent } from '../../../src/transport/network-options.js'
import { folderForTest } from '../../support/folders.js'

const STATE_BYTES = 8_000_000

function heldBytes(): number {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  // V8 frees buffers on another thread. The second collection waits for that.
  collectGarbage()
  collectGarbage()
  return process.memoryUsage().arrayBuffers
}

test.each([
  ['dataDir', (folder: string) => ({ dataDir: folder })],
  ['diskSnapshots', (folder: string) => ({ snapshots: diskSnapshots(folder) })],
])('a shard that is restored from %s keeps its snapshot once', async (_, storeIn) => {
  const folder = folderForTest()
  const grownBy = async (id: string) => {
    const store = storeIn(folder)
    const node = await joinCluster({
      name: 'n',
      nodeId: 'a',
      listen: '127.0.0.1:0',
      logger: silent,
      ...store,
    })
    const before = heldBytes()
    const documents = node.sharded('documents', {
      shards: 1,
      remember: true,
      factory: (id) => ({
        handle: () => '',
        snapshot: () => new Uint8Array(id === 'large' ? STATE_BYTES : 1),
      }),
    })
    await documents.entity(id).request('', { timeoutMs: 60_000 })
    const grown = heldBytes() - before
    await node.shutdown()
    if ('snapshots' in store) await store.snapshots.close()
    return grown
  }
  await grownBy('large')
  expect((await grownBy('small')) / STATE_BYTES).toBeCloseTo(1, 0)
})
