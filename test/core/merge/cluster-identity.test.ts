/** F5: an address alone connects no two deployments. */
import { expect, it } from 'vitest'
import { Simulation } from '../../../src/lab/sim/simulation.js'
import { at, numbers, remembered, start } from '../founding/support.js'

/** Three members with the seed 0. */
function production() {
  const sim = new Simulation({ seed: 1, seeds: 1 })
  const nodes = numbers(3).map((n) => start(sim, n))
  sim.runFor(2000)
  return { sim, first: nodes[0]!, last: nodes[2]! }
}

it.each([
  [0, 9],
  [15_000, 9],
  [0, 2],
  [15_000, 2],
])('stays apart from a deployment that reuses an address after %i ms, with the seed %i', (afterMs, seed) => {
  const { sim, first, last } = production()
  sim.crash(last)
  sim.runFor(afterMs)
  const staging = [2, 9].map((n) => {
    sim.runFor(n === 9 ? 3000 : 0)
    return sim.start({ nodeId: `staging${n}`, ...at(n), settings: { seeds: [at(seed)] } })
  })
  sim.runFor(30_000)
  expect(first.state.members.map(({ nodeId }) => nodeId)).toEqual(['n0', 'n1'])
  for (const { ended, state } of staging) expect([ended, state.members.length]).toEqual([undefined, 2])
})

it.each([
  ['the same incarnation', {}, true],
  ['another incarnation', { uid: '0000000000000001' }, false],
  ['the same nodeId, in a file of 0.2.0', { uid: '' }, true],
  ['another nodeId, in a file of 0.2.0', { uid: '', nodeId: 'other' }, false],
])('at a remembered address it finds %s', (_, change, joins) => {
  const { sim, last } = production()
  const { uid, ...member } = { uid: last.uid, nodeId: last.nodeId, address: last.address, ...change }
  const node = start(sim, 9, { seeds: [at(9)], lastMembers: [uid === '' ? member : { ...member, uid }] })
  sim.runFor(12_000)
  expect([node.ended, node.state.members.length]).toEqual([undefined, joins ? 4 : 1])
})

it('does not dial remembered members after all seeds have changed', () => {
  const { sim } = production()
  const node = start(sim, 9, { seeds: [at(9)], lastMembers: remembered(3), hasNewSeeds: true })
  sim.runFor(12_000)
  expect([node.ended, node.state.members.length]).toEqual([undefined, 1])
})

it.each([
  ['join', 'yielded'],
  ['probeAddresses', undefined],
] as const)('merges by a discovery result, and not by a probe: %s', (type, ended) => {
  const { sim, first } = production()
  const other = start(sim, 9, { seeds: [at(9)] })
  sim.command(first, type === 'join' ? { type, seeds: [at(9)] } : { type, addresses: [at(9)] })
  sim.runFor(12_000)
  expect(other.ended).toBe(ended)
})
