/** Quorum steps in whole simulated nodes: the situations that they must not make worse, and their start. */
import { expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { SIZE_THRESHOLDS } from '../../../src/membership/model/size-thresholds.js'

const downing = keepMajority({ stableAfterMs: 20_000 })

function vanish(sim: Simulation, node: SimNode): void {
  sim.cut(node, 'any')
  sim.crash(node)
}

/** Calls `react` just after the first step in which the node publishes such an event about one of `about`. */
function on(
  sim: Simulation,
  at: SimNode,
  type: 'memberUp' | 'memberExited',
  about: SimNode,
  react: () => void,
): void {
  sim.rules.push({
    name: 'trigger',
    step: ({ node, events }) => {
      if (node === at && events.some((event) => event.type === type && event.member.uid === about.uid))
        react()
    },
  })
}

it('two members survive if three of six newcomers vanish at their promotion', () => {
  const sim = new Simulation({ seed: 1, downing, seeds: 1 })
  const [first] = sim.form(2) as [SimNode]
  const newcomers = Array.from({ length: 6 }, () => sim.start())
  for (const node of newcomers.slice(3)) on(sim, first, 'memberUp', node, () => sim.cut(node, 'any'))
  sim.runFor(40_000)
  expect(first.state.members.map(({ nodeId }) => nodeId)).toEqual(['n1', 'n2', 'n3', 'n4', 'n5'])
})

it('a member that falls silent while exiting leaves as soon as it is unreachable', () => {
  const sim = new Simulation({ seed: 1, downing })
  const [first, , third] = sim.form(3) as [SimNode, SimNode, SimNode]
  on(sim, first, 'memberExited', third, () => sim.cut(third, 'any'))
  sim.command(third, { type: 'leave', uid: third.uid })
  sim.runFor(10_000)
  expect(first.eventsOf('memberRemoved')).toMatchObject([{ cause: 'left', downRemovalMarginMs: 20_000 }])
  expect([first.eventsOf('memberDowned'), first.eventsOf('quarantined')]).toEqual([[], []])
})

it('the lowest of three survives a quick restart of the second while the third is away', () => {
  const sim = new Simulation({ seed: 1, downing })
  const [first, second, third] = sim.form(3) as [SimNode, SimNode, SimNode]
  vanish(sim, third)
  sim.runFor(5000)
  sim.crash(second)
  sim.runFor(500)
  sim.start({ nodeId: second.nodeId, port: second.address.port })
  sim.runUntil(() => sim.running.length === 2 && sim.agree(2), 28_000, 'the first two are up')
  expect(first.ended).toBeUndefined()
})

it.each([SIZE_THRESHOLDS, { largeFromMembers: 3, fewPeersMax: 1, densePeersMax: 1 }])(
  'quorum steps begin after the last member with only full steps has left: %j',
  (sizes) => {
    const explicit = keepMajority({ stableAfterMs: downing.stableAfterMs, downAllWhenUnstableMs: 30_000 })
    const settingsOf = (nodeId: string) => (nodeId === 'n1' ? { downing: explicit } : {})
    const sim = new Simulation({ seed: 1, downing, settings: { sizes }, settingsOf })
    const [first, , , leaver, lost] = sim.form(5) as [SimNode, SimNode, SimNode, SimNode, SimNode]
    sim.command(first, { type: 'leave', uid: first.uid })
    sim.runFor(5000)
    vanish(sim, lost)
    sim.command(leaver, { type: 'leave', uid: leaver.uid })
    sim.runFor(15_000)
    expect(leaver.ended).toBe('left')
  },
)
