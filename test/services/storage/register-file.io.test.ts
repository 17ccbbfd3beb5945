/** The preallocated file that holds a voter's record. */
import { constants, type FileHandle, readFile, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { RegisterFile } from '../../../src/services/storage/register-file.js'
import { folderForTest } from '../../support/folders.js'
import { watchFiles } from './watched-files.js'

async function written(...values: readonly string[]) {
  const folder = folderForTest()
  const [path, onFault] = [join(folder, 'register'), vi.fn()]
  const register = new RegisterFile(path, onFault)
  expect(await register.read()).toBeUndefined()
  for (const value of values) await register.write(Buffer.from(value))
  const reopen = async () => (await new RegisterFile(path, onFault).read())?.toString()
  const damage = async (half: number) => {
    const file = await readFile(path)
    await writeFile(path, file.fill(0xff, (half * file.length) / 2 + 8, (half * file.length) / 2 + 10))
  }
  return { path, register, onFault, reopen, damage }
}

test('a write reuses the space of the file, until the value outgrows it', async () => {
  const { path, register, reopen } = await written('first')
  const { ino, size } = await stat(path)
  await register.write(Buffer.alloc(10_000, 'x'))
  expect(await stat(path)).toMatchObject({ ino, size })
  await register.write(Buffer.alloc(100_000, 'y'))
  expect(await reopen()).toBe('y'.repeat(100_000))
})

test('each half is synced before the next one is written', async () => {
  const { register } = await written('first')
  const { files, steps } = await watchFiles()
  vi.spyOn(files, 'write').mockImplementation(async function (this: FileHandle, buffer) {
    const info = await readFile(`/proc/self/fdinfo/${this.fd}`, 'utf8').catch(() => '')
    const flags = Number.parseInt(/flags:\s*(\d+)/.exec(info)?.[1] ?? '0', 8)
    steps.push('write', ...(flags & constants.O_DSYNC ? ['datasync'] : []))
    return { buffer, bytesWritten: buffer.length }
  })
  await register.write(Buffer.from('second'))
  expect(steps).toEqual(['write', 'datasync', 'write', 'datasync'])
})

test.each([0, 1])('damage to half %i does not roll the value back, and is repaired', async (half) => {
  const { reopen, damage, onFault } = await written('old', 'new')
  for (const damaged of [half, 1 - half]) {
    await damage(damaged)
    expect(await reopen()).toBe('new')
  }
  expect(onFault).not.toHaveBeenCalled()
})

test('a file with two damaged halves is set aside and reported', async () => {
  const { path, reopen, damage, onFault } = await written('value')
  for (const half of [0, 1]) await damage(half)
  expect(await reopen()).toBeUndefined()
  expect(onFault).toHaveBeenCalledWith(expect.objectContaining({ path, setAside: `${path}.damaged` }))
})
