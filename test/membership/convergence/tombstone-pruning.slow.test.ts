import { describe, expect, it } from 'vitest'
import { makeUid } from '../../../src/base/address.js'
import { EPOCH_MS, type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'

/** Tombstones are kept for minutes instead of hours. */
const KEEP_MS = 120_000
const settings = { tombstoneKeepMs: KEEP_MS }

/** A quarantine lasts exactly as long as the tombstone. */
const remembers = (node: SimNode, gone: SimNode): boolean =>
  node.state.quarantined.some((q) => q.uid === gone.uid)

describe('tombstone pruning', () => {
  it('happens on every member after tombstoneKeepMs, and not before', () => {
    const sim = new Simulation({ seed: 1, settings })
    const [, , , n4, n5] = sim.form(5) as SimNode[]
    sim.crash(n4!)
    sim.runUntil(() => sim.agree(4), 10_000, 'n4 is removed')
    sim.runFor(KEEP_MS / 2)
    sim.crash(n5!)
    sim.runUntil(() => sim.agree(3), 10_000, 'n5 is removed')
    sim.runFor(KEEP_MS / 2 - 15_000)
    expect(sim.running.every((n) => remembers(n, n4!))).toBe(true)
    sim.runFor(40_000)
    expect(sim.running.some((n) => remembers(n, n4!))).toBe(false)
    expect(sim.running.every((n) => remembers(n, n5!))).toBe(true)
    sim.runFor(KEEP_MS)
    expect(sim.running.some((n) => remembers(n, n5!))).toBe(false)
  })

  it("waits for a removed member's fast clock, since joiners may still have lower uids", () => {
    const aheadMs = 5 * KEEP_MS
    const sim = new Simulation({ seed: 5, settings })
    sim.form(3)
    for (const round of [1, 2]) {
      const ahead = sim.start({ uid: makeUid(EPOCH_MS + Math.floor(sim.nowMs) + aheadMs, round) })
      sim.runUntil(() => sim.agree(4), 10_000, 'it is up')
      sim.crash(ahead)
      sim.runUntil(() => sim.agree(3), 20_000, 'it is removed')
      sim.runFor(3 * KEEP_MS)
      expect(sim.running.every((n) => remembers(n, ahead))).toBe(true)
      sim.runFor(4 * KEEP_MS)
      expect(sim.running.some((n) => remembers(n, ahead))).toBe(false)
    }
  })

  it('lets a joiner keep a recent tombstone below the floor until the floor rises', () => {
    const sim = new Simulation({ seed: 2, settings })
    const old = sim.form(5)
    const comeAndGo = (count: number) => {
      sim.runFor(1000)
      const guest = sim.start()
      sim.runUntil(() => sim.agree(count + 1), 10_000, 'a guest is up')
      sim.crash(guest)
      sim.runUntil(() => sim.agree(count), 20_000, 'the guest is removed')
    }
    comeAndGo(5)
    sim.runFor(2 * KEEP_MS)
    for (const gone of old.slice(3)) {
      sim.crash(gone)
      sim.runUntil(() => sim.agree(4), 20_000, 'it is removed')
      comeAndGo(4)
      sim.runFor(0.8 * KEEP_MS)
      const newcomer = sim.start()
      sim.runUntil(() => sim.agree(5), 10_000, 'the newcomer is up')
      expect(remembers(newcomer, gone)).toBe(true)
      sim.runFor(0.4 * KEEP_MS)
      expect(sim.running.some((n) => remembers(n, gone))).toBe(false)
    }
  })

  it('does not affect joining', () => {
    const sim = new Simulation({ seed: 2, settings })
    const nodes = sim.form(5)
    sim.crash(nodes[1]!)
    sim.runFor(2 * KEEP_MS)
    sim.start()
    sim.start({ nodeId: 'n2', port: nodes[1]!.address.port })
    sim.runUntil(() => sim.agree(6), 5000, 'both are up')
  })

  it('waits for unreachable members, which may not know of the removal', () => {
    const sim = new Simulation({ seed: 3, settings, downing: manual() })
    const nodes = sim.form(5)
    const [n1, n2, n3, n4, n5] = nodes as [SimNode, SimNode, SimNode, SimNode, SimNode]
    sim.crash(n4)
    sim.runUntil(() => n1.state.unreachable.length === 1, 10_000, 'n4 is unreachable')
    sim.command(n1, { type: 'down', uid: n4.uid })
    sim.runUntil(
      () => n1.state.members.length === 4,
      10_000,
      'n4 is removed, and n5 has not said that it knows',
    )
    sim.partition([n5], [n1, n2, n3])
    sim.runFor(2 * KEEP_MS)
    expect([n1, n2, n3].every((n) => remembers(n, n4))).toBe(true)
    sim.network.healAll()
    sim.runFor(KEEP_MS)
    expect(sim.agree(4)).toBe(true)
    expect(sim.running.some((n) => remembers(n, n4))).toBe(false)
  })

  it('keeps pruned members out if a node that they admitted returns first from a long partition', () => {
    const sim = new Simulation({ seed: 4, settings, downing: manual() })
    const [n1, n2, n3, n4, n5] = sim.form(5) as [SimNode, SimNode, SimNode, SimNode, SimNode]
    sim.partition([n1, n2, n3], [n4, n5])
    sim.runUntil(() => n1.state.unreachable.length === 2, 10_000, 'the cut is seen')
    for (const lost of [n4, n5]) sim.command(n1, { type: 'down', uid: lost.uid })
    const late = sim.start({ settings: { seeds: [n4.address] } })
    sim.partition([n1, n2, n3], [late])
    sim.runUntil(() => late.state.self.status === 'weaklyUp', 20_000, 'let in by the lost side')
    sim.runFor(2 * KEEP_MS)
    expect(remembers(n1, n4)).toBe(false)
    for (const node of [n1, n2, n3]) sim.network.heal(node.address, late.address)
    sim.runFor(20_000)
    expect(n1.state.members.map((m) => m.nodeId).join()).not.toMatch(/n4|n5/)
    sim.network.healAll()
    sim.runFor(60_000)
    expect([n4, n5].map((n) => n.ended)).not.toContain(undefined)
    const seen = n1.events.filter(({ event }) => event.type === 'memberRemoved')
    expect(seen).toHaveLength(2)
    expect(sim.agree(sim.running.length)).toBe(true)
  })
})
