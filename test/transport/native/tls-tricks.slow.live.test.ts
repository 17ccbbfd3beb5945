/** Unusual and invalid TLS traffic from a peer with a valid certificate. */
import { connect } from 'node:tls'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { createNativeTransport } from '../../../src/transport/native/native-transport.js'
import { createNetTransport } from '../../../src/transport/net/net-transport.js'
import { encodeFrame, FrameKind, Lane } from '../../../src/wire/frame.js'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { fakeHelloBody } from '../contract/fake-peer.js'
import {
  closeNodes,
  counter,
  eventsOf,
  expectUndisturbed,
  freshUid,
  type Harness,
  isLinked,
  linkedPair,
  type Node,
} from '../contract/harness.js'
import { isSame, LaneProbe, laneAt, pattern } from '../contract/lane-probe.js'
import { realHarness } from '../contract/real-harness.js'
import { Authority } from '../tls-certificates.js'
import { CLOSE_NOTIFY, Content, recordHead, TrickClient, trickContext } from './trick-client.js'

const tls = new Authority('tricks').issue({ hosts: ['127.0.0.1'] })
const context = trickContext(tls)
const READY = encodeFrame(FrameKind.ready)
const message = (text: string) => encodeFrame(FrameKind.message, Buffer.from(text))
const flipLast = (bytes: Buffer) => Buffer.from([...bytes.subarray(0, -1), bytes.at(-1)! ^ 1])

type Trick = (client: TrickClient) => Uint8Array[]

const BREAKS: [string, Trick][] = [
  ['a record that was changed on the way', (client) => [flipLast(client.seal(message('no')))]],
  ['a record out of its turn', (client) => [client.seal(message('no')), client.seal(message('no'))].slice(1)],
  ['a record that announces 64 KiB', () => [recordHead(Content.data, 0xffff)]],
  ['a record of 16 KiB and a byte', (client) => [client.seal(new Uint8Array(16 * 1024 + 1))]],
  ['a record shorter than its tag', () => [recordHead(Content.data, 3), new Uint8Array(3)]],
  ['a record of an unknown type', (client) => [client.seal(message('no'), 99)]],
  ['a frame without TLS', () => [message('no')]],
  ['a close_notify without encryption', () => [recordHead(Content.alert, 2), CLOSE_NOTIFY]],
  [
    'a client hello, to renegotiate',
    (client) => [client.seal(Uint8Array.of(1, 0, 0, 2, 3, 3), Content.handshake)],
  ],
  ['a change of ciphers', () => [recordHead(Content.changeCipherSpec, 1), Uint8Array.of(1)]],
]

const STORMS: [string, Trick][] = [
  ['key updates', (client) => Array.from({ length: 1000 }, () => client.keyUpdate(true))],
  ['empty records', (client) => Array.from({ length: 1000 }, () => client.seal(new Uint8Array(0)))],
]

const KINDS = [
  ['native', createNativeTransport],
  ['net', createNetTransport],
] as const

