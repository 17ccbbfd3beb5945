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
  sim.command(
    first,
    type === 'join' ? { type, seeds: [at(9)], incarnations: [other] } : { type, addresses: [at(9)] },
  )
  sim.runFor(12_000)
  expect(other.ended).toBe(ended)
})

it('a member does not trust the successor of a discovered incarnation', () => {
  const { sim, first, last } = production()
  sim.command(first, { type: 'join', seeds: [last.address], incarnations: [last] })
  sim.crash(last)
  const other = sim.start({ nodeId: 'staging', ...at(2), settings: { seeds: [at(2)] } })
  sim.runFor(12_000)
  expect([other.ended, other.state.members.length]).toEqual([undefined, 1])
})

it('a joiner asks only a discovered incarnation for admission', () => {
  const { sim, last } = production()
  const joiner = start(sim, 9, { seeds: [], requiredContactPoints: 3 })
  const membersAfter = (uid: string) => {
    sim.command(joiner, { type: 'join', seeds: [at(2)], incarnations: [{ uid, address: at(2) }] })
    sim.runFor(5000)
    return last.state.members.length
  }
  expect(['0000000000000001', last.uid].map(membersAfter)).toEqual([3, 4])
})

/** Production discovers a larger cluster with these nodeIds. */
function meeting(nodeIds: string, isShuttingDown = false) {
  const { sim, first } = production()
  const others = nodeIds
    .split(' ')
    .map((nodeId, i) => sim.start({ nodeId, ...at(10 + i), settings: { seeds: [at(10)] } }))
  sim.runFor(3000)
  if (isShuttingDown) sim.command(others[0]!, { type: 'prepareShutdown' })
  sim.command(first, { type: 'join', seeds: [at(10)], incarnations: others })
  sim.runFor(20_000)
  return { sim, first, others }
}

it('does not yield while the other cluster holds most of its nodeIds', () => {
  const { sim, first, others } = meeting('a b n0 n1')
  expect(first.ended).toBeUndefined()
  for (const node of [first, others[0]!])
    expect(node.state.otherClusters).toMatchObject([
      { outcome: 'stays', why: expect.stringContaining('2 nodeIds') },
    ])
  sim.crash(others[3]!)
  sim.runFor(10_000)
  expect(first.ended).toBe('yielded')
})

it('does not yield to a cluster that is shutting down', () => {
  expect(meeting('a b c d', true).first.ended).toBeUndefined()
})
