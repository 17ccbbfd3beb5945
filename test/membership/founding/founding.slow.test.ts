/** Founding rules F1 to F4, on whole nodes in virtual time. */
import { describe, expect, it, vi } from 'vitest'
import { Simulation } from '../../../src/lab/sim/simulation.js'
import { at, foundings, numbers, remembered, silence, start } from './support.js'

describe('F1', () => {
  it('finds a seed within about a second, however long it was down', () => {
    const sim = new Simulation({ seed: 1, seeds: 1 })
    start(sim, 5)
    sim.runFor(25_000)
    start(sim, 0)
    sim.runUntil(() => sim.agree(2), 1500, 'one cluster')
  })

  it('joins through a remembered member, although it is the only seed', () => {
    const sim = new Simulation({ seed: 1, seeds: 1 })
    const [first] = numbers(3).map((n) => start(sim, n))
    sim.runFor(2000)
    sim.crash(first!)
    start(sim, 0, { lastMembers: remembered(3) })
    sim.runUntil(() => sim.agree(3), 5000, 'one cluster')
    expect(foundings(sim)).toEqual(['n0 at 0 s'])
  })

  it('dials a bounded sample of a large cluster', () => {
    const sim = new Simulation({ seed: 1 })
    const probe = vi.spyOn(start(sim, 500, { lastMembers: remembered(1000) }).transport, 'probe')
    sim.runFor(6000)
    expect(new Set(probe.mock.calls.map(([, { port }]) => port)).size).toBeLessThanOrEqual(20)
    expect(foundings(sim)).toEqual(['n500 at 5 s'])
  })
})

describe('F2', () => {
  it.each([
    ['a sole seed founds at once', 1, [0], [], 'n0 at 0 s'],
    ['all seeds found at once', 3, [2, 1, 0], [], 'n0 at 0 s'],
    ['most seeds listen for a second', 3, [1, 2], [0], 'n1 at 1 s'],
    ['refusing seeds are skipped after seedNodeTimeoutMs', 3, [2], [], 'n2 at 5 s'],
    ['one silent seed is awaited for foundAloneAfterMs', 3, [0], [1], 'n0 at 120 s'],
    ['half of the seeds are not most', 4, [0, 1], [2, 3], 'n0 at 120 s'],
  ])('%s', (_, seeds, started, silent, expected) => {
    const sim = new Simulation({ seed: 1, seeds })
    silence(sim, ...silent)
    for (const n of started) start(sim, n)
    sim.runUntil(() => sim.agree(started.length), 125_000, 'one cluster')
    expect(foundings(sim)).toEqual([expected])
  })

  it.each([
    ['all listen for a second', [0, 1, 2, 3, 4], [], 'n0 at 1 s'],
    ['most need no seed', [2, 3, 4], [0, 1], 'n2 at 1 s'],
    ['a minority skips silent members', [0, 1], [2, 3, 4], 'n0 at 5 s'],
    ['a minority skips refusing members', [3, 4], [], 'n3 at 5 s'],
  ])('of five former members, %s', (_, started, silent, expected) => {
    const sim = new Simulation({ seed: 1, seeds: 1, settings: { lastMembers: remembered(5) } })
    silence(sim, ...silent)
    for (const n of started) start(sim, n)
    sim.runUntil(() => sim.agree(started.length), 125_000, 'one cluster')
    expect(foundings(sim)).toEqual([expected])
  })

  it.each([true, false])('all members restart at new addresses (new seeds detected: %s)', (hasNewSeeds) => {
    const sim = new Simulation({
      seed: 1,
      settings: { lastMembers: remembered(9), seeds: [16, 17, 18].map(at), hasNewSeeds },
    })
    silence(sim, ...numbers(9))
    for (const n of numbers(9)) sim.start({ nodeId: `n${n}`, ...at(10 + n) })
    sim.runUntil(() => sim.agree(9), 3000, 'one cluster')
    const [founded, ...more] = sim.nodes.flatMap((node) => node.eventsOf('clusterFounded'))
    expect([founded?.returning?.length, founded?.newestUid, more]).toEqual([8, sim.nodes[8]!.uid, []])
  })

  it('does not count a node that merely has the nodeId of a remembered member', () => {
    const sim = new Simulation({ seed: 1 })
    silence(sim, 0)
    start(sim, 1, { lastMembers: remembered(2) })
    sim.start({ nodeId: 'n0', ...at(9) })
    sim.runFor(4000)
    expect(foundings(sim)).toEqual([])
  })

  it('a former member waits for silent contacts if foundAloneAfterMs is off', () => {
    const sim = new Simulation({ seed: 1, settings: { lastMembers: remembered(3), foundAloneAfterMs: 0 } })
    silence(sim, 1, 2)
    start(sim, 0)
    sim.runFor(20_000)
    expect(foundings(sim)).toEqual([])
  })

  it('a new node that is no seed times out', () => {
    const sim = new Simulation({ seed: 1 })
    const node = start(sim, 9)
    sim.runFor(31_000)
    expect([node.ended, foundings(sim)]).toEqual(['joinTimeout', []])
  })

  it.each([
    [120_000, 119_000],
    [0, undefined],
  ])('with foundAloneAfterMs %i, reports its wait until it is forced', (foundAloneAfterMs, foundsInMs) => {
    const sim = new Simulation({ seed: 1, settings: { foundAloneAfterMs } })
    silence(sim, 1, 2)
    const node = start(sim, 0)
    sim.runFor(100_000)
    const reports = node.eventsOf('foundingWaits')
    expect([reports.length, reports[0]]).toMatchObject([
      10,
      { heard: [], missing: [at(1), at(2)], foundsInMs },
    ])
    sim.command(node, { type: 'found' })
    expect(foundings(sim)).toEqual(['n0 at 100 s'])
  })

  it('a seed recognises itself under another name', () => {
    const sim = new Simulation({ seed: 1 })
    const address = { host: 'localhost', port: 7000 }
    sim.command(start(sim, 0, { seeds: [address] }), { type: 'selfFound', address })
    expect(foundings(sim)).toEqual(['n0 at 0 s'])
  })
})

describe('F3', () => {
  it.each([
    [1, 'n1 at 6 s'],
    [2, 'n2 at 11 s'],
  ])('defers for each of %i lower candidates that hang', (count, expected) => {
    const sim = new Simulation({ seed: 1, settings: { lastMembers: remembered(5) } })
    const nodes = numbers(5).map((n) => start(sim, n))
    sim.runFor(800)
    for (const node of nodes.slice(0, count)) sim.blockLoop(node)
    sim.runFor(17_000)
    expect(foundings(sim)).toEqual([expected])
  })

  it('defers to a lower candidate that only a third node hears', () => {
    const sim = new Simulation({ seed: 1 })
    sim.network.cut(at(0), at(1))
    for (const n of numbers(3)) start(sim, n)
    sim.runFor(7000)
    expect(foundings(sim)).toEqual(['n0 at 1 s'])
  })

  it.each(numbers(12))('simultaneous starts in any order have one founder (seed %i)', (seed) => {
    const sim = new Simulation({ seed, settings: { lastMembers: remembered(seed % 2 === 0 ? 0 : 5) } })
    for (const n of numbers(5))
      sim.clock.schedule(sim.random() * seed * 200, () =>
        start(sim, n, { seeds: numbers(5).map((i) => at((n + i) % 5)) }),
      )
    sim.runUntil(() => sim.nodes.length === 5 && sim.agree(5), 5000, 'one cluster')
    expect(foundings(sim)).toHaveLength(1)
  })
})