describe.skipIf(NATIVE_MISSING).each(KINDS)('TLS edge cases on %s', (kind, create) => {
  const clients: { destroy(): void }[] = []
  const open: Node[] = []
  let harness: Harness
  let node: Node
  let friend: Node

  beforeEach(async () => {
    harness = realHarness(create, kind === 'native', tls)
    ;[node, friend] = await linkedPair(harness, open)
  })
  afterEach(async () => {
    await expectUndisturbed(harness, node, friend)
    for (const client of clients.splice(0)) client.destroy()
    await closeNodes(harness, open.splice(0))
  })

  const badInputs = () => eventsOf(node, 'badInput').map(({ reason }) => reason)
  const texts = () => eventsOf(node, 'message').map(({ bytes }) => Buffer.from(bytes).toString())

  /** Runs the handshake up to the ack, without sending `ready`. */
  async function greeted(lane: Lane) {
    const uid = freshUid()
    const hello = encodeFrame(FrameKind.hello, fakeHelloBody({ uid, lane }))
    const client = new TrickClient(node.address, context, hello)
    clients.push(client)
    await harness.waitFor(() => client.isOpen && client.received.length > 0, 'the ack')
    return { client, uid }
  }

  async function link() {
    const { client, uid } = await greeted(Lane.control)
    client.write(client.seal(READY))
    await harness.waitFor(() => isLinked(node, uid), 'the link')
    return client
  }

  /** Sends `behind` in one write with `ready`, so that the control plane reads it before the handover. */
  async function lane(behind: Trick = () => []) {
    const { client, uid } = await greeted(Lane.ordinary)
    client.write(client.seal(READY), ...behind(client))
    const { socket } = await laneAt(harness, node, 'ordinary', 1, uid)
    return { client, probe: new LaneProbe(socket).attach() }
  }

  const breaks = kind === 'native' ? [...BREAKS, ...STORMS] : BREAKS

  it.each(breaks)('on a link, %s: is counted, and closes it after the valid data', async (_, trick) => {
    const client = await link()
    client.write(client.seal(message('before')))
    await harness.waitFor(() => texts().length === 1, 'the message')
    client.write(...trick(client), client.seal(message('behind')))
    await harness.waitFor(() => client.isOver && eventsOf(node, 'linkDown').length === 1, 'the end')
    expect(eventsOf(node, 'linkDown')[0]!.reason).toBe('badInput')
    expect([badInputs(), counter(node, 'badInput.badMagic'), texts()]).toEqual([['badMagic'], 1, ['before']])
  })

  it.each(breaks)('on a lane, %s: ends it with an error', async (_, trick) => {
    const { client, probe } = await lane()
    client.write(client.seal(pattern(100)))
    await harness.waitFor(() => probe.receivedBytes === 100, 'the bytes')
    client.write(...trick(client), client.seal(pattern(5)))
    await harness.waitFor(() => probe.ends.length > 0, 'the end')
    expect([probe.ends, probe.receivedBytes]).toEqual([['error'], 100])
  })

  it.runIf(kind === 'native')('a bad record is answered with the matching alert', async () => {
    const client = await link()
    client.write(flipLast(client.seal(message('no'))))
    await harness.waitFor(() => client.alert !== undefined, 'the alert')
    expect(client.alert).toMatch(/BAD_RECORD_MAC/)
  })

  it('key updates between messages lose nothing, either way', async () => {
    const { client, probe } = await lane()
    for (let round = 1; round <= 20; round += 1) {
      client.write(client.keyUpdate(true), client.seal(pattern(10)))
      await harness.waitFor(() => probe.receivedBytes === round * 10, 'the bytes')
      probe.send(Uint8Array.of(round))
      await harness.waitFor(() => client.received.at(-1)!.at(-1) === round, 'the answer')
    }
    expect(probe.ends).toEqual([])
  })

  it('records of any size, padding and chunking are read as one stream', async () => {
    const sent = pattern(40_000)
    let rest: Buffer = Buffer.alloc(0)
    const { client, probe } = await lane((early) => {
      const records = [early.seal(sent.subarray(0, 1)), early.seal(sent.subarray(1, 16_385))]
      rest = records[1]!.subarray(-1)
      // The session is handed over with all but one byte of a record buffered.
      return [records[0]!, records[1]!.subarray(0, -1)]
    })
    await harness.waitFor(() => probe.receivedBytes === 1, 'the first byte')
    client.write(rest)
    for (let at = 16_385; at < sent.length; at += 997)
      client.write(client.seal(sent.subarray(at, at + 997), Content.data, at % 300))
    await harness.waitFor(() => probe.receivedBytes === sent.length, 'all bytes')
    expect(isSame(probe.received, sent)).toBe(true)
  })

  it('close_notify ends a link without a FIN, and later data is ignored', async () => {
    const client = await link()
    const last = client.seal(message('last'))
    client.write(last, client.seal(CLOSE_NOTIFY, Content.alert), client.seal(message('behind')))
    await harness.waitFor(() => eventsOf(node, 'linkDown').length === 1, 'the end')
    expect([eventsOf(node, 'linkDown')[0]!.reason, texts(), badInputs()]).toEqual([
      'closedByPeer',
      ['last'],
      [],
    ])
  })

  it.each([0, 100])('close_notify behind ready and %i bytes ends a lane without a FIN', async (count) => {
    const { probe } = await lane((client) => [
      ...(count === 0 ? [] : [client.seal(pattern(count))]),
      client.seal(CLOSE_NOTIFY, Content.alert),
      client.seal(pattern(5)),
    ])
    await harness.waitFor(() => probe.ends.length > 0, 'the end')
    expect([probe.ends, probe.receivedBytes]).toEqual([['ended'], count])
  })

  it('a truncated record and a FIN end the link without delivering it', async () => {
    const client = await link()
    client.socket.end(client.seal(message('half')).subarray(0, -1))
    await harness.waitFor(() => eventsOf(node, 'linkDown').length === 1, 'the end')
    expect([eventsOf(node, 'linkDown')[0]!.reason, texts()]).toEqual(['closedByPeer', []])
  })

  it('an unfinished handshake times out even if data keeps arriving', async () => {
    let pieces = 0
    const client = new TrickClient(node.address, context, READY, (bytes) => {
      pieces += 1
      return pieces === 1 ? bytes : recordHead(Content.data, 16_000)
    })
    const dribble = setInterval(() => pieces > 1 && client.write(Uint8Array.of(0)), 50)
    clients.push(client, { destroy: () => clearInterval(dribble) })
    await harness.waitFor(() => client.isOver, 'the end')
    expect(badInputs()).toEqual(['handshakeTimeout'])
  })

  it('TLS 1.2, which allows renegotiation, is refused', async () => {
    const socket = connect({ ...node.address, ...tls, servername: '', maxVersion: 'TLSv1.2' })
    clients.push(socket)
    const error = await new Promise<NodeJS.ErrnoException>((resolve) => socket.on('error', resolve))
    expect(error.code).toMatch(/PROTOCOL_VERSION/)
    await harness.waitFor(() => badInputs().length > 0, 'the news')
    expect(badInputs()).toEqual(['badMagic'])
  })
})
