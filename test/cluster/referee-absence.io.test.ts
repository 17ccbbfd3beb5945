/** A referee that is started again behind a cut. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { RefereeAbsence } from '../../src/cluster/founding/referee-absence.js'
import { type Cluster, joinCluster, keepReferee } from '../../src/index.js'
import { machineClock } from '../../src/platform/host-clock.js'
import { SignFile } from '../../src/services/storage/sign-file.js'
import { testCluster } from '../../src/subpaths/testing.js'
import { DiskInMemory } from '../../src/test-cluster/kept-in-memory.js'
import { VirtualClock } from '../../src/time/virtual-clock.js'

describe.each([[[0]], [[4]], [[0, 1]], [[4, 1]]])('as the first of the nodes %j of five', (side) => {
  /** How long that side takes to have a cluster. */
  async function waitsMs(awayMs: number) {
    const downing = keepReferee({ address: `10.0.0.${side[0]! + 1}:7355`, stableAfterMs: 3000 })
    await using test = await testCluster(5, { downing, dataDir: 'data', rejoin: true })
    const nodes = side.map((index) => test.nodes[index] as Cluster)
    await test.advance(30_000)
    for (const node of nodes) test.crash(node)
    await test.advance(awayMs)
    test.cut(nodes)
    const startedMs = test.nowMs
    await Promise.all(nodes.map((node) => test.restart(node)))
    return test.nowMs - startedMs
  }

  it('it founds a cluster after the quiet time of the others, where it was gone for a moment', async () => {
    expect(await waitsMs(5000)).toBeLessThan(30_000)
  })

  it('it waits until foundAloneAfterMs where they had the time to found one', async () => {
    expect(await waitsMs(25_000)).toBeGreaterThanOrEqual(120_000)
  })
})

it('an absence outlives further restarts, and ends with a membership', async () => {
  const clock = new VirtualClock()
  const address = { host: '10.0.0.1', port: 1 }
  const { signOfLife } = new DiskInMemory().keeperOf({ isCrashed: false }, clock)
  async function live(becomesMember: boolean, forMs = 60_000) {
    const absence = new RefereeAbsence(keepReferee({ address }), clock, signOfLife)
    await absence.load()
    const wasAway = absence.wasAway(address)
    absence.listens(address)
    if (becomesMember) absence.entered()
    clock.runFor(forMs)
    absence.ended()
    expect(clock.nextEventMs()).toBeUndefined()
    return wasAway
  }
  for (const _ of [1, 2]) {
    const found = [await live(false), await live(true), await live(false), await live(false)]
    expect(found).toEqual([true, true, false, false])
    // Lives that are too short to be noticed count as absence.
    expect([await live(false, 7000), await live(false, 7000)]).toEqual([false, false])
  }
})

describe('its sign of life', () => {
  function scratch() {
    const dataDir = mkdtempSync(join(tmpdir(), 'skein-sign-'))
    onTestFinished(() => rmSync(dataDir, { recursive: true }))
    const path = join(dataDir, 'last-members.json.alive')
    return { dataDir, path, ageMs: () => new SignFile(path, () => {}).ageMs() }
  }

  it.each([
    ['127.0.0.1:1', true],
    ['127.0.0.1:2', false],
  ])('is written by the referee alone (%s)', async (address, isWritten) => {
    const { dataDir, ageMs } = scratch()
    const place = { listen: '127.0.0.1:0', advertise: '127.0.0.1:1' }
    const node = await joinCluster({ name: 'sign', ...place, dataDir, downing: keepReferee({ address }) })
    await node.close()
    expect(Number.isFinite(await ageMs())).toBe(isWritten)
  })

  const future = JSON.stringify({ ...machineClock('another').now(), wallMs: Date.now() + 86_400_000 })

  it.each(['', '{"mono', 'null', '{}', future])('is not trusted where it is wrong (%#)', async (text) => {
    const { path, ageMs } = scratch()
    writeFileSync(path, text)
    expect(await ageMs()).toBe(Number.POSITIVE_INFINITY)
  })
})
