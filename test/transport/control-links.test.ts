/** How links and handshakes end, and what is left of them. */

import { beforeEach, describe, expect, it } from 'vitest'
import { createCounters } from '../../src/transport/control/counters.js'
import { ControlDriver } from '../../src/transport/control/driver.js'
import { PeerTable } from '../../src/transport/control/peers.js'
import { CONTROL_LINK_LIMITS, TRANSPORT_LIMITS } from '../../src/transport/limits.js'
import {
  decodeGoodbye,
  decodeRefusal,
  encodeFrame,
  encodeGoodbye,
  encodeQuarantined,
  FrameKind,
  GoodbyeReason,
  QuarantineReason,
  RefusalReason,
} from '../../src/wire/frame.js'
import { ELSEWHERE, LATER_UID, LinkRig, OLDER_UID } from './link-rig.js'
import { OWN_ADDRESS, OWN_UID, PEER_UID } from './plane-rig.js'

const MESSAGE = encodeFrame(FrameKind.message, Uint8Array.of(1))
const GARBAGE = new Uint8Array(8).fill(0xff)

let rig: LinkRig
let link: number
beforeEach(() => {
  rig = new LinkRig()
  link = rig.acceptLink()
})

const end = (connection = link) => rig.input({ type: 'ended', connection })
const goodbye = (reason: GoodbyeReason) => rig.data(link, encodeGoodbye(reason))
const faults = () => rig.eventsOf('badInput').map(({ reason }) => reason)

function accept(): number {
  const connection = rig.plane.newConnectionId()
  rig.input({ type: 'accepted', connection, remote: 'peer:1' })
  return connection
}

describe('a requested link', () => {
  it.each([
    ['its end', 'closedByPeer', 0, () => end()],
    ['a close', 'closedByPeer', 0, () => rig.input({ type: 'closed', connection: link, how: 'closed' })],
    ['a reset', 'resetByPeer', 0, () => rig.reset(link)],
    ['a failure', 'ioError', 0, () => rig.input({ type: 'failed', connection: link, reason: 'timeout' })],
    ['a full inbox', 'ioError', 50, () => rig.input({ type: 'inboxFull', uid: PEER_UID })],
    ['a shutdown', 'goodbye', 0, () => goodbye(GoodbyeReason.shutdown)],
    ['a peer that wants none', 'goodbye', 50, () => goodbye(GoodbyeReason.unwanted)],
    ['garbage', 'badInput', 50, () => rig.data(link, GARBAGE)],
    [
      'word of the quarantine of another',
      'badInput',
      50,
      () => rig.data(link, encodeQuarantined(LATER_UID, QuarantineReason.operator)),
    ],
    [
      'half a frame',
      'badInput',
      0,
      () => {
        rig.data(link, MESSAGE.subarray(0, 1))
        end()
      },
    ],
    [
      'a reset once replaced',
      'superseded',
      0,
      () => {
        goodbye(GoodbyeReason.superseded)
        rig.reset(link)
      },
    ],
    [
      'its end beside a handshake',
      'closedByPeer',
      0,
      () => {
        rig.acceptHello(PEER_UID, 2)
        end()
      },
    ],
    [
      'its end once replaced, beside the handshake of another',
      'superseded',
      0,
      () => {
        rig.acceptHello(LATER_UID)
        goodbye(GoodbyeReason.superseded)
        end()
      },
    ],
  ])('lost by %s reports %s, is redialled after %i ms, and leaks no socket', (_, reason, afterMs, lose) => {
    rig.connect()
    lose()
    expect(rig.eventsOf('linkDown')).toEqual([{ type: 'linkDown', uid: PEER_UID, session: 1, reason }])
    expect(rig.until(() => rig.dials.length > 0)).toBe(afterMs)
    rig.disconnect()
    rig.pass(TRANSPORT_LIMITS.handshakeTimeoutMs + TRANSPORT_LIMITS.drainTimeoutMs)
    expect(rig.plane.connectionCount).toBe(0)
    expect(rig.plane.counters()).toMatchObject({ linksUp: 1, linksDown: 1 })
  })
})

describe('a link held open only by a watch', () => {
  it.each([
    ['a connect to its address', () => rig.connect()],
    ['a connect to its incarnation', () => rig.connect(PEER_UID, ELSEWHERE)],
    ['being watched once more', () => rig.watch()],
    [
      'being re-established',
      () => {
        rig.reset(link)
        rig.acceptLink(PEER_UID, 2)
      },
    ],
  ])('outlives the watch after %s', (_, want) => {
    rig.watch()
    rig.disconnect()
    want()
    rig.unwatch()
    expect(rig.plane.peers(rig.nowMs)).toMatchObject([{ linked: true }])
  })

  it('is closed as quarantined by a quarantine, which also ends the watch', () => {
    rig.watch()
    rig.disconnect()
    rig.quarantine()
    rig.quarantine()
    expect(rig.downs).toEqual(['quarantined'])
    expect(rig.kindsTo(link)).toEqual(['helloAck', 'watch', 'watch', 'quarantined'])
    expect(rig.plane.peers(rig.nowMs)).toEqual([])
  })
})

