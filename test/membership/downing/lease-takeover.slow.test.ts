/** Under `leaseMajority`, other members decide if a pause has restarted the leader's timers. */
import { expect, it } from 'vitest'
import type { LeaseClient } from '../../../src/lab/sim/lease.js'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'

const ttlMs = 10_000

/** Times are in seconds from the start of the first fault. Node 0 leads. */
function start(count: number, more = {}, reaches = (_: LeaseClient) => true) {
  const downing = { ...leaseMajorityRule(), lease: { ttlMs }, ...more }
  const sim = new Simulation({ seed: 1, downing, lease: { ttlMs, reaches } })
  const nodes = sim.form(count)
  sim.runFor(4000)
  const node = (i: number) => nodes[i] as SimNode
  const at = (seconds: number, task: () => void) => sim.clock.schedule(seconds * 1000, task)
  const crash = (i: number, seconds: number) => at(seconds, () => sim.crash(node(i)))
  const pause = (i: number, from: number, to: number): void => {
    at(from, () => sim.pause(node(i)))
    at(to, () => sim.resume(node(i)))
  }
  const askers = () => new Set(sim.lease.log.map((line) => line.split(' ')[0]))
  return { sim, nodes, crash, pause, askers }
}

it.each([
  ['the leader pauses just before its decision', 0, 19, 20, undefined],
  ['the leader pauses, and a second member crashes', 0, 5, 13, [3, 28]],
  ['the next leader pauses, and the holder crashes', 1, 5, 13, [0, 23]],
] as const)('the majority survives a crash if %s', (_, paused, from, to, second) => {
  const { sim, crash, pause } = start(5)
  crash(4, 0)
  pause(paused, from, to)
  if (second !== undefined) crash(second[0], second[1])
  sim.runFor(70_000)
  const survivors = second === undefined ? 4 : 3
  expect([sim.running.length, sim.agree(survivors)]).toEqual([survivors, true])
})

it('a paused holder keeps the lease from a member that is cut off', () => {
  // The other members of its side cannot take over.
  const { sim, nodes, crash, pause } = start(5, {}, ({ nodeId }) => nodeId === 'n1' || nodeId === 'n4')
  const [holder, cutOff] = [nodes[0] as SimNode, nodes[3] as SimNode]
  crash(4, 0)
  pause(0, 23.7, 24.7)
  sim.runFor(3500)
  sim.partition([cutOff], nodes.slice(0, 3))
  sim.runFor(70_000)
  expect([holder.ended, cutOff.ended]).toEqual([undefined, 'downed'])
})

it('a holder that was paused still decides for a side that has lost its majority', () => {
  const { sim, nodes, crash, pause } = start(5)
  sim.partition(nodes.slice(3), nodes.slice(0, 3))
  pause(0, 9.5, 10.5)
  crash(1, 22.3)
  sim.runFor(70_000)
  expect([sim.running.length, sim.agree(2)]).toEqual([2, true])
})

it('a leaving member takes nothing over', () => {
  const { sim, nodes, crash, pause, askers } = start(5)
  const leaver = nodes[1] as SimNode
  crash(4, 0)
  sim.command(leaver, { type: 'leave', uid: leaver.uid })
  pause(0, 19, 20)
  sim.runFor(50_000)
  expect([sim.agree(3), askers().has(leaver.nodeId)]).toEqual([true, false])
})

it('only the leader asks if it decides in time', () => {
  const { sim, crash, askers } = start(5)
  crash(4, 0)
  crash(3, 15)
  sim.runFor(50_000)
  expect([sim.agree(3), ...askers()]).toEqual([true, 'n1'])
})

it('at most three members ask, twice a second, and none of them is unreachable', () => {
  const { sim, crash, askers } = start(9)
  crash(1, 0)
  crash(8, 15)
  crash(0, 25)
  sim.runFor(38_000)
  expect([...askers()].sort()).toEqual(['n1', 'n3', 'n4', 'n5'])
  expect(sim.lease.log.filter((line) => line === 'n5 refused').length).toBeLessThanOrEqual(20)
})

it('a minority takes nothing over', () => {
  const { sim, crash } = start(5)
  for (const i of [2, 3]) crash(i, 0)
  crash(4, 19)
  sim.runFor(60_000)
  expect([sim.running, sim.lease.log]).toEqual([[], []])
})

it('no member takes over if the lease cannot record removals', () => {
  const { sim, crash, pause } = start(5, { forgetsRemoved: true })
  crash(4, 0)
  pause(0, 19, 20)
  sim.runFor(37_000)
  expect(sim.lease.log.filter((line) => !line.startsWith('n1'))).toEqual([])
})

it('a paused holder keeps the lease once its own decision is made', () => {
  const { sim, crash, pause } = start(5)
  crash(4, 0)
  pause(0, 1, 2)
  crash(3, 25)
  sim.runFor(50_000)
  expect([sim.agree(3), sim.lease.log]).toEqual([true, ['n1 granted']])
})

it('a paused leader that gets the lease for its due decision uses it', () => {
  const { sim, nodes, crash, pause } = start(5)
  crash(4, 0)
  for (const i of nodes.slice(0, 4).keys()) pause(i, 19, 20)
  sim.runFor(42_000)
  expect(sim.agree(4)).toBe(true)
})
