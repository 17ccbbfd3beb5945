/** A node publishes every change once, in a consistent order. */
import { describe, expect, it } from 'vitest'
import { pick, randomInteger } from '../../../src/base/time/random.js'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import type { ClusterEvent, ClusterState, Member } from '../../../src/membership/model/model.js'

/** The state that a listener reconstructs from events alone. */
class Reader {
  readonly members = new Map<string, Member>()
  leader: string | undefined
  readonly roleLeaders: Record<string, string> = {}
  converged = false

  hear(event: ClusterEvent): void {
    switch (event.type) {
      case 'memberJoined':
      case 'memberWeaklyUp':
      case 'memberUp':
      case 'memberLeft':
      case 'memberExited':
      case 'memberDowned':
      case 'metadataChanged':
        this.members.set(event.member.uid, {
          ...event.member,
          reachability: this.reachabilityOf(event.member.uid),
        })
        return
      case 'memberRemoved':
        expect(this.members.delete(event.member.uid)).toBe(true)
        return
      case 'unreachable':
      case 'reachable':
      case 'stalled':
      case 'recovered':
        for (const member of event.members) this.members.set(member.uid, member)
        return
      case 'leaderChanged':
        expect(event.leader?.uid).not.toBe(this.leader)
        this.leader = event.leader?.uid
        return
      case 'roleLeaderChanged':
        expect(event.leader?.uid).not.toBe(this.roleLeaders[event.role])
        if (event.leader === undefined) delete this.roleLeaders[event.role]
        else this.roleLeaders[event.role] = event.leader.uid
        return
    }
  }

  private reachabilityOf(uid: string): Member['reachability'] {
    return this.members.get(uid)?.reachability ?? 'reachable'
  }

  get picture(): unknown {
    const { leader, roleLeaders } = this
    return { members: words([...this.members.values()]), leader, roleLeaders }
  }
}

function words(members: readonly Member[]): string[] {
  return members
    .map((m) => `${m.nodeId}/${m.uid} ${m.status} ${m.reachability} ${JSON.stringify(m.metadata)}`)
    .sort()
}

function pictureOf({ members, leader, roleLeaders }: ClusterState): unknown {
  const leaders = Object.fromEntries(Object.entries(roleLeaders).map(([role, m]) => [role, m.uid]))
  return { members: words(members), leader: leader?.uid, roleLeaders: leaders }
}

/** Random faults that leave at least part of the cluster running. */
function happen(sim: Simulation): void {
  const node = pick(sim.random, sim.running)
  const kind = randomInteger(sim.random, 0, 6)
  if (kind === 0) sim.start({ roles: [pick(sim.random, ['db', 'web'])] })
  else if (kind === 1 && sim.running.length > 4) sim.crash(node)
  else if (kind === 2 && sim.running.length > 4) sim.command(node, { type: 'leave', uid: node.uid })
  else if (kind === 3) sim.network.cut(node.address, pick(sim.random, sim.running).address)
  else if (kind === 4) sim.command(node, { type: 'setMetadata', metadata: [['load', `${sim.nowMs}`]] })
  else if (kind === 5 && !node.frozen) {
    sim.blockLoop(node)
    sim.runFor(4000)
    sim.unblockLoop(node)
  }
  sim.runFor(randomInteger(sim.random, 0, 7000))
  sim.network.healAll()
}

describe('#26 events lead from one state to the next', () => {
  it.each([1, 2, 3, 4, 5, 6])('replaying them yields the state, without duplicates: seed %i', (seed) => {
    const sim = new Simulation({ seed })
    sim.form(5)
    for (let i = 0; i < 12; i++) happen(sim)
    sim.runFor(3000)
    for (const node of sim.running) {
      const reader = new Reader()
      for (const { event } of node.events) reader.hear(event)
      expect(reader.picture).toEqual(pictureOf(node.state))
    }
  })

  it('a node never calls itself unreachable, stalled or reachable again', () => {
    const sim = new Simulation({ seed: 26 })
    const nodes = sim.form(5)
    const [first, , , , last] = nodes as [SimNode, SimNode, SimNode, SimNode, SimNode]
    sim.partition([last], nodes.slice(0, 4))
    sim.runFor(4500)
    sim.network.healAll()
    sim.blockLoop(first)
    sim.runFor(4000)
    sim.unblockLoop(first)
    sim.runFor(2000)
    expect(sim.agree(5)).toBe(true)
    for (const node of nodes) {
      const reported = (['unreachable', 'reachable', 'stalled', 'recovered'] as const).flatMap((type) =>
        node.eventsOf(type),
      )
      expect(reported.length).toBeGreaterThan(0)
      expect(reported.flatMap((e) => e.members.map((m) => m.uid))).not.toContain(node.uid)
    }
  })

  it('the removal of a node precedes the join of its successor', () => {
    const sim = new Simulation({ seed: 261 })
    const [n1, , old] = sim.form(3) as [SimNode, SimNode, SimNode]
    sim.crash(old)
    const again = sim.start({ nodeId: 'n3', port: old.address.port })
    sim.runUntil(() => sim.agree(3), 5000, 'it is back')
    const life = n1.events.flatMap(({ event }) =>
      'member' in event && event.member?.nodeId === 'n3' ? [[event.type, event.member.uid]] : [],
    )
    expect(life.slice(-4)).toEqual([
      ['memberDowned', old.uid],
      ['memberRemoved', old.uid],
      ['memberJoined', again.uid],
      ['memberUp', again.uid],
    ])
  })

  it('a partition is reported once per member, and removals precede their consequences', () => {
    const sim = new Simulation({ seed: 262 })
    const nodes = sim.form(7)
    const [leader, n2, n3] = nodes as [SimNode, SimNode, SimNode]
    sim.partition([leader, n2, n3], nodes.slice(3))
    const watcher = nodes[3] as SimNode
    sim.runUntil(() => watcher.state.members.length === 4, 15_000, 'three are removed')
    const reported = watcher.eventsOf('unreachable').flatMap((e) => e.members.map((m) => m.nodeId))
    expect(reported.sort()).toEqual(['n1', 'n2', 'n3'])
    const removedMs = watcher.events.find(({ event }) => event.type === 'memberRemoved')?.atMs
    const batch = watcher.events.filter(({ atMs }) => atMs === removedMs).map(({ event }) => event.type)
    expect(batch.filter((type) => type !== 'quarantined').slice(0, 3)).toEqual([
      'memberRemoved',
      'memberRemoved',
      'memberRemoved',
    ])
  })
})
