/**
 * Upgrades three processes of the previous release one by one and rolls them back, while they do exclusive work. In each
 * direction, the coordinator of the mixed cluster is killed. Only then may a call fail.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { test } from 'vitest'
import { ROOT } from '../../../repo/source/tree.js'
import { folderForFile } from '../../../support/folders.js'
import { reservePorts } from '../../../support/ports.js'
import { PREVIOUS_RELEASE } from '../previous.js'
import { buildRelease, hasCommit } from './build-release.js'

const CURRENT = join(ROOT, 'dist/entries/index.js')
const NODE_IDS = ['a', 'b', 'c']
const ENTITIES = 6
/** Only catches a hang. A step may wait for a lease. */
const STEP_TIMEOUT_MS = 120_000

interface Entry {
  /** The process that wrote it. */
  readonly label: string
  readonly type: 'tick' | 'locked' | 'unlocking' | 'saved' | 'failed' | 'closed'
  readonly fence: number
  readonly entity: number
  readonly item: string
  readonly reason: string
  readonly error: string
}

interface Started {
  readonly label: string
  readonly library: string
  readonly child: ChildProcess
}

class Service {
  readonly #folder = folderForFile()
  readonly #journal = join(this.#folder, 'journal')
  readonly #processes = new Map<string, Started>()
  #starts = 0