describe('a link that is replaced', () => {
  it('delivers under its own session while it drains, without linkDown', () => {
    rig.acceptLink(PEER_UID, 2)
    rig.pass(999)
    rig.data(link, MESSAGE, MESSAGE.subarray(0, 3))
    end()
    rig.pass(1)
    expect(rig.eventsOf('message')).toMatchObject([{ session: 1 }])
    expect([rig.endsOf(link), rig.downs, faults()]).toEqual([['closeGracefully', 'destroy'], [], []])
  })

  it.each([
    ['a quarantine', () => rig.quarantine()],
    ['a goodbye', () => goodbye(GoodbyeReason.shutdown)],
  ])('delivers nothing after %s, and is not closed twice', (_, stop) => {
    rig.acceptLink(PEER_UID, 2)
    stop()
    rig.data(link, MESSAGE, GARBAGE)
    expect([rig.eventsOf('message'), faults(), rig.endsOf(link)]).toEqual([[], [], ['closeGracefully']])
    expect(rig.kindsTo(link)).toEqual(['helloAck', 'goodbye'])
  })

  it.each([
    [0, 1000],
    [TRANSPORT_LIMITS.handshakeTimeoutMs - 300, 300],
  ])('is held for the last of its successors, %i ms old, for %i ms', (ageMs, heldMs) => {
    const first = rig.acceptHello(PEER_UID, 2)
    rig.connect()
    rig.acceptHello(PEER_UID, 3)
    rig.pass(ageMs)
    goodbye(GoodbyeReason.superseded)
    end()
    rig.reset(first)
    expect(rig.until(() => rig.downs.length > 0)).toBe(heldMs)
    expect(rig.endsOf(link)).toEqual(['closeGracefully'])
    expect(rig.dials).toHaveLength(1)
  })

  it('from another address no longer satisfies a connect to the old address', () => {
    rig.linkFrom(PEER_UID, ELSEWHERE, 2)
    rig.connect()
    expect(rig.dials).toHaveLength(1)
  })

  it('by that of another incarnation leaves the address to it', () => {
    rig.acceptLink(OLDER_UID)
    expect(rig.plane.peers(rig.nowMs).map(({ uid }) => uid)).toEqual([OLDER_UID, PEER_UID])
    rig.reset(link)
    rig.connect()
    expect(rig.dials).toEqual([])
  })
})

describe('a handshake', () => {
  it.each([
    ['is closed before it is open', 'unreachable', () => rig.reset(rig.lastDial)],
    ['is reset', 'handshake', () => rig.reset(rig.openDial())],
    ['is ended', 'handshake', () => end(rig.openDial())],
    ['is answered with garbage', 'handshake', () => rig.data(rig.openDial(), GARBAGE)],
    ['is answered by another', 'handshake', () => rig.answerDial(OLDER_UID)],
    ['is refused', 'handshake', () => rig.refuseDial(RefusalReason.busy)],
    [
      'is rejected below',
      'handshake',
      () => rig.input({ type: 'rejected', connection: rig.lastDial, reason: 'unauthenticated' }),
    ],
  ])('that is outbound and %s fails once, as %s', (_, reason, fail) => {
    rig.connect(LATER_UID, ELSEWHERE)
    fail()
    expect(rig.eventsOf('gated')).toMatchObject([{ reason, address: ELSEWHERE }])
    rig.disconnect(ELSEWHERE)
    rig.pass(2000)
    expect([rig.plane.counters()['dialsFailed'], rig.plane.connectionCount]).toEqual([1, 1])
  })

  it('no longer counts as pending once it is complete', () => {
    for (let count = 0; count < TRANSPORT_LIMITS.pendingHandshakesMax; count += 1) accept()
    expect(faults()).toEqual([])
  })

  it('is refused at a shutdown, and none begins after it', () => {
    const before = accept()
    rig.connect(undefined, ELSEWHERE)
    rig.failDial()
    rig.input({ type: 'shutdown' })
    expect(decodeRefusal(rig.framesTo(before)[0]!.body)?.reason).toBe(RefusalReason.shuttingDown)
    expect(decodeGoodbye(rig.framesTo(link)[1]!.body)).toBe(GoodbyeReason.shutdown)
    expect(rig.endsOf(accept())).toEqual(['destroy'])
    rig.connect()
    rig.pass(2000)
    expect(rig.plane.counters()).toMatchObject({
      dials: 1,
      accepts: 3,
      refusedOut: 1,
      'badInput.tooManyConnections': 0,
    })
  })

  it('of a lane fails once, however often its peer is quarantined', () => {
    rig.input({ type: 'openLane', uid: PEER_UID, lane: 'large', dial: 1 })
    rig.openDial()
    rig.quarantine()
    rig.quarantine()
    expect(rig.eventsOf('laneFailed')).toHaveLength(1)
  })
})

