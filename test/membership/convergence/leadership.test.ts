/** Competing leaders, and the removal of downed members that keep running. */
import { expect, it } from 'vitest'
import { Context } from '../../../src/membership/context/context.js'
import { EpochAcks } from '../../../src/membership/convergence/epoch-acks.js'
import { Epochs } from '../../../src/membership/convergence/epochs.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { act, answer, play, putPresence, UIDS, uid } from '../histories.js'
import { settingsOf, TestMachines, type TestNode } from '../machines.js'

it('two competing leaders outbid each other only a few times a second', () => {
  const context = new Context(settingsOf({ uid: uid(0), nodeId: 'n0', address: { host: 'h', port: 1 } }))
  const epochs = new Epochs(
    context,
    new EpochAcks(context, { children: () => [], towardsRoot: () => undefined }),
  )
  const [, other] = play([])
  for (const subject of [0, 1]) {
    act([context.state], 0, { do: 'add', subject })
    act([context.state], 0, { do: 'move', subject, status: 'up', upNumber: subject + 1 })
  }
  other!.merge(answer(context.state, other!), context.self)
  context.verdicts = { ...context.verdicts, confirmed: new Set(UIDS) }
  let cuts = 0
  for (context.nowMs = 1000; context.nowMs < 3000; context.nowMs += 2) {
    const before = context.state.ownPresence.cut
    epochs.startIfNeeded()
    const { cut } = context.state.ownPresence
    if (cut === before) continue
    cuts += 1
    // The other leader responds at network speed.
    putPresence(other!, 0, cut + 1)
    context.state.merge(answer(other!, context.state), other!.self)
  }
  expect(cuts).toBeGreaterThan(10)
  expect(cuts).toBeLessThanOrEqual(21)
})

it('a downed member that stays reachable is removed anyway, each time', () => {
  const net = new TestMachines({ downing: keepMajority({ stableAfterMs: 20_000 }) })
  const [leader, ...others] = net.form(5) as [TestNode, ...TestNode[]]
  for (const stuck of others.slice(2)) {
    // It sends heartbeats and nothing else.
    stuck.machine.handle = () => []
    stuck.machine.nextDeadline = () => undefined
    net.input(leader, { type: 'down', uid: stuck.self.uid })
    net.run(9000)
    expect(net.member(leader, stuck)).toMatchObject({ status: 'down', reachability: 'reachable' })
    net.run(3000)
    expect(net.member(leader, stuck)).toBeUndefined()
  }
})
