/**
 * Upgrades three processes of the previous release one by one and rolls them back, while they do exclusive work. In each
 * direction, the coordinator of the mixed cluster is killed.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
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
  readonly type: 'tick' | 'locked' | 'unlocking' | 'saved' | 'failed' | 'closed' | 'refused'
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

  constructor(private readonly seeds: readonly string[]) {
    writeFileSync(this.#journal, '')
  }

  /** In the order of their writing. */
  get entries(): readonly Entry[] {
    const lines = readFileSync(this.#journal, 'utf8').split('\n').slice(0, -1)
    return lines.map((line) => JSON.parse(line))
  }

  /** `options.strategy` has the options of `keepMajority`. Without it, the release's default applies. */
  start(nodeId: string, library: string, options: object = { strategy: {} }): void {
    const { seeds } = this
    const label = `${nodeId}${++this.#starts} (${library === CURRENT ? 'current' : 'released'})`
    const given = { library, label, journal: this.#journal, entities: ENTITIES }
    const place = {
      nodeId,
      seeds,
      listen: seeds[NODE_IDS.indexOf(nodeId)],
      dataDir: join(this.#folder, nodeId),
    }
    const transport = library === CURRENT ? 'auto' : 'net'
    const child = fork(
      new URL('service.mjs', import.meta.url),
      [JSON.stringify({ ...given, ...place, transport, ...options })],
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

  /** Resolves with the error with which the process has failed to join. */
  async refusal(nodeId: string): Promise<string | undefined> {
    await once(this.#processes.get(nodeId)!.child, 'exit')
    return this.entries.findLast(({ type }) => type === 'refused')?.error
  }

  basis(): Promise<string> {
    return this.#ask('basis')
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

test.concurrent(`an upgrade from ${PREVIOUS_RELEASE.version} and back loses no save, and keeps one owner`, {
  timeout: 10 * STEP_TIMEOUT_MS,
}, async ({ expect, skip, onTestFinished }) => {
  const { commit } = PREVIOUS_RELEASE
  skip(!hasCommit(commit), `the git history lacks ${commit}: run "git fetch --unshallow"`)
  const released = buildRelease(commit)
  const service = new Service((await reservePorts(NODE_IDS.length)).map((port) => `127.0.0.1:${port}`))
  onTestFinished(() => service.close())
  for (const nodeId of NODE_IDS) service.start(nodeId, released)
  await service.works()
  const killed: string[] = []
  for (const library of [CURRENT, released])
    for (const nodeId of NODE_IDS) {
      await service.stop(nodeId)
      service.start(nodeId, library)
      await service.works()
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
})

test.concurrent.for(['a stop of all nodes', 'two rolls'])(
  `a cluster with the defaults of ${PREVIOUS_RELEASE.version} refuses a new node, and loses no save in %s`,
  { timeout: 10 * STEP_TIMEOUT_MS },
  async (way, { expect, skip, onTestFinished }) => {
    const { commit } = PREVIOUS_RELEASE
    skip(!hasCommit(commit), `the git history lacks ${commit}: run "git fetch --unshallow"`)
    const released = buildRelease(commit)
    const addresses = (await reservePorts(NODE_IDS.length)).map((port) => `127.0.0.1:${port}`)
    const service = new Service(addresses)
    onTestFinished(() => service.close())
    const defaults = { seeds: addresses.slice(0, 1) }
    const roll = async (library: string, options: object) => {
      for (const nodeId of NODE_IDS.toReversed()) {
        await service.stop(nodeId)
        service.start(nodeId, library, { ...defaults, ...options })
        await service.works()
      }
    }
    for (const nodeId of NODE_IDS) service.start(nodeId, released, defaults)
    await service.works()
    await service.stop('c')
    service.start('c', CURRENT, defaults)
    expect(await service.refusal('c')).toMatch(/stop all nodes.*first roll/)
    service.start('c', released, defaults)
    await service.works()

    if (way === 'two rolls') {
      const first = { failoverAfterMs: 20_000, rejoin: true, compatibilityCheck: 'warn' }
      await roll(released, { strategy: { stableAfterMs: 600_000 }, ...first })
      await expect.poll(() => service.basis()).toBe('quorum')
      await roll(CURRENT, {})
    } else {
      for (const nodeId of NODE_IDS) await service.stop(nodeId)
      for (const nodeId of NODE_IDS) service.start(nodeId, CURRENT, defaults)
      await service.works()
    }
    expect(await service.lostWrites()).toEqual([])
    expect(outOfTurn(service.entries.filter(({ type }) => type === 'tick'))).toEqual([])
  },
)
