/** Who founds a cluster, and who waits. Whole nodes in virtual time: what decides is who answers, who refuses and who is silent. */
import { describe, expect, it } from 'vitest'
import type { Address } from '../../../src/core/model/address.js'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'

const at = (port: number): Address => ({ host: '10.0.0.1', port })
const ports = (count: number): number[] => Array.from({ length: count }, (_, i) => 7000 + i)
const founders = (sim: Simulation): SimNode[] =>
  sim.nodes.filter((node) => node.eventsOf('clusterFounded').length > 0)
const hasFounded = (node: SimNode): boolean => node.state.members.length > 0

describe('a node alone', () => {
  it('founds at once where it is its only seed', () => {
    const sim = new Simulation({ seed: 1, settings: { seeds: [at(7000)] } })
    const node = sim.start()
    sim.runFor(1)
    expect(node.state.self.status).toBe('up')
  })

  it('founds after a few seconds where the hosts of the others answer that nobody is there', () => {
    for (const first of [7000, 7002]) {
      const sim = new Simulation({ seed: 2, settings: { seeds: ports(3).map(at) } })
      const node = sim.start({ port: first })
      sim.runFor(4900)
      expect(hasFounded(node)).toBe(false)
      const [told] = node.events.filter(({ event }) => event.type === 'foundingWaits')
      expect(told!.atMs + (told!.event as { foundsInMs: number }).foundsInMs).toBeLessThan(5600)
      sim.runFor(700)
      expect(node.state.self.status).toBe('up')
    }
  })

  it('waits for the stated time where they are silent, and tells so all the time', () => {
    const sim = new Simulation({ seed: 3, settings: { seeds: ports(3).map(at), joinTimeoutMs: 30_000 } })
    const node = sim.start()
    sim.cut(node, 'any')
    sim.runFor(119_000)
    expect(node.ended).toBeUndefined()
    expect(hasFounded(node)).toBe(false)
    const told = node.eventsOf('foundingWaits')
    expect(told.length).toBeGreaterThanOrEqual(11)
    expect(told[0]).toMatchObject({ heard: [], missing: [at(7001), at(7002)] })
    expect(node.events.find(({ event }) => event.type === 'foundingWaits')?.atMs).toBeLessThan(2000)
    sim.runFor(2000)
    expect(node.state.self.status).toBe('up')
  })

  it('waits for a silent half, also with the lowest address, and says how long', () => {
    const sim = new Simulation({ seed: 14, settings: { seeds: ports(2).map(at) } })
    const node = sim.start()
    sim.cut(node, 'any')
    sim.runFor(2000)
    const [told] = node.eventsOf('foundingWaits')
    expect(told?.foundsInMs).toBeCloseTo(119_000, -3)
    sim.runFor(117_000)
    expect(node.state.members).toEqual([])
    sim.runFor(2000)
    expect(node.state.self.status).toBe('up')
  })

  it('waits for ever where it is told never to found alone, until an operator says so', () => {
    const sim = new Simulation({ seed: 4, settings: { seeds: ports(3).map(at), foundAloneAfterMs: 0 } })
    const node = sim.start()
    sim.cut(node, 'any')
    sim.runFor(600_000)
    expect([node.ended, hasFounded(node)]).toEqual([undefined, false])
    sim.command(node, { type: 'found' })
    sim.runFor(10)
    expect(node.state.self.status).toBe('up')
  })

  it('founds nothing where it is no seed, and gives up in time', () => {
    const sim = new Simulation({ seed: 5, settings: { seeds: ports(3).map(at) } })
    const node = sim.start({ port: 7010 })
    sim.runFor(31_000)
    expect([node.ended, founders(sim)]).toEqual(['joinTimeout', []])
  })

  it('knows itself under another name', () => {
    const sim = new Simulation({ seed: 6, settings: { seeds: [{ host: 'localhost', port: 7000 }] } })
    const node = sim.start()
    sim.runFor(100)
    expect(hasFounded(node)).toBe(false)
    sim.command(node, { type: 'selfFound', address: { host: 'localhost', port: 7000 } })
    sim.runFor(10)
    expect(node.state.self.status).toBe('up')
  })
})

