import { expect, it } from 'vitest'
import { TestMachines } from '../machines.js'
import { AnnouncedScene, FULL_STEPS } from '../steps.js'

const UNANNOUNCED = { knowsQuorumSteps: undefined }

it('quorum steps need the announcement of every listed member', () => {
  const s = new AnnouncedScene(3)
  const { voters } = s.context
  s.add(5, { ...UNANNOUNCED, status: 'down' })
  expect(voters.hasQuorumSteps).toBe(false)
  s.remove(5)
  expect(voters.hasQuorumSteps).toBe(true)
  s.admit(6, UNANNOUNCED)
  expect(voters.hasQuorumSteps).toBe(false)
  s.remove(6)
  expect(voters.hasQuorumSteps).toBe(true)
  expect(new AnnouncedScene(3, { aggregation: 'any' }).context.voters.hasQuorumSteps).toBe(false)
})

it.each([
  [{}, 'left'],
  [FULL_STEPS, undefined],
])(
  'a member leaves beside an unreachable one only if that has announced quorum steps: %j',
  (setup, ending) => {
    const net = new TestMachines()
    const nodes = [1, 2, 3, 4].map((n) => net.start(n))
    const last = net.start(5, setup)
    net.runUntil(() => net.allUp(5), 10_000)
    net.run(1000)
    net.kill(last)
    const leaver = nodes[3]!
    net.input(leaver, { type: 'leave', uid: leaver.self.uid })
    net.run(4000)
    expect(leaver.terminated).toBe(ending)
  },
)
