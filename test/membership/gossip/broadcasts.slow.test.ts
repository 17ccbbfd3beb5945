import { describe, expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { CORE_LIMITS } from '../../../src/membership/model/limits.js'
import { MACHINE_DEFAULTS } from '../../../src/membership/model/settings.js'
import { TestMachines, type TestNode } from '../machines.js'

const { broadcastKeepMs } = MACHINE_DEFAULTS
const { broadcastsMax } = CORE_LIMITS

function say(sim: Simulation, node: SimNode, ...numbers: number[]): void {
  for (const n of numbers) sim.command(node, { type: 'broadcast', name: 'news', bytes: Uint8Array.of(n) })
}

function heard(node: SimNode, from: SimNode): number[] {
  return node.eventsOf('broadcast').flatMap((e) => (e.from.uid === from.uid ? [...e.bytes] : []))
}

function missed(node: SimNode): number[] {
  return node.eventsOf('broadcastsMissed').map((e) => e.count)
}

describe('broadcasts', () => {
  it('reach every member once and in order, including the sender and unlinked members', () => {
    const sim = new Simulation({ seed: 1, settings: { observersMax: 3 } })
    const nodes = sim.form(12)
    const [first, , third] = nodes as [SimNode, SimNode, SimNode]
    say(sim, first, 1, 2)
    say(sim, third, 7)
    sim.runFor(100)
    say(sim, first, 3)
    sim.runFor(2 * broadcastKeepMs)
    for (const node of nodes) {
      expect(heard(node, first)).toEqual([1, 2, 3])
      expect(heard(node, third)).toEqual([7])
      expect(missed(node)).toEqual([])
    }
  })

  it('sent before a node joined are neither delivered to it nor reported as missed', () => {
    const sim = new Simulation({ seed: 2 })
    const [first] = sim.form(3) as [SimNode]
    say(sim, first, 1, 2, 3)
    sim.runFor(1000)
    const early = sim.start()
    sim.runUntil(() => sim.agree(4), 5000, 'the newcomer is up')
    sim.runFor(2 * broadcastKeepMs)
    const late = sim.start()
    sim.runUntil(() => sim.agree(5), 5000, 'the second newcomer is up')
    say(sim, first, 4)
    sim.runFor(1000)
    for (const node of [early, late]) {
      expect(heard(node, first)).toEqual([4])
      expect(missed(node)).toEqual([])
    }
  })

  it('that expire during a partition are reported as missed, and later ones arrive', () => {
    const net = new TestMachines({ downing: manual() })
    const [first, second, lost] = net.form(3) as [TestNode, TestNode, TestNode]
    const speak = (n: number) =>
      net.input(first, { type: 'broadcast', name: 'news', bytes: Uint8Array.of(n) })
    const received = (node: TestNode) =>
      node.events.flatMap((e) =>
        e.type === 'broadcast' ? [...e.bytes] : e.type === 'broadcastsMissed' ? ['missed', e.count] : [],
      )
    speak(1)
    net.run(1000)
    net.cut(first, lost)
    net.cut(second, lost)
    speak(2)
    speak(3)
    net.run(broadcastKeepMs + 1)
    speak(4)
    net.heal(first, lost)
    net.heal(second, lost)
    net.run(1000)
    expect(received(second)).toEqual([1, 2, 3, 4])
    expect(received(lost)).toEqual([1, 'missed', 2, 4])
  })

  it('are limited in number until the oldest expire', () => {
    const sim = new Simulation({ seed: 4 })
    const [first, second] = sim.form(2) as [SimNode, SimNode]
    const numbers = Array.from({ length: broadcastsMax }, (_, i) => i)
    say(sim, first, ...numbers.slice(1))
    expect(first.machine.broadcastRoomInMs(sim.nowMs)).toBe(0)
    sim.runFor(1000)
    say(sim, first, 0)
    expect(first.machine.broadcastRoomInMs(sim.nowMs)).toBe(broadcastKeepMs - 1000)
    say(sim, first, 99)
    sim.runFor(broadcastKeepMs - 1000)
    expect(first.machine.broadcastRoomInMs(sim.nowMs)).toBe(0)
    say(sim, first, 100)
    sim.runFor(1000)
    expect(heard(second, first)).toEqual([...numbers.slice(1), 0, 100])
  })
})