describe('seeds that start together', () => {
  it('found one cluster, though each lists itself first', () => {
    for (let seed = 1; seed <= 18; seed++) {
      const count = 2 + (seed % 6)
      const sim = new Simulation({ seed })
      for (const port of ports(count)) {
        const others = ports(count).filter((other) => other !== port)
        sim.start({ port, settings: { seeds: [port, ...others].map(at) } })
        sim.runFor(sim.random() * (seed % 4) * 300)
      }
      sim.runUntil(() => sim.agree(count), 15_000, `one cluster of ${count}`)
      expect(founders(sim)).toHaveLength(1)
    }
  })

  it('found it without a seed that is dead, and wait for one that is silent only as long as it takes to agree', () => {
    const sim = new Simulation({ seed: 7, settings: { seeds: ports(3).map(at) } })
    const [b, c] = [sim.start({ port: 7001 }), sim.start({ port: 7002 })]
    sim.runUntil(() => sim.agree(2), 3000, 'two of three agree')
    expect(founders(sim)).toEqual([b])
    expect(c.state.members).toHaveLength(2)
  })
})

describe('a node that remembers its last cluster', () => {
  const members = (count: number) => ports(count).map((port) => ({ nodeId: `n${port}`, address: at(port) }))
  const start = (sim: Simulation, port: number, count: number): SimNode =>
    sim.start({
      nodeId: `n${port}`,
      port,
      settings: { seeds: [at(7000)], lastMembers: members(count) },
    })

  it('founds no second one where it reaches nobody, though it is the only seed', () => {
    const sim = new Simulation({ seed: 8 })
    const node = start(sim, 7000, 5)
    sim.cut(node, 'any')
    sim.runFor(100_000)
    expect(hasFounded(node)).toBe(false)
  })

  it('founds one with the others as soon as more than half are back, no seed among them', () => {
    const sim = new Simulation({ seed: 9 })
    for (const port of [7002, 7003]) start(sim, port, 5)
    sim.runFor(3000)
    expect(founders(sim)).toEqual([])
    start(sim, 7004, 5)
    sim.runUntil(() => sim.agree(3), 2000, 'three of five')
    expect(founders(sim)).toHaveLength(1)
  })

  it('founds one with more than half while the others are silent, but not before those have ended', () => {
    const sim = new Simulation({ seed: 12 })
    const back = [7002, 7003, 7004].map((port) => start(sim, port, 5))
    for (const node of back) for (const port of [7000, 7001]) sim.network.cut(node.address, at(port))
    // Up to 12 s until they notice, 5 s of quiet time, and as much again.
    sim.runFor(21_000)
    expect(founders(sim)).toEqual([])
    sim.runUntil(() => sim.agree(3), 3000, 'three of five')
    expect(founders(sim)).toHaveLength(1)
  })

  it('takes no other process with the nodeId of a member for that member', () => {
    const sim = new Simulation({ seed: 13 })
    const node = start(sim, 7001, 2)
    sim.network.cut(node.address, at(7000))
    const copy = sim.start({ nodeId: 'n7000', port: 7010, settings: { seeds: [at(7001)] } })
    sim.runFor(60_000)
    expect([node, copy].map(hasFounded)).toEqual([false, false])
  })

  it('founds one after a while where the processes of the others are dead', () => {
    const sim = new Simulation({ seed: 10 })
    const [a, b] = [start(sim, 7003, 5), start(sim, 7004, 5)]
    sim.runUntil(() => sim.agree(2), 20_000, 'two of five whose others refuse')
    expect(founders(sim)).toHaveLength(1)
    expect([a, b].map((node) => node.ended)).toEqual([undefined, undefined])
  })

  it('has no say once it has left the others, unless all of them are gone', () => {
    const sim = new Simulation({ seed: 14 })
    const others = members(3).filter(({ nodeId }) => nodeId !== 'n7000')
    const leaver = sim.start({ nodeId: 'n7000', port: 7000, settings: { lastMembers: others } })
    const stays = start(sim, 7001, 3)
    for (const node of [leaver, stays]) sim.network.cut(node.address, at(7002))
    sim.runFor(100_000)
    expect(founders(sim)).toEqual([])
    sim.crash(leaver)
    sim.crash(stays)
    for (const node of [leaver, stays]) sim.network.heal(node.address, at(7002))
    const again = sim.start({ nodeId: 'n7000', port: 7000, settings: { lastMembers: others } })
    sim.runUntil(() => hasFounded(again), 16_000, 'the last one founds')
  })

  it('founds one with others that have left in the same moment', () => {
    const sim = new Simulation({ seed: 15 })
    for (const port of [7000, 7001]) {
      const others = members(3).filter(({ nodeId }) => nodeId !== `n${port}`)
      sim.start({ nodeId: `n${port}`, port, settings: { seeds: [at(7000)], lastMembers: others } })
    }
    sim.runUntil(() => sim.agree(2), 20_000, 'two that leave it to each other')
    expect(founders(sim)).toHaveLength(1)
  })

  it('gives way, once it has left the others, to one of them that has not', () => {
    for (let seed = 16; seed < 24; seed++) {
      const sim = new Simulation({ seed })
      const begin = (port: number, last: readonly number[]): SimNode =>
        sim.start({
          nodeId: `n${port}`,
          port,
          settings: {
            seeds: [at(7000)],
            lastMembers: members(3).filter(({ address }) => last.includes(address.port)),
          },
        })
      // One has missed that the first has left, and names it before the other comes.
      begin(7000, [7001, 7002])
      begin(7002, [7000, 7002])
      sim.runFor(2000)
      begin(7001, [7001, 7002])
      sim.runUntil(() => sim.agree(3), 20_000, 'one cluster')
      expect(founders(sim)).toHaveLength(1)
    }
  })

  it('finds members that are where no seed is', () => {
    const sim = new Simulation({ seed: 11, settings: { seeds: [at(7000)] } })
    const [first] = sim.form(3) as [SimNode]
    // All have agreed that all are up: before that the founder alone is the cluster.
    sim.runFor(1000)
    sim.crash(first)
    sim.runFor(1000)
    const again = sim.start({ nodeId: 'n1', port: 7000, settings: { lastMembers: members(3) } })
    sim.runUntil(() => sim.agree(3), 5000, 'it is back')
    expect(again.eventsOf('clusterFounded')).toEqual([])
  })
})

