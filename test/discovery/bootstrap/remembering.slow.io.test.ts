/** Tests discovery with real nodes that were members of an earlier cluster. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { type Cluster, type JoinOptions, joinCluster, keepMajority } from '../../../src/node/index.js'
import { QUICK, recordingLogger, statuses } from '../../cluster/support.js'
import { folderForFile } from '../../support/folders.js'
import { reservePorts } from '../../support/ports.js'
import { waitFor } from '../../support/wait.js'

/** No contact point is silent here, so no probe should time out. */
const FAST = { probeIntervalMs: 100, stableMarginMs: 500, lookupIntervalMs: 100, probeTimeoutMs: 60_000 }
const FOUNDS = /^founds a cluster:/
const HOST = '127.0.0.1'
const PORTS_OF_FLEET = 9
const ports = await reservePorts(12 * PORTS_OF_FLEET)

type Bootstrap = Partial<NonNullable<JoinOptions['bootstrap']>>

/** Three nodes, all required. No node founds a cluster after a timeout. */
class Fleet {
  readonly nodes: Cluster[] = []
  readonly log = recordingLogger()
  readonly #ports = ports.splice(0, PORTS_OF_FLEET)
  readonly #dir = folderForFile()
  readonly #ended = new AbortController()
  isDiscoveryDown = false
  hasMoved = false

  static async formed(): Promise<Fleet> {
    const fleet = new Fleet()
    await fleet.form([0, 1, 2])
    return fleet
  }

  async start(i: number, bootstrap: Bootstrap = {}): Promise<void> {
    const lookup = async () => {
      if (this.isDiscoveryDown) throw new Error('no name server')
      return this.#ports.slice(0, 3).map((port) => ({ host: HOST, port }))
    }
    this.nodes[i] = await joinCluster({
      name: 'remembering',
      nodeId: `n${i}`,
      listen: `${HOST}:${this.#ports[i + (this.hasMoved ? 6 : 3)]}`,
      management: { listen: `${HOST}:${this.#ports[i]}` },
      bootstrap: { ...FAST, requiredContactPoints: 3, ...bootstrap, discovery: { name: 'list', lookup } },
      downing: keepMajority({ stableAfterMs: 3000 }),
      dataDir: join(this.#dir, `${i}`),
      foundAloneAfterMs: false,
      rejoin: true,
      dial: QUICK.dial,
      logger: this.log.logger,
      signal: this.#ended.signal,
    })
  }

  /** Starts these nodes and expects exactly one to found a cluster. */
  async form(numbers: readonly number[], bootstrapOf = (_: number): Bootstrap => ({})): Promise<void> {
    const before = this.countLogs(FOUNDS)
    await Promise.all(numbers.map((i) => this.start(i, bootstrapOf(i))))
    await this.areOne(numbers)
    expect(this.countLogs(FOUNDS) - before).toBe(1)
  }

  areOne(numbers: readonly number[]): Promise<void> {
    const states = () => numbers.map((i) => this.nodes[i]!.state)
    const up = numbers.map(() => 'up').join()
    return waitFor(() => states().every((state) => state.converged && statuses(state) === up), {
      timeoutMs: 90_000,
    })
  }

  countLogs(words: RegExp): number {
    return this.log.lines.filter(({ message }) => words.test(message)).length
  }

  async close(numbers: readonly number[]): Promise<void> {
    await Promise.all(numbers.map((i) => this.nodes[i]?.close()))
  }

  loseDisk(i: number): void {
    rmSync(join(this.#dir, `${i}`), { recursive: true })
  }

  async waitsFor(i: number): Promise<string> {
    const response = await fetch(`http://${HOST}:${this.#ports[i]}/bootstrap/explain`)
    return ((await response.json()) as { waitsFor: string }).waitsFor
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ended.abort()
    await this.close([0, 1, 2])
  }
}

// Not concurrent: the formation rules assume that a link is set up within a second.
describe('with discovery', () => {
  test('the survivor of a lost majority founds a cluster, which the others join', async () => {
    await using fleet = await Fleet.formed()
    await fleet.close([0, 1])
    await fleet.areOne([2])
    expect(fleet.countLogs(/missing: n0, n1.*skein found/)).toBe(1)
    await Promise.all([fleet.start(0), fleet.start(1)])
    await fleet.areOne([0, 1, 2])
  })

  test('`found` ends the wait and stops the search', async () => {
    await using fleet = await Fleet.formed()
    await fleet.close([0, 1])
    await waitFor(() => fleet.countLogs(/missing: n0, n1/) > 0)
    expect(await fleet.waitsFor(2)).toBe('lastMembers')
    expect(fleet.nodes[2]!.found()).toBe(true)
    await fleet.areOne([2])
    expect(await fleet.waitsFor(2)).toBe('nothing')
  })

  test('all restart at the same addresses, at new ones, and after leaving', async () => {
    await using fleet = await Fleet.formed()
    for (const hasMoved of [false, true]) {
      await fleet.close([0, 1, 2])
      fleet.hasMoved = hasMoved
      await fleet.form([0, 1, 2])
    }
    for (const node of fleet.nodes) await node.leave()
    await fleet.close([0, 1, 2])
    fleet.hasMoved = false
    // The last leaver needs no answer, so the others must start listening within the margin.
    await fleet.form([0, 1, 2], () => ({ stableMarginMs: 5000 }))
  })

  test('a node that was alone joins the cluster that others have founded meanwhile', async () => {
    await using fleet = new Fleet()
    const few = (requiredContactPoints: number) => () => ({ requiredContactPoints, contactAllPoints: false })
    await fleet.form([0], few(1))
    await fleet.close([0])
    await fleet.form([1, 2], few(2))
    await fleet.start(0)
    await fleet.areOne([0, 1, 2])
    expect(fleet.countLogs(FOUNDS)).toBe(2)
  })

  test.each(['as they were', 'elsewhere', 'one without its disk', 'one that founds nothing'])(
    'two of three restart: %s',
    async (how) => {
      await using fleet = await Fleet.formed()
      await fleet.close([0, 1, 2])
      fleet.hasMoved = how === 'elsewhere'
      if (how === 'one without its disk') fleet.loseDisk(1)
      await fleet.form([1, 2], (i) => ({ newClusterEnabled: i === 2 || how !== 'one that founds nothing' }))
      expect(fleet.nodes[how.startsWith('one') ? 2 : 1]!.self.upNumber).toBe(1)
    },
  )

  test.each([true, false])(
    'a node finds its members while discovery is down (may found: %s)',
    async (may) => {
      await using fleet = await Fleet.formed()
      await fleet.close([2])
      fleet.isDiscoveryDown = true
      await fleet.start(2, { newClusterEnabled: may })
      await fleet.areOne([0, 1, 2])
      expect(await fleet.waitsFor(2)).toBe('nothing')
    },
  )

  test.each(['discovery is down', 'formation is disabled'])('no cluster is founded if %s', async (why) => {
    await using fleet = await Fleet.formed()
    await fleet.close([0, 1, 2])
    fleet.isDiscoveryDown = why === 'discovery is down'
    const bootstrap = { newClusterEnabled: why !== 'formation is disabled', timeoutMs: 4000 }
    const joins = await Promise.allSettled([0, 1, 2].map((i) => fleet.start(i, bootstrap)))
    expect(joins).toMatchObject(Array(3).fill({ reason: { code: 'ERR_SKEIN_BOOTSTRAP_TIMEOUT' } }))
  })
})
