/** Founding, joining and refused joins. */
import { describe, expect, it } from 'vitest'
import { type Address, makeUid } from '../../../src/base/address.js'
import { randomInteger } from '../../../src/base/time/random.js'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { Machine } from '../../../src/membership/machine.js'
import type { Input } from '../../../src/membership/model/machine-io.js'
import { settingsOf } from '../../membership/machines.js'

const at = (port: number): Address => ({ host: '10.0.0.1', port })
const upNumbers = (node: SimNode) => Object.fromEntries(node.state.members.map((m) => [m.nodeId, m.upNumber]))

it('#30 a node that joins itself is up, alone, leads, and agrees with itself', () => {
  const sim = new Simulation({ seed: 30 })
  const node = sim.start({ settings: { seeds: [at(7000)] } })
  sim.runFor(10)
  expect(node.state.members.map((m) => [m.nodeId, m.status, m.upNumber])).toEqual([['n1', 'up', 1]])
  expect(node.state).toMatchObject({ converged: true, formed: true, leader: { nodeId: 'n1' } })
})

// A refused node is notified as soon as the answer changes, and need not ask again.
it('#31 a node lets others in once it is a member itself', () => {
  const self = { uid: makeUid(2, 2), nodeId: 'n1', address: at(1) }
  const other = { uid: makeUid(1, 1), nodeId: 'n2', address: at(2) }
  const machine = new Machine(settingsOf(self, { seeds: [at(1), at(3)], foundAloneAfterMs: 100 }))
  const answers = (nowMs: number, ...inputs: Input[]) =>
    machine.handle(inputs, nowMs).flatMap((e) => (e.type === 'send' ? [e.message] : []))
  const ask = { type: 'message', from: other.uid, session: 1, message: { type: 'initJoin' } } as const
  machine.handle([{ type: 'join' }], 0)
  machine.handle([{ type: 'linkUp', peer: other, session: 1 }], 1)
  expect(answers(1, ask)).toEqual([{ type: 'initJoinNack', reason: 'notJoined', named: self.uid }])
  const yes = { type: 'initJoinAck', founder: self.uid, evidence: expect.anything() }
  answers(500, { type: 'deadline' })
  expect(answers(1000, { type: 'deadline' })).toContainEqual(yes)
  expect(answers(1100, ask)).toContainEqual(yes)
})

it('#32 seeds that start within moments of each other form one cluster', () => {
  for (let seed = 1; seed <= 15; seed++) {
    const sim = new Simulation({ seed })
    for (let i = 0; i < 5; i++) {
      sim.start()
      sim.runFor(randomInteger(sim.random, 0, 2) * randomInteger(sim.random, 0, 3000))
    }
    sim.runUntil(() => sim.agree(5), 20_000, 'one cluster of five')
  }
})

it('#33 a first seed that restarts joins the others, though one seed of the list has never been there', () => {
  const seeds = [7000, 7001, 7002, 7999].map(at)
  const sim = new Simulation({ seed: 33, settings: { seeds } })
  const [first] = sim.form(3) as [SimNode]
  sim.crash(first)
  sim.runFor(500)
  const again = sim.start({ nodeId: 'n1', port: 7000 })
  sim.runUntil(() => sim.agree(3), 10_000, 'it is back')
  expect(again.state.self.upNumber).toBe(4)
})

describe('#34 a node restarts on the same port', () => {
  const restart = (sim: Simulation, old: SimNode) => {
    const again = sim.start({ nodeId: old.nodeId, port: old.address.port })
    sim.runUntil(() => sim.agree(3), 4500, 'it is up again, before a strategy would have decided')
    for (const node of sim.running) expect(node.state.members.map((m) => m.uid)).toContain(again.uid)
    expect(sim.running.every((n) => n.state.quarantined.some((q) => q.uid === old.uid) || n === again)).toBe(
      true,
    )
  }

  it('at once', () => {
    const sim = new Simulation({ seed: 341 })
    const [, , old] = sim.form(3) as [SimNode, SimNode, SimNode]
    sim.crash(old)
    restart(sim, old)
  })

  it('when the others have seen that it is gone, and have not removed it', () => {
    const sim = new Simulation({ seed: 342 })
    const [n1, , old] = sim.form(3) as [SimNode, SimNode, SimNode]
    sim.crash(old)
    sim.runUntil(() => n1.state.unreachable.length === 1, 5000, 'seen')
    sim.runFor(1000)
    restart(sim, old)
  })

  it('before it was ever up, while another member is unreachable', () => {
    const sim = new Simulation({ seed: 343 })
    const [n1, , lost] = sim.form(3) as [SimNode, SimNode, SimNode]
    sim.pause(lost)
    sim.runUntil(() => n1.state.unreachable.length === 1, 6000, 'n3 is unreachable')
    const early = sim.start()
    sim.runUntil(() => n1.state.members.length === 4, 1000, 'it is joining')
    sim.crash(early)
    sim.runFor(300)
    sim.start({ nodeId: 'n4', port: early.address.port })
    sim.runFor(500)
    expect(n1.state.members.filter((m) => m.nodeId === 'n4').length).toBeGreaterThan(0)
    sim.resume(lost)
    sim.runUntil(() => sim.agree(4), 5000, 'all four are up')
  })
})