describe('a process that is stopped while its link stands', () => {
  const settings = { seeds: ports(2).map(at), foundAloneAfterMs: 60_000 }

  function expectWaitsAsStated(sim: Simulation, node: SimNode): void {
    sim.runFor(59_000)
    expect([node.ended, hasFounded(node)]).toEqual([undefined, false])
    expect(node.eventsOf('foundingWaits').at(-1)?.missing).toContainEqual(at(7000))
    sim.runUntil(() => hasFounded(node), 3000, 'founded after the stated wait')
  }

  it('is waited for as long as stated, where it has spoken as a member', () => {
    const sim = new Simulation({ seed: 1, settings })
    const [member] = sim.form(1) as [SimNode]
    const node = sim.start()
    let hasSpoken = false
    sim.rules.push({
      name: 'listens',
      step: ({ inputs }) => {
        hasSpoken ||= inputs.some((one) => one.type === 'message' && one.message.type === 'initJoinAck')
      },
    })
    sim.runUntil(() => hasSpoken, 1000, 'the member has answered')
    sim.pause(member)
    expectWaitsAsStated(sim, node)
  })

  it('is waited for as long as stated, where it was to found the cluster', () => {
    const sim = new Simulation({ seed: 2, settings: { ...settings, seeds: ports(5).map(at) } })
    const [lowest, node] = [sim.start(), sim.start()]
    sim.runFor(1000)
    sim.pause(lowest)
    expectWaitsAsStated(sim, node)
  })
})
