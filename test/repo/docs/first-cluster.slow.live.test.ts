/** Follows the tutorial of a first cluster with three real processes. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { ROOT } from '../source/tree.js'
import { folderWith, TURN_TIMEOUT_MS } from './reader.js'
import { fencesOf } from './snippets.js'
import { turn } from './turn.js'

const NAMES = ['a', 'b', 'c']
const folder = folderWith([])
const options = { cwd: folder, env: { ...process.env, XDG_RUNTIME_DIR: folder, TMPDIR: folder } }

beforeAll(() => turn(), TURN_TIMEOUT_MS)
afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** Starts a node, and resolves once it accepts commands. */
async function openTerminal(nodeId: string) {
  const child = spawn(process.execPath, ['counter.mjs', nodeId], {
    ...options,
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const exited = once(child, 'exit')
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await exited
  })
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const read = async (pattern: RegExp): Promise<RegExpExecArray> => {
    const { done, value } = await lines.next()
    if (done) throw new Error(`${nodeId} exited without printing ${pattern}`)
    return pattern.exec(value) ?? read(pattern)
  }
  const type = (command: string) => child.stdin.write(`${command}\n`)
  /** Expects the next response to have this count, and returns the counter's owner. */
  const readCount = async (count: number) => {
    const [, actual, owner] = await read(/^visits = (\d+) \(on node (\w)\)$/)
    expect(Number(actual)).toBe(count)
    return owner!
  }
  const add = (count: number) => {
    type('add')
    return readCount(count)
  }
  const stop = (command: 'crash' | 'quit') => {
    type(command)
    return exited
  }
  await read(/^Ready/)
  return { nodeId, read, type, readCount, add, stop }
}

function skein(...args: string[]): string {
  return execFileSync(process.execPath, [join(ROOT, 'dist/cli/main.js'), ...args], options).toString()
}

it('the counter survives a crash, a leave and a full restart', { timeout: 120_000 }, async () => {
  const blocks = fencesOf(readFileSync(join(ROOT, 'docs/guides/first-cluster.md'), 'utf8'))
  writeFileSync(join(folder, 'counter.mjs'), blocks.find(({ info }) => info === 'js')!.body.join('\n'))
  let nodes = await Promise.all(NAMES.map(openTerminal))
  let owner = ''
  const stopOwner = (command: 'crash' | 'quit') => {
    const node = nodes.find(({ nodeId }) => nodeId === owner)!
    nodes = nodes.filter((other) => other !== node)
    return node.stop(command)
  }
  for (const [index, node] of nodes.entries()) owner = await node.add(index + 1)

  await stopOwner('crash')
  const survivor = nodes[0]!
  await survivor.read(new RegExp(`^${owner} is unreachable$`))
  survivor.type('add')
  // On a slow machine, the response can follow the removal.
  const next = async () => (await survivor.read(/^visits = \d+|^\w was removed .*/))[0]
  expect([await next(), await next()].sort()).toEqual([`${owner} was removed (downed)`, 'visits = 4'])
  expect(skein('members', '--agent', survivor.nodeId)).toContain('2 members')
  expect(skein('units', '--agent', survivor.nodeId)).toContain('counters')

  nodes.push(await openTerminal(owner))
  await survivor.read(new RegExp(`^${owner} is up$`))
  owner = await survivor.add(5)
  expect(await stopOwner('quit')).toEqual([0, null])
  await nodes[0]!.add(6)

  for (const node of nodes) await node.stop('quit')
  nodes = await Promise.all(NAMES.map(openTerminal))
  await nodes[0]!.add(7)
})