it('#35 of three quick restarts only the newest incarnation is left, and nobody is unreachable', () => {
  const sim = new Simulation({ seed: 35 })
  let [, , node] = sim.form(3) as [SimNode, SimNode, SimNode]
  for (let round = 0; round < 3; round++) {
    sim.crash(node)
    sim.runFor(randomInteger(sim.random, 0, 300))
    node = sim.start({ nodeId: 'n3', port: node.address.port })
    sim.runFor(randomInteger(sim.random, 0, 1500))
  }
  sim.runUntil(() => sim.agree(3), 5000, 'three are up')
  sim.runFor(20_000)
  expect(sim.agree(3)).toBe(true)
  for (const { state } of sim.running) expect(state.members.map((m) => m.uid)).toContain(node.uid)
})

it('#36 a removed node stays out when its network heals; a fresh process on its port gets in', () => {
  const sim = new Simulation({ seed: 36 })
  const [n1, n2, victim] = sim.form(3) as [SimNode, SimNode, SimNode]
  sim.partition([n1, n2], [victim])
  sim.runUntil(() => n1.state.members.length === 2, 15_000, 'it is removed')
  sim.network.healAll()
  sim.runUntil(() => victim.ended !== undefined, 5000, 'it is told')
  sim.runFor(1000)
  expect(sim.agree(2)).toBe(true)
  const fresh = sim.start({ nodeId: 'n3', port: victim.address.port })
  sim.runUntil(() => sim.agree(3), 5000, 'the fresh one is up')
  expect(n1.eventsOf('memberJoined').at(-1)?.member.uid).toBe(fresh.uid)
})

it('#37 two clusters stay two, though their nodes are connected and a member is told to join again', () => {
  const sim = new Simulation({ seed: 37 })
  const start = (seed: number) => sim.start({ settings: { seeds: [at(seed)] } })
  const [a1, a2, b1, b2] = [start(7000), start(7000), start(7002), start(7002)]
  const apart = () => sim.nodes.map((n) => n.state.members.map((m) => m.nodeId).join('')).join(' ')
  sim.runUntil(() => sim.agree(2), 10_000, 'two clusters of two')
  a1.transport.connect(b1.address)
  b2.transport.connect(a2.address)
  sim.command(b1, { type: 'join' })
  sim.runFor(30_000)
  expect(apart()).toBe('n1n2 n1n2 n3n4 n3n4')
  expect(sim.agree(2)).toBe(true)
})

it('#38 a non-member cannot admit nodes, and joining again changes nothing', () => {
  const sim = new Simulation({ seed: 38 })
  // Neither is among its seeds, so neither may found a cluster.
  const outsider = sim.start({ settings: { seeds: [at(7999), at(7001)] } })
  const node = sim.start({ settings: { seeds: [at(7000)] } })
  sim.runFor(20_000)
  for (const { state } of [outsider, node]) expect(state.members).toEqual([])
  const member = sim.start({ settings: { seeds: [at(7002)] } })
  sim.runFor(2000)
  const before = member.state
  sim.command(member, { type: 'join' })
  sim.runFor(2000)
  expect(member.state).toBe(before)
})

it('#39 a node that no seed admits gives up in time', () => {
  const sim = new Simulation({ seed: 39, settings: { joinTimeoutMs: 8000 } })
  const node = sim.start({ settings: { seeds: [at(7998), at(7999)] } })
  sim.runFor(7900)
  expect(node.ended).toBeUndefined()
  sim.runFor(200)
  expect(node.ended).toBe('joinTimeout')
})

describe('#40 shared configuration is compared when a node joins', () => {
  const ours = ['aggregation=quorum', 'downing=keepMajority']
  const theirs = ['aggregation=quorum', 'downing=manual']
  const world = () => {
    const sim = new Simulation({ seed: 40, settings: { configuration: ours } })
    const [n1] = sim.form(2) as [SimNode]
    return { sim, n1 }
  }

  it('equal: admitted', () => {
    const { sim } = world()
    sim.start()
    sim.runUntil(() => sim.agree(3), 3000, 'in')
  })

  it('different: refused, without affecting the members', () => {
    const { sim, n1 } = world()
    const node = sim.start({ settings: { configuration: theirs } })
    sim.runUntil(() => node.ended !== undefined, 3000, 'refused')
    expect(node.ended).toBe('joinRefused')
    sim.runFor(1000)
    expect(sim.agree(2)).toBe(true)
    expect(sim.running.flatMap((n) => n.eventsOf('joinRejected').map((e) => e.reason))).toEqual([
      'incompatibleConfiguration',
    ])
    expect(n1.eventsOf('unreachable')).toEqual([])
  })

  it('different but not enforced: admitted, with the differences reported', () => {
    const { sim } = world()
    const node = sim.start({ settings: { configuration: theirs, enforceConfiguration: false } })
    sim.runUntil(() => sim.agree(3), 3000, 'in')
    expect(node.eventsOf('configurationDiffers')).toMatchObject([
      { here: ['downing=manual'], there: ['downing=keepMajority'] },
    ])
  })
})

it('#42 one of the seeds founds the cluster, whatever the order in which each node lists them', () => {
  for (let seed = 1; seed <= 10; seed++) {
    const sim = new Simulation({ seed })
    for (const order of [
      [7002, 7001, 7000],
      [7000, 7002, 7001],
      [7001, 7000, 7002],
    ])
      sim.start({ settings: { seeds: order.map(at) } })
    sim.runUntil(() => sim.agree(3), 5000, 'one cluster')
    expect(sim.nodes.flatMap((node) => node.eventsOf('clusterFounded'))).toHaveLength(1)
    expect(upNumbers(sim.nodes[0] as SimNode)['n1']).toBe(1)
  }
})
