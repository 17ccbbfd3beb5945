/** Death watch reports termination, not unreachability. */
import { describe, expect, it } from 'vitest'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import type { MachineSettings } from '../../../src/membership/model/settings.js'

type Three = [SimNode, SimNode, SimNode]

function three(seed: number, settings: Partial<MachineSettings> = {}) {
  const sim = new Simulation({ seed, settings, downing: manual() })
  return { sim, nodes: sim.form(3) as Three }
}

function watch(sim: Simulation, from: SimNode, to: SimNode, failAfterMs?: number): void {
  sim.command(from, { type: 'watchDeath', uid: to.uid, failAfterMs })
}

function ends(node: SimNode): [nodeId: string, cause: string][] {
  return node.eventsOf('terminated').map((e) => [e.node.nodeId, e.cause])
}

const quarantines = (node: SimNode) => node.state.quarantined.map((q) => [q.nodeId, q.reason])

it('#63 a watch that was set during a partition works after it heals', () => {
  const { sim, nodes } = three(63)
  const [n1, n2, n3] = nodes
  sim.partition([n1], [n3])
  watch(sim, n1, n3)
  sim.runFor(10_000)
  sim.network.healAll()
  sim.runFor(3000)
  expect(ends(n1)).toEqual([])
  sim.command(n3, { type: 'leave', uid: n3.uid })
  sim.runFor(3000)
  // A node announces its exit only if it received the watch.
  expect(ends(n1)).toEqual([['n3', 'ended']])
  expect(ends(n2)).toEqual([])
})

it('#89 watches across a partition cause no quarantine, and work after it heals', () => {
  const sim = new Simulation({ seed: 89, downing: manual() })
  const nodes = sim.form(4) as [SimNode, SimNode, SimNode, SimNode]
  sim.partition(nodes.slice(0, 2), nodes.slice(2))
  for (const from of nodes) for (const to of nodes) if (from !== to) watch(sim, from, to)
  sim.runFor(120_000)
  sim.network.healAll()
  sim.runUntil(() => sim.agree(4), 10_000, 'four again')
  sim.runFor(5000)
  for (const node of nodes) expect([node.ended, quarantines(node), ends(node)]).toEqual([undefined, [], []])
  const [n1, n2, n3, n4] = nodes
  sim.command(n4, { type: 'leave', uid: n4.uid })
  sim.runFor(3000)
  // A node announces its exit only if it received the watch.
  for (const node of [n1, n2, n3]) expect(ends(node)).toEqual([['n4', 'ended']])
})

describe('#90 a watch with failAfterMs', () => {
  it('fires when a process has been gone for that long, and quarantines it', () => {
    const { sim, nodes } = three(90)
    const [n1, n2, n3] = nodes
    watch(sim, n1, n3, 6000)
    sim.crash(n3)
    sim.runFor(5900)
    expect(ends(n1)).toEqual([])
    sim.runFor(400)
    expect(ends(n1)).toEqual([['n3', 'failed']])
    sim.runFor(1000)
    expect(quarantines(n1)).toEqual([['n3', 'deathWatch']])
    // Under manual downing, the quarantine is local to the watcher, and the node is still a member.
    expect(quarantines(n2)).toEqual([])
    expect(n2.state.members).toHaveLength(3)
  })

  it('restarts its timer when the node is reachable again', () => {
    const { sim, nodes } = three(901)
    const [n1, , n3] = nodes
    watch(sim, n1, n3, 6000)
    for (let i = 0; i < 3; i++) {
      sim.pause(n3)
      sim.runFor(6500)
      expect(n1.state.unreachable).toHaveLength(1)
      sim.resume(n3)
      sim.runFor(3000)
    }
    expect(ends(n1)).toEqual([])
    expect(sim.agree(3)).toBe(true)
  })

  it('discounts a pause of the watcher', () => {
    const { sim, nodes } = three(902)
    const [n1, , n3] = nodes
    watch(sim, n1, n3, 6000)
    sim.crash(n3)
    sim.runFor(1000)
    sim.pause(n1)
    sim.runFor(60_000)
    sim.resume(n1)
    sim.runFor(3000)
    expect(ends(n1)).toEqual([])
    sim.runFor(3000)
    expect(ends(n1)).toEqual([['n3', 'failed']])
  })

  it('fires for the old incarnation as soon as a restarted one takes its place', () => {
    const { sim, nodes } = three(903)
    const [n1, , n3] = nodes
    watch(sim, n1, n3, 60_000)
    sim.crash(n3)
    const again = sim.start({ nodeId: 'n3', port: n3.address.port })
    sim.runUntil(() => sim.agree(3), 5000, 'it is back')
    expect(ends(n1)).toEqual([['n3', 'downed']])
    watch(sim, n1, again, 60_000)
    sim.runFor(5000)
    expect(ends(n1)).toHaveLength(1)
  })
})

describe('#91 a watch without failAfterMs', () => {
  it('fires only when the node has been removed, however long it cannot be reached', () => {
    const { sim, nodes } = three(91)
    const [n1, , n3] = nodes
    watch(sim, n1, n3)
    sim.crash(n3)
    sim.runFor(600_000)
    expect(ends(n1)).toEqual([])
    sim.command(n1, { type: 'down', uid: n3.uid })
    sim.runFor(1000)
    const order = n1.events.map(({ event }) => event.type)
    expect(order.indexOf('terminated')).toBeGreaterThan(order.indexOf('memberRemoved'))
    expect(ends(n1)).toEqual([['n3', 'downed']])
  })

  it('fires at once for a node that has been removed already', () => {
    const { sim, nodes } = three(911)
    const [n1, , n3] = nodes
    sim.command(n3, { type: 'leave', uid: n3.uid })
    sim.runUntil(() => sim.agree(2), 5000, 'it has left')
    watch(sim, n1, n3)
    expect(ends(n1)).toEqual([['n3', 'left']])
  })

  it('is cancelled on both sides by unwatch', () => {
    const { sim, nodes } = three(912)
    const [n1, , n3] = nodes
    watch(sim, n1, n3)
    sim.runFor(1000)
    sim.command(n1, { type: 'unwatchDeath', uid: n3.uid })
    sim.runFor(1000)
    sim.command(n3, { type: 'leave', uid: n3.uid })
    sim.runUntil(() => n3.ended === 'left', 5000, 'it has left')
    expect(ends(n1)).toEqual([])
  })
})
