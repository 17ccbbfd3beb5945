/** A process waits for the folder of another process, but never for one that it holds itself. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { expect, onTestFinished, test, vi } from 'vitest'
import { joinCluster } from '../../../src/node/join-cluster.js'
import { diskSnapshots } from '../../../src/services/snapshots/disk/disk-snapshots.js'
import { lockFolder } from '../../../src/services/storage/folder-lock.js'
import { silent } from '../../../src/transport/network-options.js'
import { folderForTest } from '../../support/folders.js'

const BUILT = new URL('../../../dist/services/storage/folder-lock.js', import.meta.url).href
const NODE = { name: 'data', listen: '127.0.0.1:0' }

async function heldByAnother() {
  const folder = folderForTest()
  const script = `
    await (await import(process.argv[1])).lockFolder(process.argv[2])
    process.stdout.write('locked')
    process.stdin.resume()`
  const child = spawn(process.execPath, ['--input-type=module', '-e', script, BUILT, folder])
  onTestFinished(() => void child.kill())
  await once(child.stdout, 'data')
  return { folder, child }
}

test('a node joins once its predecessor has ended', async () => {
  const { folder, child } = await heldByAnother()
  const warn = vi.fn(() => void child.kill())
  await using _node = await joinCluster({ ...NODE, dataDir: folder, logger: { ...silent, warn } })
  expect(warn).toHaveBeenCalledWith({ dataDir: folder }, expect.stringContaining(`process ${child.pid} on`))
})

test('the wait is announced once, and ends with joinTimeoutMs or the signal', async () => {
  const { folder, child } = await heldByAnother()
  const warn = vi.fn()
  const options = { ...NODE, dataDir: folder, logger: { ...silent, warn } }
  await expect(joinCluster({ ...options, joinTimeoutMs: 500 })).rejects.toMatchObject({
    code: 'ERR_SKEIN_STORAGE',
    message: expect.stringContaining(`in use by process ${child.pid} on`),
  })
  expect(warn).toHaveBeenCalledOnce()
  const joining = new AbortController()
  warn.mockImplementation(() => joining.abort('enough'))
  await expect(
    joinCluster({ ...options, joinTimeoutMs: 3_600_000, signal: joining.signal }),
  ).rejects.toMatchObject({
    code: 'ERR_SKEIN_STORAGE',
    message: expect.stringContaining('in use by process'),
  })
})

test('diskSnapshots waits too, unless it is closed', async () => {
  const { folder, child } = await heldByAnother()
  const [closed, patient] = [diskSnapshots(folder), diskSnapshots(folder)]
  const warning = vi.spyOn(process, 'emitWarning').mockImplementationOnce(() => void closed.close())
  onTestFinished(() => warning.mockRestore())
  await expect(closed.history('job')).rejects.toThrow('is in use')
  warning.mockImplementationOnce(() => void child.kill())
  expect(await patient.history('job')).toEqual([])
  await patient.close()
})

test('a child of the holder inherits its descriptor, and can still take the folder repeatedly', async () => {
  const folder = folderForTest()
  const lock = await lockFolder(folder)
  const script = `
    const { lockFolder } = await import(process.argv[1])
    for (let i = 0; i < 2; i += 1) await (await lockFolder(process.argv[2], { limitMs: 3600000 })).release()`
  const child = spawn(process.execPath, ['--input-type=module', '-e', script, BUILT, folder])
  onTestFinished(() => void child.kill())
  const exit = once(child, 'exit')
  await lock.release()
  expect(await exit).toEqual([0, null])
})

test('another thread is refused without a wait, and the folder stays locked', async () => {
  const folder = folderForTest()
  const lock = await lockFolder(folder)
  const attempt = (wait: string) => `import(${JSON.stringify(BUILT)})
    .then(({ lockFolder }) => lockFolder(${JSON.stringify(folder)}, ${wait}))
    .then(() => 'free', (error) => error.message)`
  const script = `${attempt('{ limitMs: 3600000 }')}.then((text) => require('node:worker_threads').parentPort.postMessage(text))`
  const [answer] = await once(new Worker(script, { eval: true }), 'message')
  expect(answer).toContain(`in use by process ${process.pid} on`)
  const other = spawnSync(process.execPath, ['-e', `${attempt('undefined')}.then(console.log)`])
  expect(`${other.stdout}`).toContain(`in use by process ${process.pid} on`)
  await lock.release()
})
