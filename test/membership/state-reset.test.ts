/** Components reset their state, so that a repeated situation is handled like the first. */
import { describe, expect, it } from 'vitest'
import { makeUid } from '../../src/base/address.js'
import { Context } from '../../src/membership/context/context.js'
import { DialTargets } from '../../src/membership/context/dial-targets.js'
import { MembershipCheck } from '../../src/membership/gossip/gossip-links.js'
import { DeathWatch } from '../../src/membership/leave/death-watch.js'
import { RestartDetection } from '../../src/membership/leave/restart-detection.js'
import { SystemMessages } from '../../src/membership/leave/system-messages.js'
import { Machine } from '../../src/membership/machine.js'
import { digestOf } from '../../src/membership/model/config-check.js'
import type { Notice } from '../../src/membership/model/model.js'
import { FlapDamping } from '../../src/membership/reachability/flap-damping.js'
import { Quarantine } from '../../src/membership/reachability/quarantine.js'
import { settingsOf } from './machines.js'

const at = (port: number) => ({ host: '10.0.0.1', port })
const nodeOf = (number: number, start = 1000) => ({
  uid: makeUid(start, number),
  nodeId: `n${number}`,
  address: at(number),
})
const peer = nodeOf(2)

/** Of node 1, which has node 2 for a member. */
function withPeer(): Context {
  const context = new Context(settingsOf(nodeOf(1)))
  for (const [index, node] of [nodeOf(1), peer].entries())
    context.state.addMember({
      ...{ ...node, roles: [], appVersion: '', status: 'up', upNumber: index + 1 },
      ...{ cause: 'none', downReason: 'none' },
    })
  return context
}

function isUnreachable(context: Context, is: boolean): void {
  context.verdicts = { ...context.verdicts, status: new Map(is ? [[peer.uid, 'unreachable']] : []) }
}

it('a flapping link is damped, and recovers after some stable minutes', () => {
  const damping = new FlapDamping()
  let nowMs = 0
  const holds = () =>
    [1, 2, 3].map(() => {
      damping.recordFlap(nowMs)
      return damping.holdMs(nowMs)
    })
  const first = holds()
  expect(first).toEqual([0, 5000, 15_000])
  nowMs += 3_600_000
  expect(holds()).toEqual(first)
})

it('a member that was silent counts as heard again until its next silence', () => {
  const context = withPeer()
  const restarts = new RestartDetection(
    context,
    () => true,
    () => [],
  )
  for (const _ of [1, 2]) {
    restarts.suspicion(peer.uid, true)
    context.nowMs += 60_000
    restarts.suspicion(peer.uid, false)
    context.nowMs += 60_000
  }
  restarts.suspicion(peer.uid, true)
  context.nowMs += 100
  // Its process has been replaced, so it cannot confirm its exit.
  restarts.answered(peer.uid, { ...peer, uid: makeUid(2000, 2) })
  context.state.changeMember(peer.uid, { status: 'down', downReason: 'replaced' })
  restarts.evaluate()
  expect(context.voters.hasEnded(context.state.members.get(peer.uid)!)).toBe(true)
})

describe('a watch', () => {
  it('times each period of unreachability separately', () => {
    const context = withPeer()
    const failed: string[] = []
    const watch = new DeathWatch(context, { send: () => {}, failed: ({ nodeId }) => failed.push(nodeId) })
    watch.watch(peer.uid, 5000)
    for (const _ of [1, 2, 3]) {
      isUnreachable(context, true)
      watch.checkTimeouts()
      expect(watch.nextDeadline()).toBe(context.nowMs + 5000)
      context.nowMs += 4000
      watch.checkTimeouts()
      isUnreachable(context, false)
      watch.checkTimeouts()
      expect([watch.nextDeadline(), failed]).toEqual([undefined, []])
      context.nowMs += 4000
    }
    isUnreachable(context, true)
    watch.checkTimeouts()
    context.nowMs += 5000
    watch.checkTimeouts()
    expect(failed).toEqual(['n2'])
  })

  it('can be added and removed repeatedly, and sends nothing to a removed watcher', () => {
    const context = withPeer()
    const delivered: Notice[] = []
    const watch = new DeathWatch(context, { send: (_, notice) => delivered.push(notice), failed: () => {} })
    for (const _ of [1, 2]) {
      watch.watch(peer.uid, undefined)
      watch.watch(peer.uid, 1000)
      watch.unwatch(peer.uid)
      watch.unwatch(peer.uid)
      watch.receive(peer.uid, 'watch')
      watch.receive(peer.uid, 'unwatch')
    }
    watch.announceExit()
    expect(delivered).toEqual(['watch', 'unwatch', 'watch', 'unwatch'])
    watch.receive(peer.uid, 'watch')
    watch.announceExit()
    watch.announceExit()
    expect(delivered.slice(4)).toEqual(['ended'])
  })
})

