/** Runs an example's processes around a test member, which is their seed and observes their removal. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'
import { expect, onTestFinished } from 'vitest'
import { formatAddress } from '../../../src/base/address.js'
import { type Cluster, joinCluster, keepMajority } from '../../../src/node/index.js'
import { folderForFile } from '../../support/folders.js'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

export const sourceOf = (example: string) => readFileSync(join(ROOT, 'examples', `${example}.ts`), 'utf8')

export interface Service {
  readonly nodeId: string
  readonly child: ChildProcess
  readonly printed: readonly string[]
  /** The first line that matches, printed before or later. Rejects when the process ends without one. */
  line(pattern: RegExp): Promise<RegExpExecArray>
  /** Host and port of its server. */
  address(): Promise<string>
  /** Sends SIGTERM, and asserts a graceful leave and exit code 0. */
  end(): Promise<void>
}

/** Compiles the example once into a temporary project, which is cheaper than compiling in each process. */
function projectOf(example: string): string {
  const folder = folderForFile()
  mkdirSync(join(folder, 'node_modules'))
  symlinkSync(ROOT, join(folder, 'node_modules', 'skein'))
  for (const name of ['node-cron', 'ws', 'zod', 'socket.io', '@nestjs', 'rxjs', 'moleculer'])
    symlinkSync(join(ROOT, 'node_modules', name), join(folder, 'node_modules', name))
  const compilerOptions = {
    target: ts.ScriptTarget.ES2023,
    module: ts.ModuleKind.ESNext,
    experimentalDecorators: true,
  }
  writeFileSync(join(folder, 'main.mjs'), ts.transpile(sourceOf(example), compilerOptions))
  return folder
}

/** Cleans up after the test. Await each `start` before the next: it waits for the next member to come up. */
export async function servicesOf(example: string, name: string) {
  const cwd = projectOf(example)
  const seed = await joinCluster({ name, listen: '127.0.0.1:0', downing: keepMajority() })
  const ends: (() => Promise<unknown>)[] = []
  onTestFinished(async () => {
    await Promise.all([seed.close(), ...ends.map((end) => end())])
  })
  async function start(variables: Record<string, string> = {}): Promise<Service> {
    const SEEDS = formatAddress(seed.self.address)
    const env = { ...process.env, LISTEN: '127.0.0.1:0', SEEDS, PORT: '0', ...variables }
    const up = seed.once('memberUp')
    const child = spawn(process.execPath, ['main.mjs'], { cwd, env, stdio: ['pipe', 'pipe', 'inherit'] })
    const exit = once(child, 'close')
    ends.push(() => {
      child.kill('SIGKILL')
      return exit
    })
    const printed: string[] = []
    const lines = createInterface(child.stdout).on('line', (line) => printed.push(line))
    const unlessEnded = async <T>(wanted: Promise<T>): Promise<T> => {
      const ended = exit.then((how) => Promise.reject(new Error(`${example} ended (${how}): ${printed}`)))
      return Promise.race([wanted, ended])
    }
    const line = async (pattern: RegExp) => {
      for (let index = 0; ; index += 1) {
        if (index === printed.length) await unlessEnded(once(lines, 'line'))
        const match = pattern.exec(printed[index] ?? '')
        if (match !== null) return match
      }
    }
    const { nodeId } = (await unlessEnded(up)).member
    const address = async () => `127.0.0.1:${(await line(/^serving .*"port":(\d+)/))[1]}`
    return { nodeId, child, printed, line, address, end: () => endWell(seed, nodeId, child, exit) }
  }
  return { seed, start }
}

async function endWell(seed: Cluster, nodeId: string, child: ChildProcess, exit: Promise<unknown>) {
  const removal = seed.once('memberRemoved')
  child.kill('SIGTERM')
  expect(await exit).toEqual([0, null])
  expect(await removal).toMatchObject({ member: { nodeId }, cause: 'left' })
}
