/** Reusable parts of a node reset their state and leak nothing. */
import { describe, expect, it } from 'vitest'
import { formatAddress } from '../../src/base/address.js'
import { VirtualClock } from '../../src/base/time/virtual-clock.js'
import { FalsePositiveCounter } from '../../src/cluster/detection/false-positives.js'
import { CounterSums } from '../../src/cluster/diagnostics/counter-sums.js'
import { EventHub } from '../../src/cluster/events/hub.js'
import {
  type DrivenMachine,
  Driver,
  type DriverOutlet,
  type MessageCodec,
} from '../../src/cluster/lifecycle/driver.js'
import { LinkRefs } from '../../src/cluster/lifecycle/link-refs.js'
import { RejoinPolicy } from '../../src/cluster/lifecycle/rejoin-policy.js'
import type { ClusterEvent, ClusterState, Member } from '../../src/membership/model/model.js'
import { silent } from '../../src/transport/network-options.js'
import type { Transport } from '../../src/transport/transport.js'

const members = [{ uid: '0000000000000002', nodeId: 'n2', address: { host: 'h', port: 2 } }] as Member[]

it('a link is released with its last reference, each time', () => {
  const links: string[] = []
  const wishes = new LinkRefs({
    connect: (address) => void links.push(`+${formatAddress(address)}`),
    disconnect: (address) => void links.push(`-${formatAddress(address)}`),
  })
  const [membership, messaging] = [wishes.layer(), wishes.layer()]
  const { address } = members[0]!
  for (const [first, last] of [
    [membership, messaging],
    [messaging, membership],
    [membership, messaging],
  ] as const) {
    membership.connect(address)
    messaging.connect(address)
    messaging.connect(address)
    first.disconnect(address)
    first.disconnect(address)
    expect(links.splice(0)).toEqual(['+h:2', '+h:2', '+h:2'])
    last.disconnect(address)
    expect(links.splice(0)).toEqual(['-h:2'])
  }
})

it('each recovery counts as one false positive, and a removal as none', () => {
  const tally = new FalsePositiveCounter()
  const note = (type: 'unreachable' | 'reachable', nowMs: number) =>
    tally.note({ type, members } as unknown as ClusterEvent, nowMs)
  for (const round of [1, 2]) {
    const nowMs = 10_000 * round
    note('unreachable', nowMs)
    note('reachable', nowMs + 500)
    note('reachable', nowMs + 900)
    expect([tally.mistakes, tally.mistakenMs]).toEqual([round, 500 * round])
  }
  note('unreachable', 50_000)
  tally.note({ type: 'memberRemoved', member: members[0]!, cause: 'downed' }, 51_000)
  note('reachable', 52_000)
  expect(tally.mistakes).toBe(2)
  for (const nowMs of [0, 1000, 3000]) tally.count(2, nowMs)
  expect(tally.memberMs).toBe(6000)
})

it('a stopped driver does not wake up again', () => {
  const clock = new VirtualClock()
  const machine = { handle: () => [], nextDeadline: () => clock.nowMs() + 1000 } as unknown as DrivenMachine
  const outlet = { batch: (apply: () => void) => apply() } as DriverOutlet
  let drained = 0
  const transport = { drain: () => void ++drained } as unknown as Transport
  const driver = new Driver(machine, transport, transport, {} as MessageCodec, clock, outlet)
  driver.submit([{ type: 'deadline' }])
  clock.runFor(3500)
  expect(drained).toBe(3)
  driver.stop()
  driver.submit([{ type: 'deadline' }])
  expect(clock.nextEventMs()).toBeUndefined()
})

it('counters stay monotonic across incarnations', () => {
  const sums = new CounterSums()
  for (const sent of [5, 7, 8]) {
    sums.add({ sent: 5 })
    expect(sums.with({ sent: sent - 5, lost: 1 })).toEqual({
      sent: 5 * [5, 7, 8].indexOf(sent) + sent,
      lost: 1,
    })
  }
})

describe('a node that rejoins', () => {
  const downed = { reason: 'downed', detail: '' } as const
  const refused = {
    reason: 'joinRefused',
    detail: 'olderIncarnation',
    next: { above: '00000000000000aa' },
  } as const
  const member = (memberForMs: number) => ({ memberForMs, hasJoined: true })

  it('backs off on each rejoin, and resets the delay after a long membership', () => {
    const comebacks = new RejoinPolicy(true, () => 0)
    for (const _ of [1, 2]) {
      const delays = [60_000, 0, 0, 0].map((forMs) => comebacks.after(downed, member(forMs))?.delayMs)
      expect(delays).toEqual([0, 500, 1000, 2000])
    }
  })

  it('resets the uid retry limit for each cluster it yields to, and contacts that cluster first', () => {
    const comebacks = new RejoinPolicy(true, () => 0)
    const outside = { memberForMs: undefined, hasJoined: true }
    for (const port of [1, 2]) {
      const seeds = [{ host: 'h', port }]
      expect(comebacks.after({ ...downed, next: { seeds } }, member(0))?.firstSeeds).toEqual(seeds)
      for (let i = 0; i < 16; i++)
        expect(comebacks.after(refused, outside)).toMatchObject({ delayMs: 0, firstSeeds: seeds })
      expect(comebacks.after(downed, member(0))?.firstSeeds).toEqual([])
    }
  })
})

it('a closed event iterator does not affect the next one', async () => {
  const hub = new EventHub({ cluster: 'c', nodeId: 'n1', uid: '0000000000000001', logger: silent })
  const state = () => ({ cluster: 'c' }) as ClusterState
  for (const gapMs of [1, 2, 3]) {
    const gone = hub.open(1, state)
    await gone.next()
    const waits = gone.next()
    await gone.return()
    expect(await waits).toEqual({ done: true, value: undefined })
    const reader = hub.open(2, state)
    for (let i = 0; i < 2; i++) hub.publish({ type: 'selfPaused', gapMs })
    expect(hub.counters()['eventStreamOverflows'] ?? 0).toBe(gapMs)
    expect((await reader.next()).value).toMatchObject({ type: 'snapshot' })
    expect((await reader.next()).value).toMatchObject({ gapMs })
    await expect(reader.next()).rejects.toMatchObject({ code: 'ERR_SKEIN_EVENTS_OVERFLOW' })
    expect(await reader.next()).toMatchObject({ done: true })
  }
})
