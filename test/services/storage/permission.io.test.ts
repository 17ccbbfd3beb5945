/** A `dataDir` under Node's permission model, whose rules depend on the version of Node.js. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { folderForTest } from '../../support/folders.js'

const MODULE = new URL('../../../dist/services/storage/open-storage.js', import.meta.url)
const FLAG = process.allowedNodeEnvironmentFlags.has('--permission')
  ? '--permission'
  : '--experimental-permission'

/** Opens the folder three times, because each attempt can leave folders that the next need not sync. */
const SCRIPT = `
  import { open } from 'node:fs/promises'
  import { openStorage } from '${MODULE}'
  const folder = process.argv[1], outcomes = []
  const probe = await open(folder + '/probe', 'w')
  const canSync = await probe.sync().then(() => true, () => false)
  await probe.close()
  for (let i = 0; i < 3; i++)
    outcomes.push(await openStorage(folder + '/data', () => {}).then(
      (storage) => storage.close().then(() => 'opened'), (error) => error.code + error.message))
  console.log(JSON.stringify({ canSync, outcomes }))`

it.each([
  [['--allow-addons'], /^opened$/],
  [[], /^ERR_SKEIN_STORAGE.*--allow-addons/],
])('opens with %j, or is refused with the cause', async (flags, expected) => {
  const args = [
    FLAG,
    '--allow-fs-read=*',
    '--allow-fs-write=*',
    ...flags,
    '--input-type=module',
    '--eval',
    SCRIPT,
  ]
  const { stdout } = await promisify(execFile)(process.execPath, [...args, folderForTest()])
  const { canSync, outcomes } = JSON.parse(stdout)
  for (const outcome of outcomes)
    expect(outcome).toMatch(canSync ? expected : /^ERR_SKEIN_STORAGE.*--permission.*fsync/)
})
