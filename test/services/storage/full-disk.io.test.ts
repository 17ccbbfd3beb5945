/** A write that fails half way, as on a full disk: here files may have 1 MiB, and no more. */
import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { folderForTest } from '../../support/folders.js'

const SCRIPT = `
  process.on('SIGXFSZ', () => {})
  const { openStorage } = await import(process.argv[1])
  const faults = []
  const open = () => openStorage(process.argv[2], ({ fault }) => faults.push(fault))
  const storage = await open()
  const part = storage.part('p')
  const expected = {}
  const failures = []
  let begun = 0
  let isFailing = false
  for (let i = 0; i < 40; i += 1) {
    const key = 'k' + (i % 7)
    try {
      await part.write([{ key, value: new Uint8Array(100_000).fill(i) }])
      expected[key] = i
      isFailing = false
    } catch (error) {
      failures.push(error.code)
      if (!isFailing) begun += 1
      isFailing = true
    }
  }
  const read = async (part) => {
    const found = {}
    for await (const [key, value] of part.entries()) found[key] = value[0]
    return found
  }
  const before = await read(part)
  await storage.close()
  const again = await open()
  const after = await read(again.part('p'))
  await again.close()
  console.log(JSON.stringify({ expected, before, after, failures, begun, faults }))`

test('a write that fails changes nothing, and the next one finds room', async () => {
  const built = new URL('../../../dist/services/storage/open-storage.js', import.meta.url).href
  const limited = 'ulimit -f 1024 && exec "$@"'
  const { stdout, stderr } = spawnSync(
    'bash',
    ['-c', limited, '-', process.execPath, '--input-type=module', '-e', SCRIPT, built, folderForTest()],
    { encoding: 'utf8', timeout: 240_000 },
  )
  expect(stderr).toBe('')
  const { expected, before, after, failures, begun, faults } = JSON.parse(stdout)
  expect(new Set(failures)).toEqual(new Set(['ERR_SKEIN_STORAGE']))
  expect(failures.length).toBeLessThan(10)
  expect(faults).toEqual(Array(begun).fill(expect.stringMatching(/^it cannot be written: .*File too large/)))
  expect(before).toEqual(expected)
  expect(after).toEqual(expected)
})
