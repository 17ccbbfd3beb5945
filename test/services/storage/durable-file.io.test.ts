/** Durable files: what is synced, and what a failure leaves behind. */
import { type FileHandle, mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { makeFolder as makeDurably, writeDurably } from '../../../src/services/storage/durable-file.js'
import { MembersFile } from '../../../src/services/storage/members-file.js'
import { folderForTest } from '../../support/folders.js'
import { watchFiles } from './watched-files.js'

async function watched() {
  const folder = folderForTest()
  return { folder, path: join(folder, 'file'), ...(await watchFiles()) }
}

test('a file is completed despite short writes, synced with its folder, and closed', async () => {
  const { path, files, steps, synced } = await watched()
  await writeFile(`${path}.unfinished`, 'what an earlier try has left')
  const { write } = files
  vi.spyOn(files, 'write').mockImplementation(function (this: FileHandle, bytes, at) {
    return Reflect.apply(write, this, [bytes, at, 1])
  })
  await writeDurably(path, [Buffer.from('abc'), Buffer.from('de')])
  expect([await readFile(path, 'utf8'), steps, synced.map(({ fd }) => fd)]).toEqual([
    'abcde',
    ['datasync', 'sync'],
    [-1, -1],
  ])
})

test('a large file is chunked, and a failed write leaves the old file and no open handle', async () => {
  const { folder, path, files } = await watched()
  await writeFile(path, 'before')
  const piece = 8 * 1024 * 1024
  const write = vi.spyOn(files, 'write')
  for (const bytesWritten of [piece, 0]) write.mockResolvedValueOnce({ bytesWritten, buffer: '' })
  await expect(writeDurably(path, [new Uint8Array(piece + 1)])).rejects.toThrow('accepted no data')
  expect(write.mock.calls.map((call) => call.slice(1))).toEqual([
    [0, piece],
    [piece, 1],
  ])
  expect([
    await readFile(path, 'utf8'),
    await readdir(folder),
    (write.mock.contexts[0] as FileHandle).fd,
  ]).toEqual(['before', ['file'], -1])
})

test('the name of each folder that was made is synced, and no other', async () => {
  const { folder, steps } = await watched()
  for (const _ of [1, 2]) await makeDurably(join(folder, 'a', 'b'))
  expect(steps).toEqual(['sync', 'sync'])
})

describe('the file of members', () => {
  const b = { nodeId: 'b', address: { host: 'b', port: 1 } }

  function fileAt(path: string) {
    const faults: string[] = []
    const file = new MembersFile(path, 'c', ({ fault }) => faults.push(fault))
    const write = (...lists: (typeof b)[][]) => {
      for (const members of lists) file.write(members)
      return file.settled()
    }
    return { file, faults, write }
  }

  test('is not rewritten unchanged, and its removal is synced', async () => {
    const { path, steps } = await watched()
    const members = [{ ...b }]
    await fileAt(path).write(members)
    expect(await readFile(path, 'utf8')).not.toContain('former')
    const { file, write } = fileAt(path)
    expect(await file.read()).toEqual(members)
    await write(members)
    await write([])
    expect(steps).toEqual(['datasync', 'sync', 'sync'])
  })

  test('retries after a failure on a new or repeated write', async () => {
    const { path, files } = await watched()
    const { write, faults } = fileAt(path)
    vi.mocked(files.datasync).mockRejectedValueOnce(new Error('full'))
    await write([b], [b, b])
    vi.mocked(files.datasync).mockRejectedValueOnce(new Error('full'))
    for (const length of [2, 1]) {
      await write([b])
      expect(await fileAt(path).file.read()).toHaveLength(length)
    }
    expect(faults).toHaveLength(2)
  })

  test('may be absent on removal, and reports other errors once', async () => {
    const { path } = await watched()
    const [absent, knownAbsent, unread, read] = [fileAt(path), fileAt(path), fileAt(path), fileAt(path)]
    await absent.write([])
    await knownAbsent.file.read()
    await mkdir(path)
    await read.file.read()
    for (const { write } of [knownAbsent, unread, read]) await write([])
    expect([absent, knownAbsent, unread, read].map(({ faults }) => faults)).toEqual([
      [],
      [],
      [expect.stringContaining('be written')],
      [expect.stringContaining('be read')],
    ])
  })

  test.each([
    { former: 1 },
    { former: [1] },
    { members: [{ address: 'b:1' }] },
    { members: [{ nodeId: 'b', address: ['b:1'] }] },
  ])('is damaged as a whole with %j', async (fields) => {
    const path = join(folderForTest(), 'file')
    await writeFile(
      path,
      JSON.stringify({ format: 1, cluster: 'c', members: [{ nodeId: 'b', address: 'b:1' }], ...fields }),
    )
    const { file, faults } = fileAt(path)
    expect([await file.read(), faults]).toEqual([[], [expect.stringContaining('damaged')]])
  })
})
