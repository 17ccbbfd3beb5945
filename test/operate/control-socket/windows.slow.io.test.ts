/**
 * Runs the command line with `process.platform` set to win32. A Unix socket in the working directory stands
 * in for the named pipe, and the test removes it when its process ends, as Windows would.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync, unlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { folderForTest } from '../../support/folders.js'

const CLI = fileURLToPath(new URL('../../../dist/cli/main.js', import.meta.url))

/** Node's own modules load first, so they see the real platform. */
const PRETENCE = `
  for (const name of ['child_process', 'fs/promises', 'net', 'os', 'tty']) require('node:' + name)
  Object.defineProperty(process, 'platform', { value: 'win32' })
  delete process.getuid`

let folder: string
let agent: ChildProcess | undefined

beforeEach(() => {
  folder = folderForTest()
  writeFileSync(join(folder, 'windows.cjs'), PRETENCE)
})

afterEach(() => {
  agent?.kill('SIGKILL')
})

const words = (args: readonly string[]) => ['--require', './windows.cjs', CLI, ...args]
const place = () => ({ cwd: folder, env: { TMPDIR: folder, TEMP: folder } })
const skein = (...args: string[]) => promisify(execFile)(process.execPath, words(args), place())
const notes = () => readdirSync(join(folder, 'skein')).map((name) => join(folder, 'skein', name))

/** Resolves with what it has printed until it was up. */
async function startAgent(): Promise<string> {
  const args = ['agent', '--cluster', 'windows', '--listen', '127.0.0.1:0', '--node-id', 'host:1', '--json']
  agent = spawn(process.execPath, words(args), place())
  let printed = ''
  for await (const line of createInterface({ input: agent.stdout! })) {
    printed += line
    if (line.includes('"memberUp"')) break
  }
  agent.stdout!.resume()
  return printed
}

test('an agent runs on net, is found by its marker file, and leaves without a signal', async () => {
  expect(await startAgent()).toContain('"transport":"net"')
  expect(notes()).toEqual([expect.stringMatching(/host_1-[0-9a-f]{8}\.sock$/)])
  expect((await skein('members')).stdout).toContain('host:1')
  const ended = once(agent!, 'exit')
  await skein('leave', '--agent', notes()[0]!)
  expect(await ended).toEqual([0, null])
  expect(notes()).toEqual([])
})

test('a stale marker file is removed, and other files are neither followed nor removed', async () => {
  await startAgent()
  agent!.kill('SIGKILL')
  await once(agent!, 'exit')
  unlinkSync(join(folder, readFileSync(notes()[0]!, 'utf8')))
  const other = join(folder, 'skein', 'other.sock')
  writeFileSync(other, '\\\\.\\pipe\\other')
  await expect(skein('members')).rejects.toThrow('no running node found')
  expect(notes()).toEqual([other])
})
