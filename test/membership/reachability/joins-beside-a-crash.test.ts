/** A joiner has never heard a crashed member, so neither its join nor its leave may clear that member. */
import { expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'

function crashOneOfTwo() {
  const sim = new Simulation({ seed: 1, seeds: 1, downing: manual() })
  const [server, crashed] = sim.form(2) as [SimNode, SimNode]
  sim.runFor(2000)
  sim.crash(crashed)
  const isReported = () =>
    sim.runUntil(() => server.state.unreachable.length > 0, 2000, 'the crash is reported')
  return { sim, server, isReported }
}

it('a join just after the verdict leaves it in place', () => {
  const { sim, server, isReported } = crashOneOfTwo()
  isReported()
  const joiner = sim.start()
  sim.runFor(2000)
  expect(server.state.members.map(({ uid }) => uid)).toContain(joiner.uid)
  expect(server.eventsOf('reachable')).toEqual([])
})

it('a joiner that leaves does not vouch for the crashed member', () => {
  const { sim, server, isReported } = crashOneOfTwo()
  const joiner = sim.start()
  isReported()
  sim.command(joiner, { type: 'leave', uid: joiner.uid })
  sim.runUntil(() => joiner.ended === 'left', 1500, 'the joiner has left')
  expect(server.eventsOf('reachable')).toEqual([])
})
