import { expect, it } from 'vitest'
import { TestMachines } from '../machines.js'
import { entry, peer } from '../scene.js'
import { AnnouncedScene, FULL_STEPS } from '../steps.js'

const UNANNOUNCED = { knowsQuorumSteps: undefined }

it('quorum steps need the announcement of every listed member, in its entry or its presence', () => {
  const s = new AnnouncedScene(3)
  const { voters } = s.context
  s.admit(4, UNANNOUNCED)
  s.add(5, { ...UNANNOUNCED, status: 'down' })
  s.setPresence(4, { knowsQuorumSteps: true })
  expect(voters.hasQuorumSteps).toBe(false)
  s.setPresence(5, { knowsQuorumSteps: true })
  expect(voters.hasQuorumSteps).toBe(true)
  s.admit(6, UNANNOUNCED)
  expect(voters.hasQuorumSteps).toBe(false)
  s.remove(6)
  expect(voters.hasQuorumSteps).toBe(true)
  expect(new AnnouncedScene(3, { aggregation: 'any' }).context.voters.hasQuorumSteps).toBe(false)
})

it('an announcement is forgotten with the tombstone', () => {
  const s = new AnnouncedScene(1, { self: peer(3) })
  s.add(2, UNANNOUNCED)
  s.setPresence(2, { knowsQuorumSteps: true })
  expect(s.state.hasAnnounced(entry(2))).toBe(true)
  s.forget(2)
  expect(s.state.hasAnnounced(entry(2))).toBe(false)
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
