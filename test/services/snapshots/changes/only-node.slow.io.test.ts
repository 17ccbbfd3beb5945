/** A real node whose only disk is damaged, or was cut off by a power loss. It never gives a number twice. */
import { cp, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { dispatch, joinCluster, message, on } from '../../../../src/node/index.js'
import { silent } from '../../../../src/transport/network-options.js'
import { folderForTest } from '../../../support/folders.js'
import { changedAt, logRecord } from '../../storage/level-files.js'

/** The number of changed bytes in each file. */
const POSITIONS = Number(process.env['SKEIN_DAMAGE_POSITIONS'] ?? 3)
const LONG = { timeout: 60_000 * POSITIONS }
const take = message<void, number>('take')

/** Returns the last number, or why the unit waits. */
async function numbers(dataDir: string, count: number, acceptOlderSnapshots = false) {
  const options = { name: 'only', nodeId: 'a', listen: '127.0.0.1:0', logger: silent }
  await using node = await joinCluster({ ...options, dataDir, acceptOlderSnapshots })
  const failed = new Promise<string>((resolve) => node.once('unitFailed', ({ error }) => resolve(`${error}`)))
  const series = node.singleton('series', {
    state: { last: 0 },
    handle: dispatch(on(take, (_, state) => ++state.last)),
  })
  let last: number | string = 0
  for (let i = 0; i < count; i += 1) last = await Promise.race([series.request(take), failed])
  if (typeof last === 'string') await node.close()
  return last
}

/** The fifth number is in the log, in a table after another start, or in a file after a new claim. */
async function folderWith(kind: 'log' | 'table' | 'file') {
  const folder = folderForTest()
  await numbers(folder, kind === 'file' ? 4 : 5)
  if (kind !== 'log') await numbers(folder, kind === 'file' ? 1 : 0)
  return folder
}

async function filesIn(folder: string) {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true })
  const paths = entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
  return paths.map((path) => path.slice(folder.length + 1).replaceAll('\\', '/'))
}

async function changed(folder: string, name: string, change: (bytes: Buffer) => Buffer) {
  const copy = folderForTest()
  await cp(folder, copy, { recursive: true })
  await writeFile(join(copy, name), change(await readFile(join(copy, name))))
  return copy
}

test.each([
  ['log', /^store\/0\d+\.log$|\.snapshot$/],
  ['table', /^store\/(\d+\.ldb|MANIFEST-\d+|CURRENT)$/],
  ['file', /\.(snapshot|claim)$/],
] as const)(
  'with the last save in a %s, a changed byte never loses it silently',
  LONG,
  async (kind, names) => {
    const folder = await folderWith(kind)
    const outcomes = new Set<number | string>()
    for (const name of (await filesIn(folder)).filter((one) => names.test(one)))
      for (let i = 1; i <= POSITIONS; i += 1) {
        const damage = (bytes: Buffer) => changedAt(bytes, Math.ceil((bytes.length * i) / POSITIONS) - 1)
        const outcome = await numbers(await changed(folder, name, damage), 1)
        outcomes.add(/damaged.*acceptOlderSnapshots/.test(`${outcome}`) ? 'waits' : outcome)
      }
    expect(outcomes).toEqual(new Set([6, 'waits']))
  },
)

test('the wait lasts across restarts, and acceptOlderSnapshots is needed only once', LONG, async () => {
  const folder = await folderWith('table')
  const table = (await filesIn(folder)).find((name) => name.endsWith('.ldb'))!
  const copy = await changed(folder, table, (bytes) => changedAt(bytes, -1))
  for (const _ of [1, 2]) expect(await numbers(copy, 1)).toContain('acceptOlderSnapshots')
  {
    await using node = await joinCluster({
      name: 'only',
      nodeId: 'a',
      listen: '127.0.0.1:0',
      logger: silent,
      dataDir: copy,
      acceptOlderSnapshots: true,
    })
    const started = new Promise((resolve) => node.once('unitStarted', resolve))
    node.singleton('series', { state: { last: 0 }, handle: () => {} })
    await started
  }
  expect(await numbers(copy, 1)).toBe(2)
})

test('a tail that a power loss has cut off or left as zeros causes no wait', LONG, async () => {
  const folder = await folderWith('log')
  const begun = logRecord(Buffer.alloc(900, 7)).subarray(0, 300)
  const tails = [begun, Buffer.alloc(40_000), Buffer.concat([begun], 907)]
  for (const name of (await filesIn(folder)).filter((one) => /^store\/(0\d+\.log|MANIFEST-\d+)$/.test(one)))
    for (const tail of tails)
      expect(await numbers(await changed(folder, name, (log) => Buffer.concat([log, tail])), 1)).toBe(6)
})
