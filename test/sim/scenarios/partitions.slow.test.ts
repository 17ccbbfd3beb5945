/** Partitions that heal, with manual downing. */
import { expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'

type Five = [SimNode, SimNode, SimNode, SimNode, SimNode]

const unreachable = (node: SimNode): string => node.state.unreachable.map((m) => m.nodeId).join(' ')

function five(seed: number, settings: ConstructorParameters<typeof Simulation>[0]['settings'] = {}) {
  const sim = new Simulation({ seed, downing: manual(), settings })
  return { sim, nodes: sim.form(5) as Five }
}

/** After healing, all members are reachable and membership is unchanged. */
function heals(sim: Simulation, count: number): void {
  sim.network.healAll()
  sim.runUntil(() => sim.agree(count), 5000, 'all are reachable again')
  sim.runFor(10_000)
  expect(sim.agree(count)).toBe(true)
  for (const node of sim.nodes) expect(node.eventsOf('memberDowned')).toEqual([])
}

// Under `any`, as in the reference. Under `quorum` both ends stay reachable and the link is reported.
it('#57 one broken link: each end sees the other as unreachable, and the other members see both so', () => {
  const { sim, nodes } = five(57, { aggregation: 'any' })
  const [n1, n2, ...others] = nodes
  sim.network.cut(n1.address, n2.address)
  sim.runFor(8000)
  expect([unreachable(n1), unreachable(n2)]).toEqual(['n2', 'n1'])
  for (const node of others) expect(unreachable(node)).toBe('n1 n2')
  heals(sim, 5)
})

it('#58 one node is cut off, and comes back', () => {
  const { sim, nodes } = five(58)
  const [lost, ...others] = nodes
  sim.partition([lost], others)
  sim.runFor(8000)
  expect(unreachable(lost)).toBe('n2 n3 n4 n5')
  for (const node of others) expect(unreachable(node)).toBe('n1')
  heals(sim, 5)
})

it('#59 two islands see each other unreachable, and come together', () => {
  const { sim, nodes } = five(59)
  const [left, right] = [nodes.slice(0, 2), nodes.slice(2)]
  sim.partition(left, right)
  sim.runFor(8000)
  for (const node of left) expect(unreachable(node)).toBe('n3 n4 n5')
  for (const node of right) expect(unreachable(node)).toBe('n1 n2')
  heals(sim, 5)
})

it('#60 two nodes join one side of a partition, and all seven are up after it heals', () => {
  const { sim, nodes } = five(60)
  const [left, right] = [nodes.slice(0, 2), nodes.slice(2)]
  sim.partition(left, right)
  sim.runFor(5000)
  const newcomers = [sim.start(), sim.start()]
  sim.partition(newcomers, right)
  sim.runUntil(() => newcomers.every((n) => n.state.members.length === 7), 5000, 'they are let in')
  expect(right.every((n) => n.state.members.length === 5)).toBe(true)
  heals(sim, 7)
})

it('#62 in an even partition, a joiner comes up once the other half is downed and removed', () => {
  const sim = new Simulation({ seed: 63, downing: manual() })
  const nodes = sim.form(6)
  const [left, right] = [nodes.slice(0, 3), nodes.slice(3)]
  sim.partition(left, right)
  sim.runFor(5000)
  const joiner = sim.start()
  sim.partition([joiner], right)
  sim.runFor(2000)
  expect(joiner.state.self.status).toBe('weaklyUp')
  for (const node of right) sim.command(left[1] as SimNode, { type: 'down', uid: node.uid })
  const here = [...left, joiner]
  sim.runUntil(
    () => here.every((n) => n.state.members.length === 4 && n.state.converged),
    5000,
    'four are left',
  )
  expect(joiner.state.self.status).toBe('up')
  sim.network.healAll()
  sim.runFor(10_000)
  // Here they learn that they are down before they learn of their quarantine.
  expect(right.map((node) => node.ended)).toEqual(Array(3).fill('downed'))
  expect(sim.agree(4)).toBe(true)
})

it('#65 two halves that have downed each other merge when they reconnect', () => {
  const sim = new Simulation({ seed: 65, downing: manual() })
  const nodes = sim.form(4)
  const [left, right] = [nodes.slice(0, 2), nodes.slice(2)]
  sim.partition(left, right)
  sim.runFor(5000)
  for (const node of right) sim.command(left[0] as SimNode, { type: 'down', uid: node.uid })
  for (const node of left) sim.command(right[0] as SimNode, { type: 'down', uid: node.uid })
  sim.runUntil(() => sim.agree(2), 5000, 'two clusters of two')
  sim.network.healAll()
  for (const a of left) for (const b of right) a.transport.connect(b.address)
  sim.runFor(30_000)
  expect(sim.nodes.map((node) => node.ended)).toEqual([undefined, undefined, 'yielded', 'yielded'])
  expect(sim.agree(2)).toBe(true)
})
