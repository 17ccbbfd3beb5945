import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { makeUid, type Uid } from '../../../src/base/address.js'
import { neighboursOf } from '../../../src/membership/gossip/gossip-peers.js'
import { ringPositionsOf } from '../../../src/membership/gossip/link.js'
import type { MemberStatus } from '../../../src/membership/model/model.js'
import { Overlay } from '../../../src/membership/overlay/overlay.js'
import { TestMachines, type TestNode } from '../machines.js'

const FOLLOWED_MAX = 6

/** Returns the peers that each node follows among its overlay links. */
function followed(members: readonly Uid[], observersMax: number): Map<Uid, ReadonlySet<Uid>> {
  const overlay = new Overlay(observersMax)
  overlay.update(members)
  return new Map(
    members.map((uid) => {
      const links = new Set([...overlay.subjectsOf(uid), ...overlay.observersOf(uid)])
      const peers = [...links].map((peer) => ({ uid: peer, positions: ringPositionsOf(peer) }))
      return [uid, neighboursOf(ringPositionsOf(uid), peers)]
    }),
  )
}

function reachedFrom(start: Uid, edges: ReadonlyMap<Uid, ReadonlySet<Uid>>): Set<Uid> {
  const reached = new Set([start])
  for (const uid of reached) for (const next of edges.get(uid) ?? []) reached.add(next)
  return reached
}

/** Counts how often the subject's `status` is sent between nodes during `run`. */
function countCopies(net: TestMachines, subject: TestNode, status: MemberStatus, run: () => void): number {
  let copies = 0
  for (const { machine } of net.nodes) {
    const handle = machine.handle.bind(machine)
    machine.handle = (batch, nowMs) => {
      const effects = handle(batch, nowMs)
      for (const effect of effects) {
        if (effect.type !== 'send' || effect.message.type !== 'gossip') continue
        const { members } = effect.message.delta
        copies += members.filter((m) => m.uid === subject.self.uid && m.status === status).length
      }
      return effects
    }
  }
  run()
  return copies
}

describe('gossip peers', () => {
  it('connect all members with a few links each, at any cluster size', () => {
    fc.assert(
      fc.property(fc.integer({ min: 2, max: 80 }), fc.constantFrom(4, 10), fc.nat(), (count, k, seed) => {
        const members = Array.from({ length: count }, (_, i) =>
          makeUid(1_700_000_000_000 + i, (seed + i * 97) | 0),
        )
        const edges = followed(members, k)
        for (const peers of edges.values()) expect(peers.size).toBeLessThanOrEqual(FOLLOWED_MAX)
        expect(reachedFrom(members[0] as Uid, edges).size).toBe(count)
      }),
    )
  })

  it('spread a change to all members without using every link', () => {
    const net = new TestMachines()
    const nodes = net.form(30)
    net.run(5000)
    const [first, other] = nodes as [TestNode, TestNode]
    const copies = countCopies(net, other, 'leaving', () => {
      net.input(first, { type: 'leave', uid: other.self.uid })
      net.runUntil(() => nodes.every((n) => net.member(n, other)?.status !== 'up'), 50)
      net.run(1000)
    })
    expect(copies).toBeGreaterThanOrEqual(29)
    const links = nodes.reduce((sum, n) => sum + n.linked.size, 0) / 2
    expect(copies).toBeLessThan(links)
  })

  it('are replaced when all of them crash at once', () => {
    const net = new TestMachines({ observersMax: 8 })
    const nodes = net.form(30)
    net.run(2000)
    const positions = ringPositionsOf((nodes[0] as TestNode).self.uid)
    const linked = nodes
      .filter((n) => n.linked.has((nodes[0] as TestNode).self.uid))
      .map((n) => ({ uid: n.self.uid, positions: ringPositionsOf(n.self.uid) }))
    const lost = neighboursOf(positions, linked)
    expect(lost.size).toBeGreaterThan(2)
    for (const node of nodes) if (lost.has(node.self.uid)) net.kill(node)
    const rest = nodes.filter((n) => n.alive)
    net.runUntil(() => rest.every((n) => n.machine.state().unreachable.length === lost.size), 3000)
    net.runUntil(() => rest.every((n) => n.machine.state().members.length === rest.length), 10_000)
  })
})
