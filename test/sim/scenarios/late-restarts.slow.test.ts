/** Q9: the lower of two members restarts late. The other has no quorum without it. */
import { describe, expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'

const isUp = ({ ended, state }: SimNode) => ended === undefined && state.self.status === 'up'

function twoMembers() {
  const sim = new Simulation({ seed: 1, downing: keepMajority({ stableAfterMs: 20_000 }), seeds: 2 })
  const [first, second] = sim.form(2) as [SimNode, SimNode]
  sim.runFor(5000)
  const lastMembers = [first, second].map(({ nodeId, address, uid }) => {
    return { nodeId, address, uid, isSelf: uid === first.uid }
  })
  const move = (hasDisk: boolean) =>
    sim.start({ nodeId: first.nodeId, host: 'elsewhere', settings: hasDisk ? { lastMembers } : {} })
  return { sim, first, second, move }
}

describe.each(['is killed', 'loses its power'])('if the first %s', (fault) => {
  it.each([
    [7000, true],
    [16_500, true],
    [18_500, false],
  ])('and restarts after %i ms, the second stays: %s', (awayMs, stays) => {
    const { sim, first, second } = twoMembers()
    if (fault === 'loses its power') sim.cut(first, second)
    sim.crash(first)
    sim.runFor(awayMs)
    sim.heal(first, second)
    sim.start({ nodeId: first.nodeId, ...first.address })
    sim.runFor(40_000)
    expect(isUp(second)).toBe(stays)
  })
})

it.each([
  ['its disk', true],
  ['no disk', false],
])('if the first restarts at another address with %s, the second stays: %s', (disk, stays) => {
  const { sim, first, second, move } = twoMembers()
  sim.crash(first)
  sim.runFor(10_000)
  move(disk === 'its disk')
  sim.runFor(40_000)
  expect(isUp(second)).toBe(stays)
})

/** The first downs the second, promotes two joiners that the second never hears of, and restarts on its side. */
it.each([0, 4000, 8000, 12_000, 16_000, 19_000, 22_000])(
  'the second does not survive beside unknown voters, if it hears the first for %i ms longer',
  (oneWayMs) => {
    const { sim, first, second, move } = twoMembers()
    sim.cut(second, first, { oneWay: true })
    sim.runFor(oneWayMs)
    sim.cut(first, second)
    const strangers = [sim.start(), sim.start()]
    for (const stranger of strangers) sim.cut(stranger, second)
    const isTakenOver = () => strangers.every(isUp) && first.state.members.length === 3
    sim.runUntil(isTakenOver, 40_000, 'the first has replaced the second')
    sim.runFor(100)
    sim.crash(first)
    const successor = move(true)
    for (const stranger of strangers) sim.cut(stranger, successor)
    sim.runFor(60_000)
    expect([second, ...strangers].map(isUp)).toEqual([false, true, true])
  },
)
