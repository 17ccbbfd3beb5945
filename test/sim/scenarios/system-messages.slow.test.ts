/** Reliable system messages, over a network that loses, duplicates and delays them. */
import { describe, expect, it } from 'vitest'
import { makeUid, type Uid, type UniqueAddress } from '../../../src/base/address.js'
import { createRandom } from '../../../src/base/time/random.js'
import { type SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import { Context } from '../../../src/membership/context/context.js'
import { SystemMessages } from '../../../src/membership/leave/system-messages.js'
import { CORE_LIMITS } from '../../../src/membership/model/limits.js'
import type { Effect } from '../../../src/membership/model/machine-io.js'
import type { Message } from '../../../src/membership/model/messages.js'
import type { Notice } from '../../../src/membership/model/model.js'
import { MACHINE_DEFAULTS } from '../../../src/membership/model/settings.js'
import { Quarantine } from '../../../src/membership/reachability/quarantine.js'
import { settingsOf } from '../../membership/machines.js'

const { systemResendMs } = MACHINE_DEFAULTS
const TEN: readonly Notice[] = Array.from({ length: 10 }, (_, i) => (i % 3 === 0 ? 'watch' : 'unwatch'))

/** One end. */
class End {
  readonly env: Context
  readonly quarantine: Quarantine
  readonly system: SystemMessages
  readonly delivered: [from: Uid, notice: Notice][] = []
  linked = true

  constructor(
    readonly self: UniqueAddress,
    everybody: readonly UniqueAddress[],
  ) {
    this.env = new Context(settingsOf(self))
    this.quarantine = new Quarantine(this.env)
    this.system = new SystemMessages(this.env, this.quarantine, {
      isLinked: () => this.linked,
      deliver: (from, notice) => this.delivered.push([from, notice]),
    })
    for (const node of everybody) {
      this.env.state.addMember({
        ...node,
        roles: [],
        appVersion: '',
        status: 'up',
        upNumber: 1,
        cause: 'none',
        downReason: 'none',
      })
    }
  }

  /** Advances time and returns the effects. */
  at(nowMs: number): readonly Effect[] {
    this.env.nowMs = nowMs
    this.system.evaluate()
    return this.env.takeEffects()
  }

  take(from: Uid, message: Message): void {
    if (message.type === 'system') this.system.receive(from, message.number, message.notice)
    else if (message.type === 'systemAck') this.system.acknowledge(from, message.number)
  }
}

function sent(effects: readonly Effect[]): Message[] {
  return effects.flatMap((effect) => (effect.type === 'send' ? [effect.message] : []))
}

function makeEnds(count = 2): End[] {
  const everybody = Array.from({ length: count }, (_, i) => ({
    uid: makeUid(1000 + i, i),
    nodeId: `n${i}`,
    address: { host: 'h', port: i + 1 },
  }))
  return everybody.map((self) => new End(self, everybody))
}

/** Runs both ends until they are idle. `loses` selects the messages to drop, counted from 1. */
function converse(a: End, b: End, loses: (count: number, message: Message) => boolean): void {
  let count = 0
  for (let nowMs = 1; nowMs < 200 * systemResendMs; nowMs += 10) {
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      for (const message of sent(from.at(nowMs)))
        if (!loses(++count, message)) to.take(from.self.uid, message)
    }
  }
}

describe('#81 system messages arrive once and in order, whatever is lost', () => {
  const isNotice = (number: number) => (_: number, message: Message) =>
    message.type === 'system' && message.number === number
  /** Loses only the first copy of what `which` picks. */
  const once = (which: (count: number, message: Message) => boolean) => {
    let lost = false
    return (count: number, message: Message) => {
      if (lost || !which(count, message)) return false
      lost = true
      return true
    }
  }

  it.each<[string, (count: number, message: Message) => boolean]>([
    ['nothing', () => false],
    ['the first', once(isNotice(1))],
    ['one in the middle', once(isNotice(5))],
    ['the last', once(isNotice(10))],
    ['the first twenty messages, acknowledgements included', (count) => count <= 20],
    ['every acknowledgement but each seventh', (count, m) => m.type === 'systemAck' && count % 7 !== 0],
  ])('%s', (_, loses) => {
    const [a, b] = makeEnds() as [End, End]
    for (const notice of TEN) a.system.send(b.self, notice)
    converse(a, b, loses)
    expect(b.delivered).toEqual(TEN.map((notice) => [a.self.uid, notice]))
    expect(a.system.nextDeadline()).toBeUndefined()
  })

  it('seven of ten at random, in both directions at once', () => {
    for (let seed = 1; seed <= 20; seed++) {
      const [a, b] = makeEnds() as [End, End]
      const random = createRandom(seed)
      for (const notice of TEN) {
        a.system.send(b.self, notice)
        b.system.send(a.self, notice)
      }
      converse(a, b, () => random() < 0.7)
      expect(b.delivered.map(([, notice]) => notice)).toEqual(TEN)
      expect(a.delivered.map(([, notice]) => notice)).toEqual(TEN)
    }
  })
})

