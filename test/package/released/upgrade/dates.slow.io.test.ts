/** Upgrades members one by one and rolls them back, while they exchange dates. */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { test } from 'vitest'
import { ROOT } from '../../../repo/source/tree.js'
import { folderForFile } from '../../../support/folders.js'
import { reservePorts } from '../../../support/ports.js'
import { PREVIOUS_RELEASE } from '../previous.js'
import { buildRelease, hasCommit } from './build-release.js'

const CURRENT = join(ROOT, 'dist/entries/index.js')
/** The third member only keeps the cluster alive. */
const NODE_IDS = ['a', 'b', 'c']
const PEERS = { a: 'b', b: 'a' } as const
const TIMEOUT_MS = 300_000

interface Arrival {
  readonly way: string
  readonly id: number
  readonly at: Date
}

class Members {
  readonly arrivals: Arrival[] = []
  readonly children = new Map<string, ChildProcess>()
  readonly #folder = folderForFile()

  constructor(private readonly seeds: readonly string[]) {}

  start(nodeId: string, library: string): Promise<void> {
    const { seeds } = this
    const place = {
      nodeId,
      seeds,
      listen: seeds[NODE_IDS.indexOf(nodeId)],
      dataDir: join(this.#folder, nodeId),
    }
    const given = {
      library,
      peer: Reflect.get(PEERS, nodeId),
      transport: library === CURRENT ? 'auto' : 'net',
    }
    const child = fork(new URL('dates.mjs', import.meta.url), [JSON.stringify({ ...given, ...place })], {
      execArgv: ['--no-warnings'],
      serialization: 'advanced',
    })
    child.on('message', (message) => message === 'done' || this.arrivals.push(message as Arrival))
    this.children.set(nodeId, child)
    return doneBy(child)
  }

  run(nodeId: string, command: string, id = 0): Promise<void> {
    const child = this.children.get(nodeId)!
    child.send({ command, id })
    return doneBy(child)
  }

  async stop(nodeId: string): Promise<void> {
    const child = this.children.get(nodeId)!
    child.send({ command: 'leave' })
    await once(child, 'exit')
  }
}

/** A failed call ends the process. */
function doneBy(child: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    const onExit = (code: unknown) => reject(new Error(`a member has exited with ${code}`))
    child.once('exit', onExit).on('message', function onMessage(message) {
      if (message !== 'done') return
      child.off('exit', onExit).off('message', onMessage)
      resolve()
    })
  })
}

test(`an upgrade from ${PREVIOUS_RELEASE.version} and back fails no call with a date or a schema`, {
  timeout: TIMEOUT_MS,
}, async ({ expect, skip, onTestFinished }) => {
  const { commit } = PREVIOUS_RELEASE
  skip(!hasCommit(commit), `the git history lacks ${commit}: run "git fetch --unshallow"`)
  const released = buildRelease(commit)
  const members = new Members((await reservePorts(NODE_IDS.length)).map((port) => `127.0.0.1:${port}`))
  onTestFinished(() => members.children.forEach((child) => void child.kill('SIGKILL')))
  await Promise.all(NODE_IDS.map((nodeId) => members.start(nodeId, released)))

  const libraries = { a: released, b: released }
  const expected: Arrival[] = []
  let id = 0
  const expectDate = (way: string, defaults = {}) => expected.push({ way, id, at: new Date(id), ...defaults })
  for (const library of [CURRENT, released])
    for (const nodeId of ['a', 'b'] as const) {
      const peer = PEERS[nodeId]
      // One release stores a message while its receiver is away, and the other release sends it.
      await members.run(nodeId, 'flush')
      await members.stop(peer)
      await members.run(nodeId, 'queue', ++id)
      expectDate('session')
      await members.stop(nodeId)
      libraries[nodeId] = library
      await members.start(peer, libraries[peer])
      await members.start(nodeId, library)
      for (const from of [nodeId, peer]) {
        await members.run(from, 'call', ++id)
        await members.run(from, 'queue', id)
        await members.run(from, 'flush')
        for (const way of ['request', 'request', 'topic', 'session']) expectDate(way)
        for (const defaults of [{ tries: 1 }, { tries: 1, email: '' }]) expectDate('response', defaults)
      }
    }

  const sorted = (all: readonly Arrival[]) =>
    all.toSorted((x, y) => x.id - y.id || x.way.localeCompare(y.way))
  await expect.poll(() => sorted(members.arrivals), { timeout: 30_000 }).toEqual(sorted(expected))
})
