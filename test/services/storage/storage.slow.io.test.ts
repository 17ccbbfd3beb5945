import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { dirname, join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { StorageFault } from '../../../src/services/storage/faults.js'
import { STORAGE_LIMITS } from '../../../src/services/storage/limits.js'
import { openStorage } from '../../../src/services/storage/open-storage.js'
import type { Storage, StoragePart } from '../../../src/services/storage/storage.js'
import { folderForTest } from '../../support/folders.js'

const bytes = (text: string) => new TextEncoder().encode(text)
const noFault = (fault: StorageFault) => expect.fail(fault.fault)

async function contents(part: StoragePart, from?: string): Promise<Record<string, string>> {
  const found: Record<string, string> = {}
  for await (const [key, value] of part.entries(from)) found[key] = new TextDecoder().decode(value)
  return found
}

async function within<T>(folder: string, task: (storage: Storage) => Promise<T>): Promise<T> {
  const storage = await openStorage(folder, noFault)
  try {
    return await task(storage)
  } finally {
    await storage.close()
  }
}

/** Until the test is over. A spy would hold all that was returned. */
function patchFs(patch: Partial<typeof fs>): void {
  const original = { ...fs }
  Object.assign(fs, patch)
  syncBuiltinESMExports()
  onTestFinished(() => {
    Object.assign(fs, original)
    syncBuiltinESMExports()
  })
}

describe('a store', () => {
  test('isolates and orders its parts, across a restart', async () => {
    const folder = folderForTest()
    await within(folder, async (storage) => {
      const [a, ab] = [storage.part('a'), storage.part('ab')]
      expect(storage.part('a')).toBe(a)
      await a.write([
        { key: 'z', value: bytes('1') },
        { key: 'b\0c', value: bytes('') },
        { key: 'ü', value: bytes('2') },
      ])
      await ab.write([{ key: 'b', value: bytes('3') }])
      await a.write([
        { key: 'z', value: undefined },
        { key: 'y', value: bytes('4') },
      ])
    })
    await within(folder, async (storage) => {
      const a = storage.part('a')
      const all = await contents(a)
      expect(Object.keys(all)).toEqual(['b\0c', 'y', 'ü'])
      expect(all).toEqual({ 'b\0c': '', y: '4', ü: '2' })
      expect(await contents(a, 'c')).toEqual({ y: '4', ü: '2' })
      expect(await contents(storage.part('ab'))).toEqual({ b: '3' })
      expect(await a.get('z')).toBeUndefined()
      expect(await a.get('y')).toEqual(bytes('4'))
    })
  })

  test('takes writes of one turn, of later ones, and those under way when it closes', async () => {
    const folder = folderForTest()
    const storage = await openStorage(folder, noFault)
    const part = storage.part('p')
    const write = (key: string) => part.write([{ key, value: bytes(key) }])
    await Promise.all(Array.from({ length: 100 }, (_, i) => write(`first${i}`)))
    // Each begins in the turn in which the one before has ended.
    for (let i = 0; i < 20; i += 1) await write(`next${i}`)
    const last = write('last')
    await storage.close()
    await last
    await expect(write('late')).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
    await expect(part.get('last')).rejects.toMatchObject({ code: 'ERR_SKEIN_CLOSED' })
    const found = await within(folder, (again) => contents(again.part('p')))
    expect(Object.keys(found)).toHaveLength(121)
  })

  test('enforces its size limits exactly', async () => {
    const folder = folderForTest()
    await within(folder, async (storage) => {
      const { keyBytesMax, valueBytesMax, partNameBytesMax } = STORAGE_LIMITS
      const part = storage.part('p'.repeat(partNameBytesMax))
      const value = new Uint8Array(valueBytesMax)
      await part.write([{ key: 'k'.repeat(keyBytesMax), value }])
      const invalid = { code: 'ERR_SKEIN_INVALID_OPTION' }
      await expect(part.write([{ key: 'k'.repeat(keyBytesMax + 1), value }])).rejects.toMatchObject(invalid)
      await expect(part.write([{ key: '\ud800', value }])).rejects.toMatchObject(invalid)
      const long = new Uint8Array(valueBytesMax + 1)
      await expect(part.write([{ key: 'k', value: long }])).rejects.toMatchObject(invalid)
      expect(() => storage.part('p'.repeat(partNameBytesMax + 1))).toThrow(expect.objectContaining(invalid))
    })
  })
})

test('a store may be larger than the memory that its start takes', async () => {
  const folder = folderForTest()
  const value = new Uint8Array(1_000_000).fill(1)
  await within(folder, async (storage) => {
    for (let i = 0; i < 60; i += 1) await storage.part('p').write([{ key: `k${i}`, value }])
  })
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  const { readFile } = fs
  const heldBytes: number[] = []
  const measured = (...given: Parameters<typeof readFile>) => {
    // V8 frees buffers on another thread. The second collection waits for that.
    collectGarbage()
    collectGarbage()
    heldBytes.push(process.memoryUsage().arrayBuffers)
    return readFile(...given)
  }
  patchFs({ readFile: measured as typeof readFile })
  await within(folder, async () => {})
  expect(heldBytes.length).toBeGreaterThan(5)
  expect(Math.max(...heldBytes) - heldBytes[0]!).toBeLessThan(20_000_000)
})

describe('its folder', () => {
  test('is on disk with those above it that were made, and with its store', async () => {
    const above = folderForTest()
    const synced: unknown[] = []
    const { open } = fs
    patchFs({
      open: async (...given) => {
        const handle = await open(...given)
        const sync = handle.sync.bind(handle)
        handle.sync = async () => {
          await sync()
          synced.push(given[0])
        }
        return handle
      },
    })
    const folder = join(above, 'made', 'here')
    await within(folder, async () => {})
    expect(new Set(synced)).toEqual(new Set([above, dirname(folder), folder]))
  })

  test('cannot be opened twice in one process', async () => {
    const folder = folderForTest()
    await within(folder, () =>
      expect(openStorage(folder, noFault)).rejects.toMatchObject({
        code: 'ERR_SKEIN_STORAGE',
        message: expect.stringContaining(`in use by process ${process.pid} on `),
      }),
    )
    await within(folder, async () => {})
  })

  test('stays locked for other processes when this one has asked for it again, by whatever name', async () => {
    const folder = folderForTest()
    const link = join(folderForTest(), 'link')
    await fs.symlink(folder, link)
    const script = `
      const { ClassicLevel } = require('classic-level')
      new ClassicLevel(process.argv[1]).open().then(() => 'free', (error) => error.cause.code).then(console.log)`
    await within(folder, async () => {
      for (const name of [folder, link])
        await expect(openStorage(name, noFault)).rejects.toThrow(`in use by process ${process.pid} on `)
      const other = spawnSync(process.execPath, ['-e', script, join(folder, 'lock')], { encoding: 'utf8' })
      expect(other.stdout).toBe('LEVEL_LOCKED\n')
    })
  })

  test('belongs to another process until that is gone, however it ends', async () => {
    const folder = folderForTest()
    const script = `
      const { openStorage } = await import(process.argv[1])
      await openStorage(process.argv[2], console.error)
      process.stdout.write('open')
      setInterval(() => {}, 1000)`
    const built = new URL('../../../dist/services/storage/open-storage.js', import.meta.url).href
    const child = spawn(process.execPath, ['--input-type=module', '-e', script, built, folder], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    await once(child.stdout, 'data')
    await expect(openStorage(folder, noFault)).rejects.toThrow(`in use by process ${child.pid} on `)
    child.kill('SIGKILL')
    await once(child, 'exit')
    await within(folder, async () => {})
  })
})