it('system messages are sent, resent and acknowledged alike in every round', () => {
  const context = withPeer()
  let isLinked = false
  const messages = new SystemMessages(context, new Quarantine(context), {
    isLinked: () => isLinked,
    deliver: () => {},
  })
  const effects = () =>
    context
      .takeEffects()
      .map((effect) =>
        effect.type === 'send' && effect.message.type === 'system' ? effect.message.number : effect.type,
      )
  const { systemResendMs } = context.settings
  for (let number = 1; number < 9; number += 2) {
    isLinked = false
    messages.send(peer, 'watch')
    expect(effects()).toEqual(['connect'])
    isLinked = true
    messages.linkUp(peer.uid)
    messages.send(peer, 'unwatch')
    expect(effects()).toEqual([number, number + 1])
    messages.acknowledge(peer.uid, number)
    expect([effects(), messages.nextDeadline()]).toEqual([[], context.nowMs + systemResendMs])
    context.nowMs += systemResendMs
    messages.evaluate()
    expect(effects()).toEqual([number + 1])
    messages.acknowledge(peer.uid, number + 1)
    expect([effects(), messages.nextDeadline()]).toEqual([['disconnect'], undefined])
    context.nowMs += 60_000
  }
})

it('an address is dialled while any component needs it', () => {
  const calls: string[] = []
  const address = at(7)
  const wishes = new DialTargets((effect) => calls.push(effect.type))
  for (const _ of [1, 2, 3]) {
    wishes.connect('joining', address)
    wishes.connect('messages', address)
    wishes.closeIfUnused(address)
    wishes.disconnect('joining', address)
    wishes.disconnect('joining', address)
    expect(calls.splice(0)).toEqual(['connect'])
    wishes.disconnect('messages', address)
    expect(calls.splice(0)).toEqual(['disconnect'])
    wishes.closeIfUnused(address)
    expect(calls.splice(0)).toEqual(['disconnect'])
  }
  for (const ports of [[1, 2], [2, 3], []]) {
    wishes.setTargets('search', ports.map(at))
    expect([1, 2, 3].filter((port) => wishes.isTarget('search', at(port)))).toEqual(ports)
  }
  expect(calls).toEqual(['connect', 'connect', 'disconnect', 'connect', 'disconnect', 'disconnect'])
})

it('another cluster is listed while one of its members is linked', () => {
  const self = nodeOf(1)
  const node = new Machine(settingsOf(self, { seeds: [self.address], yieldsToOthers: false }))
  node.handle([{ type: 'join' }], 0)
  const stranger = nodeOf(9)
  const lineage = { generation: 0, founder: stranger.uid, peak: 3 }
  const configuration = digestOf(settingsOf(self).configuration)
  for (const session of [1, 2]) {
    const evidence = { isVouched: true, seeds: [], incarnations: [] }
    const message = { type: 'initJoinAck', lineage, configuration, evidence } as const
    node.handle(
      [
        { type: 'linkUp', peer: stranger, session },
        { type: 'message', from: stranger.uid, session, message },
      ],
      session * 10_000,
    )
    expect(node.state().otherClusters).toMatchObject([{ nodeId: 'n9', outcome: 'stays' }])
    node.handle([{ type: 'linkDown', uid: stranger.uid, session }], session * 10_000 + 500)
    node.handle([{ type: 'deadline' }], node.nextDeadline()!)
    expect(node.state().otherClusters).toEqual([])
  }
})

it('a quarantine is published once, and an unanswered membership check is repeated', () => {
  const context = withPeer()
  const quarantine = new Quarantine(context)
  const inquiry = new MembershipCheck(context)
  inquiry.begin(1)
  for (const number of [3, 4]) {
    quarantine.add(nodeOf(number), 'operator')
    for (const _ of [1, 2]) quarantine.publish()
    expect(context.takeEffects().map(({ type }) => type)).toEqual(['quarantine', 'publish'])

    expect([inquiry.mayAsk(peer.uid), inquiry.mayAsk(peer.uid)]).toEqual([true, false])
    context.nowMs = inquiry.nextDeadline()!
    inquiry.tick()
  }
})