  constructor(
    private readonly seeds: readonly string[],
    private readonly storeUrl: string | undefined,
  ) {
    writeFileSync(this.#journal, '')
  }

  /** In the order of their writing. */
  get entries(): readonly Entry[] {
    const lines = readFileSync(this.#journal, 'utf8').split('\n').slice(0, -1)
    return lines.map((line) => JSON.parse(line))
  }

  start(nodeId: string, library: string): void {
    const { seeds, storeUrl } = this
    const label = `${nodeId}${++this.#starts} (${library === CURRENT ? 'current' : 'released'})`
    const snapshotsLibrary = join(
      library,
      library === CURRENT ? '../snapshots.js' : '../services/snapshots/index.js',
    )
    const given = { library, snapshotsLibrary, label, journal: this.#journal, entities: ENTITIES }
    const place = {
      nodeId,
      seeds,
      listen: seeds[NODE_IDS.indexOf(nodeId)],
      dataDir: join(this.#folder, nodeId),
    }
    const transport = library === CURRENT ? 'auto' : 'net'
    const child = fork(
      new URL('service.mjs', import.meta.url),
      [JSON.stringify({ ...given, ...place, transport, storeUrl })],
      {
        execArgv: ['--no-warnings'],
      },
    )
    this.#processes.set(nodeId, { label, library, child })
  }

  async stop(nodeId: string): Promise<void> {
    const { child } = this.#processes.get(nodeId)!
    child.send('leave')
    await once(child, 'exit')
  }

  async lostWrites(): Promise<readonly Entry[]> {
    const saved = this.entries.filter(({ type }) => type === 'saved')
    const lists = await this.#ask<readonly string[][]>('read')
    return saved.filter(({ entity, item }) => !lists[entity]?.includes(item))
  }

  /** Kills the coordinator, and starts it again with the same library, which it returns. */
  async killCoordinator(): Promise<string> {
    const nodeId = await this.#ask<string>('coordinator')
    const { child, library } = this.#processes.get(nodeId)!
    child.kill('SIGKILL')
    await once(child, 'exit')
    this.start(nodeId, library)
    return library
  }

  /** Waits until the singleton runs, and each process has taken the lock and written to every entity. */
  async works(): Promise<void> {
    const [from, untilMs] = [this.entries.length, performance.now() + STEP_TIMEOUT_MS]
    const all = [...this.#processes.values()]
    for (;;) {
      const entries = this.entries.slice(from)
      const hasWorked = ({ label }: (typeof all)[number]) => {
        const own = entries.filter((entry) => entry.label === label)
        const written = new Set(own.flatMap(({ type, entity }) => (type === 'saved' ? entity : [])))
        return written.size === ENTITIES && own.some(({ type }) => type === 'unlocking')
      }
      if (entries.some(({ type }) => type === 'tick') && all.every(hasWorked)) return
      if (performance.now() > untilMs || all.some(({ child }) => child.exitCode !== null))
        throw new Error(
          `${all.map(({ label }) => label)} do not all work: ${JSON.stringify(entries.slice(-20))}`,
        )
      await sleep(100)
    }
  }

  async #ask<T>(question: string): Promise<T> {
    const [first] = this.#processes.values()
    first!.child.send(question)
    const [answer] = await once(first!.child, 'message')
    return answer
  }

  async close(): Promise<void> {
    const children = [...this.#processes.values()].map(({ child }) => child)
    await Promise.all(children.map((child) => child.kill('SIGKILL') && once(child, 'exit')))
  }
}

/** The steps that follow one of a later owner, or of another process with the same fencing token. */
function outOfTurn(steps: readonly Entry[]): readonly (readonly [Entry, Entry])[] {
  return steps.flatMap((step, i) => {
    const last = steps[i - 1]
    if (last === undefined || step.fence > last.fence) return []
    const goesOn = step.fence === last.fence && step.label === last.label && step.type !== 'locked'
    return goesOn ? [] : [[last, step] as const]
  })
}

/** Values with compare-and-swap, for an arbiter and for snapshots. `service.mjs` has the client. */
async function serveStore() {
  const values = new Map<string, { value: string; revision: string }>()
  let writes = 0
  const run = ({ type, key, revision, value }: Record<'type' | 'key' | 'revision' | 'value', string>) => {
    if (type === 'read') return values.get(key)
    if (type === 'delete') return void values.delete(key)
    if (type === 'swap' && values.get(key)?.revision !== revision) return undefined
    values.set(key, { value, revision: `${++writes}` })
    return `${writes}`
  }
  // Closing an idle connection would race with a client that reuses it.
  const server = createServer({ keepAliveTimeout: 0 }, async (request, response) => {
    // A process may be killed in the middle of a request.
    const command = await json(request).catch(() => undefined)
    response.end(JSON.stringify({ result: command && run(command as Parameters<typeof run>[0]) }))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return { url, values, close: () => server.close().closeAllConnections() }
}

test.concurrent.for(['without', 'with'])(
  `an upgrade from ${PREVIOUS_RELEASE.version} and back, %s an arbiter, fails no call, loses no save, and keeps one owner`,
  { timeout: 10 * STEP_TIMEOUT_MS },
  async (variant, { expect, skip, onTestFinished }) => {
    const { commit } = PREVIOUS_RELEASE
    skip(!hasCommit(commit), `the git history lacks ${commit}: run "git fetch --unshallow"`)
    const released = buildRelease(commit)
    const store = variant === 'with' ? await serveStore() : undefined
    onTestFinished(() => store?.close())
    const seeds = (await reservePorts(NODE_IDS.length)).map((port) => `127.0.0.1:${port}`)
    const service = new Service(seeds, store?.url)
    onTestFinished(() => service.close())
    for (const nodeId of NODE_IDS) service.start(nodeId, released)
    await service.works()
    const killed: string[] = []
    for (const library of [CURRENT, released])
      for (const nodeId of NODE_IDS) {
        const from = service.entries.length
        await service.stop(nodeId)
        service.start(nodeId, library)
        await service.works()
        expect(service.entries.slice(from).filter(({ type }) => type === 'failed')).toEqual([])
        // One process of the other library is left. It is the oldest, and its successor runs `library`.
        if (nodeId !== NODE_IDS.at(-2)) continue
        killed.push(await service.killCoordinator())
        await service.works()
      }

    const { entries } = service
    const of = (...types: Entry['type'][]) => entries.filter(({ type }) => types.includes(type))
    expect(await service.lostWrites()).toEqual([])
    expect(outOfTurn(of('tick'))).toEqual([])
    expect(outOfTurn(of('locked', 'unlocking'))).toEqual([])
    expect(killed).toEqual([released, CURRENT])
    expect(of('closed').map(({ reason }) => reason)).toEqual(Array(2 * NODE_IDS.length).fill('left'))
    expect(of('tick').some(({ label }) => label.includes('current'))).toBe(true)
    if (store !== undefined) expect(store.values.has('arbiter')).toBe(true)
  },
)