it('messages are numbered and counted, and do not pin larger buffers', () => {
  const before = rig.plane.counters()
  for (const uid of [PEER_UID, PEER_UID, LATER_UID]) rig.plane.send(uid, Uint8Array.of(1))
  rig.data(link, ...Array.from({ length: 9 }, () => MESSAGE))
  const risen = Object.entries(rig.plane.counters()).map(([name, count]) => [name, count - before[name]!])
  expect(Object.fromEntries(risen.filter(([, by]) => by !== 0))).toEqual({
    messagesOut: 2,
    framesOut: 2,
    bytesOut: 2 * MESSAGE.length,
    sendNoLink: 1,
    messagesIn: 9,
    framesIn: 9,
    bytesIn: 9 * MESSAGE.length,
  })
  expect(rig.framesTo(link).map(({ sequence }) => sequence)).toEqual([0, 1, 2])
  expect(rig.eventsOf('message')[0]!.bytes.buffer.byteLength).toBe(1)
})

describe('the table of peers', () => {
  it('keeps the first reason of a quarantine', () => {
    const table = new PeerTable(createCounters())
    table.quarantine(PEER_UID, 'operator')
    table.quarantine(PEER_UID, 'deathWatch')
    expect(table.quarantineReason(PEER_UID)).toBe('operator')
  })

  it('evicts the longest inactive peer at the limit', () => {
    const table = new PeerTable(createCounters())
    for (let count = 0; count < CONTROL_LINK_LIMITS.pairsMax; count += 1) table.ensure(String(count))
    table.clearLink(table.ensure('0'))
    table.setWatch(table.ensure('1'), undefined)
    table.ensure('one more')
    table.ensure('and another')
    expect(['0', '1', '2', '3', '4'].filter((uid) => table.get(uid) === undefined)).toEqual(['2', '3'])
  })
})

describe('the driver of a link', () => {
  function drive() {
    const reported: string[] = []
    const postponed: (() => void)[] = []
    const driver = new ControlDriver(OWN_UID, rig.plane, {
      nowMs: () => rig.nowMs,
      arm() {},
      apply() {},
      handOver: () => undefined,
      postpone: (run) => postponed.push(run),
    })
    driver.start((batch) => reported.push(...batch.map(({ type }) => type)), OWN_ADDRESS, OWN_ADDRESS)
    const later = () => {
      while (postponed.length > 0) postponed.shift()!()
    }
    const receive = (bytes: Uint8Array) => driver.socketInput({ type: 'data', connection: link, bytes })
    return { driver, reported, later, receive }
  }

  it('buffers messages up to the limit each time the loop is blocked', () => {
    const { driver, later, receive } = drive()
    const mebibyte = encodeFrame(FrameKind.message, new Uint8Array(2 ** 20))
    driver.hold()
    receive(MESSAGE)
    driver.release()
    later()
    driver.hold()
    for (let bytes = 0; bytes < CONTROL_LINK_LIMITS.inboxBytesMax; bytes += 2 ** 20) receive(mebibyte)
    later()
    expect(driver.counters()).toMatchObject({ inboxFull: 0, wakeups: 1 })
    receive(MESSAGE)
    later()
    expect(driver.counters()['inboxFull']).toBe(1)
  })

  it('delivers after each release, even if another peer was quarantined', () => {
    const { driver, reported, later, receive } = drive()
    for (const count of [1, 2]) {
      driver.hold()
      receive(MESSAGE)
      driver.quarantine(LATER_UID, 'operator')
      later()
      driver.release()
      later()
      expect(reported).toHaveLength(count)
    }
  })

  it('does nothing once it is stopped', () => {
    const { driver, receive } = drive()
    const before = driver.counters()
    driver.stop()
    driver.connect(ELSEWHERE)
    receive(MESSAGE)
    expect(driver.send(PEER_UID, MESSAGE)).toBe('noLink')
    expect(driver.counters()).toEqual(before)
  })
})
