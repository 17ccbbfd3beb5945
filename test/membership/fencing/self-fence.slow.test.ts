import { describe, expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { TestMachines, type TestNode } from '../machines.js'

const FENCE_MS = 5000
/**
 * With this strategy no pause in these tests is long enough for a removal, so one neighbour's answer
 * suffices.
 */
const SLOW_DOWNING = { downing: keepMajority({ stableAfterMs: 120_000 }) }
const fenceEvents = (node: SimNode) =>
  node.events
    .map(({ event }) => event.type)
    .filter((type) => type === 'selfFenced' || type === 'selfConfirmed')

describe('a paused node', () => {
  it('suspends its work after a long pause until its membership is confirmed', () => {
    const sim = new Simulation({ seed: 1, downing: manual() })
    const [, sleeper] = sim.form(3) as [SimNode, SimNode]
    sim.pause(sleeper)
    sim.runFor(60_000)
    sim.resume(sleeper)
    expect(sleeper.state.fenced).toBe(true)
    expect(fenceEvents(sleeper)).toEqual(['selfFenced'])
    sim.runUntil(() => !sleeper.state.fenced, 3000, 'it is confirmed')
    expect(fenceEvents(sleeper)).toEqual(['selfFenced', 'selfConfirmed'])
    sim.runUntil(() => sim.agree(3), 3000, 'all is well')
  })

  it('ignores answers from before the pause', () => {
    const net = new TestMachines(SLOW_DOWNING)
    const [sleeper, peer, other] = net.form(3) as [TestNode, TestNode, TestNode]
    // The peers send only what the test injects.
    for (const node of [peer, other]) node.alive = false
    const session = sleeper.linked.get(peer.self.uid) ?? 0
    const say = (answers: number) => {
      const message = { type: 'digest', high: 1, low: 1, answers } as const
      net.input(sleeper, { type: 'message', from: peer.self.uid, session, message })
      net.run(20)
    }
    net.input(sleeper, { type: 'paused', gapMs: 60_000 })
    say(1)
    expect(sleeper.machine.state().fenced).toBe(false)
    net.input(sleeper, { type: 'paused', gapMs: 60_000 })
    say(1)
    expect(sleeper.machine.state().fenced).toBe(true)
    say(2)
    expect(sleeper.machine.state().fenced).toBe(false)
  })

  it('sends a small question to two neighbours, and nothing else', () => {
    const net = new TestMachines()
    const [sleeper] = net.form(9) as [TestNode]
    net.run(1000)
    const effects = [
      ...sleeper.machine.handle([{ type: 'paused', gapMs: 60_000 }], net.nowMs),
      ...sleeper.machine.handle([{ type: 'deadline' }], net.nowMs + 50),
    ]
    const messages = effects.flatMap((effect) => (effect.type === 'send' ? [effect.message] : []))
    expect(messages).toMatchObject([
      { type: 'digest', asks: 1 },
      { type: 'digest', asks: 1 },
    ])
  })

  it('is not confirmed by a node removed with it, after a pause longer than stableAfterMs', () => {
    const sim = new Simulation({ seed: 1 })
    const nodes = sim.form(5)
    const sleepers = nodes.slice(3)
    for (const node of sleepers) sim.pause(node)
    sim.partition(nodes.slice(0, 3), sleepers)
    sim.runFor(60_000)
    for (const node of sleepers) sim.resume(node)
    sim.runUntil(() => sleepers.every(({ ended }) => ended === 'downed'), 30_000, 'both end')
    expect(sleepers.map(fenceEvents)).toEqual([['selfFenced'], ['selfFenced']])
  })

  it('resumes each time all members were paused together', () => {
    const sim = new Simulation({ seed: 1 })
    const nodes = sim.form(5)
    for (const times of [1, 2]) {
      for (const node of nodes) sim.pause(node)
      sim.runFor(60_000)
      for (const node of nodes) sim.resume(node)
      sim.runFor(1000)
      expect(nodes.map((node) => fenceEvents(node).length)).toEqual(nodes.map(() => 2 * times))
    }
  })

  it('does not fence after a short pause', () => {
    const sim = new Simulation({ seed: 2 })
    const [, sleeper] = sim.form(3) as [SimNode, SimNode]
    sim.pause(sleeper)
    sim.runFor(FENCE_MS - 1500)
    sim.resume(sleeper)
    sim.runFor(3000)
    expect(sleeper.eventsOf('selfPaused').length).toBeGreaterThan(0)
    expect(fenceEvents(sleeper)).toEqual([])
  })

  it('never resumes if it was removed meanwhile', () => {
    const sim = new Simulation({ seed: 3, downing: keepMajority({ stableAfterMs: 5000 }) })
    const [n1, sleeper] = sim.form(3) as [SimNode, SimNode]
    sim.pause(sleeper)
    sim.runUntil(() => n1.state.members.length === 2, 15_000, 'it is removed')
    sim.runFor(60_000)
    sim.resume(sleeper)
    sim.runUntil(() => sleeper.ended !== undefined, 5000, 'it is told')
    expect(fenceEvents(sleeper)).toEqual(['selfFenced'])
  })

  it('stays fenced while no member is reachable', () => {
    const sim = new Simulation({ seed: 4, downing: manual() })
    const [n1, sleeper, n3] = sim.form(3) as [SimNode, SimNode, SimNode]
    sim.pause(sleeper)
    sim.runFor(10_000)
    sim.partition([sleeper], [n1, n3])
    sim.resume(sleeper)
    sim.runFor(60_000)
    expect(sleeper.state.fenced).toBe(true)
    sim.network.heal(sleeper.address, n3.address)
    sim.runUntil(() => !sleeper.state.fenced, 10_000, 'one of them suffices')
  })

  it('as the sole member, searches for a newer cluster and then resumes', () => {
    const sim = new Simulation({ seed: 5 })
    const node = sim.start()
    sim.runUntil(() => sim.agree(1), 10_000, 'it is up')
    sim.pause(node)
    sim.runFor(60_000)
    sim.resume(node)
    expect(node.state.fenced).toBe(true)
    sim.runFor(2001)
    expect(node.state.fenced).toBe(false)
    expect(fenceEvents(node)).toEqual(['selfFenced', 'selfConfirmed'])
  })
})

describe('the minority side of a partition', () => {
  it('suspends its work if reachability never stabilises', () => {
    const downing = keepMajority({ stableAfterMs: 10_000, downAllWhenUnstableMs: false })
    const sim = new Simulation({ seed: 1, downing })
    const nodes = sim.form(5)
    const [one, other] = nodes.slice(3) as [SimNode, SimNode]
    sim.partition(nodes.slice(0, 3), [one, other])
    sim.flap(one, other, { downMs: 7000, upMs: 3000 })
    sim.runFor(28_000)
    expect([one.ended, one.state.fenced]).toEqual([undefined, true])
    expect(one.events.map(({ event }) => event)).toContainEqual(
      expect.objectContaining({ type: 'selfFenced', cause: 'tooFew' }),
    )
    expect(nodes.slice(0, 3).flatMap(fenceEvents)).toEqual([])
  })

  it('publishes no reachable event as it terminates', () => {
    const sim = new Simulation({ seed: 1 })
    const [lone, ...others] = sim.form(3) as [SimNode, SimNode, SimNode]
    sim.partition([lone], others)
    sim.runUntil(() => lone.ended === 'downed', 30_000, 'it ends')
    expect(lone.events.filter(({ event }) => event.type === 'reachable')).toEqual([])
  })
})