it('#82 a stale acknowledgement changes nothing: of another incarnation, of what was never sent, of what is done', () => {
  const [a, b, other] = makeEnds(3) as [End, End, End]
  for (const notice of TEN.slice(0, 3)) a.system.send(b.self, notice)
  a.env.takeEffects()
  const owed = (): number => sent(a.at(a.env.nowMs + systemResendMs)).length
  a.system.acknowledge(other.self.uid, 3)
  a.system.acknowledge(b.self.uid, 4)
  expect(owed()).toBe(3)
  a.system.acknowledge(b.self.uid, 2)
  expect(owed()).toBe(1)
  a.system.acknowledge(b.self.uid, 1)
  expect(owed()).toBe(1)
})

// There is no negative acknowledgement. A gap repeats the last acknowledgement, if there is one.
it('#83 the receiver acknowledges cumulatively per sender, and accepts only the next notice', () => {
  const [a, b, c] = makeEnds(3) as [End, End, End]
  const answers = (from: End, number: number): Message[] => {
    b.system.receive(from.self.uid, number, 'watch')
    return sent(b.env.takeEffects())
  }
  const ack = (number: number) => [{ type: 'systemAck', number }]
  expect(answers(a, 2)).toEqual([])
  expect(answers(a, 1)).toEqual(ack(1))
  expect(answers(a, 1)).toEqual(ack(1))
  expect(answers(a, 2)).toEqual(ack(2))
  expect(answers(a, 4)).toEqual(ack(2))
  expect(answers(c, 1)).toEqual(ack(1))
  expect(b.delivered.map(([from]) => from)).toEqual([a, a, c].map((end) => end.self.uid))
})

it('#84 numbering restarts with a new incarnation of the peer', () => {
  const sim = new Simulation({ seed: 84 })
  const [n1, , n3] = sim.form(3) as [SimNode, SimNode, SimNode]
  sim.command(n1, { type: 'watchDeath', uid: n3.uid, failAfterMs: undefined })
  sim.runFor(1000)
  sim.crash(n3)
  const again = sim.start({ nodeId: 'n3', port: n3.address.port })
  sim.runUntil(() => sim.agree(3), 10_000, 'n3 is back')
  sim.command(n1, { type: 'watchDeath', uid: again.uid, failAfterMs: undefined })
  sim.runFor(1000)
  sim.command(again, { type: 'leave', uid: again.uid })
  sim.runUntil(() => n1.eventsOf('terminated').length === 2, 5000, 'both ends are told')
  // A watched node announces its exit only if it received the watch.
  expect(n1.eventsOf('terminated').map((e) => [e.node.uid, e.cause])).toEqual([
    [n3.uid, 'downed'],
    [again.uid, 'ended'],
  ])
})

describe('a peer that acknowledges no system messages', () => {
  it('is never quarantined for that', () => {
    const [a, b] = makeEnds() as [End, End]
    a.system.send(b.self, 'watch')
    const again = sent(a.at(30 * 24 * 3_600_000))
    expect(a.quarantine.all()).toEqual([])
    for (const message of again) b.take(a.self.uid, message)
    expect(b.delivered).toEqual([[a.self.uid, 'watch']])
  })

  it('is sent a full window, and then the latest notice of each kind', () => {
    const [a, b] = makeEnds() as [End, End]
    const { systemMessagesMax } = CORE_LIMITS
    for (let i = 0; i < systemMessagesMax; i++) a.system.send(b.self, i % 2 === 0 ? 'watch' : 'unwatch')
    expect(sent(a.env.takeEffects())).toHaveLength(systemMessagesMax)
    for (const notice of ['leave', 'watch', 'unwatch', 'leave', 'watch'] as const)
      a.system.send(b.self, notice)
    expect(sent(a.env.takeEffects())).toEqual([])
    expect(sent(a.at(systemResendMs))).toHaveLength(systemMessagesMax)
    a.system.acknowledge(b.self.uid, systemMessagesMax)
    expect(sent(a.env.takeEffects())).toEqual([
      { type: 'system', number: systemMessagesMax + 1, notice: 'leave' },
      { type: 'system', number: systemMessagesMax + 2, notice: 'watch' },
    ])
    a.system.acknowledge(b.self.uid, systemMessagesMax + 2)
    expect(a.system.nextDeadline()).toBeUndefined()
  })

  it('is not sent superseded notices; sent notices keep their numbers', () => {
    const [a, b] = makeEnds() as [End, End]
    a.system.send(b.self, 'watch')
    a.env.takeEffects()
    a.linked = false
    for (let i = 0; i < 500; i++) {
      a.system.send(b.self, 'unwatch')
      a.system.send(b.self, 'watch')
    }
    a.linked = true
    a.system.linkUp(b.self.uid)
    expect(sent(a.env.takeEffects())).toEqual([
      { type: 'system', number: 1, notice: 'watch' },
      { type: 'system', number: 2, notice: 'watch' },
    ])
  })

  it('is dialled if there is no link, and released once all is acknowledged', () => {
    const [a, b] = makeEnds() as [End, End]
    a.system.send(b.self, 'watch')
    expect(sent(a.env.takeEffects())).toHaveLength(1)
    // The link fails before the acknowledgement, and no other component needs it.
    a.linked = false
    const { address, uid } = b.self
    expect(a.at(systemResendMs)).toEqual([{ type: 'connect', address, uid }])
    expect(a.at(2 * systemResendMs)).toEqual([])
    a.linked = true
    a.system.linkUp(uid)
    expect(sent(a.env.takeEffects())).toHaveLength(1)
    a.system.acknowledge(uid, 1)
    expect(a.env.takeEffects()).toEqual([{ type: 'disconnect', address }])
  })
})
