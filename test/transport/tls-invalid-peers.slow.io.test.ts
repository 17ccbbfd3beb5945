/** A TLS node with invalid clients, servers and certificates. */
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import * as tls from 'node:tls'
import { describe, expect, it, vi } from 'vitest'
import { TRANSPORT_LIMITS } from '../../src/transport/limits.js'
import { MutualTls } from '../../src/transport/net/mutual-tls.js'
import type { TlsOptions } from '../../src/transport/transport.js'
import { decodeFrame, decodeRefusal, FrameKind, RefusalReason } from '../../src/wire/frame.js'
import {
  counter,
  eventsOf,
  expectUndisturbed,
  freshUid,
  isLinked,
  startNode,
  transportOptions,
} from './contract/harness.js'
import {
  badInputs,
  cleanups,
  good,
  harness,
  KINDS,
  LOCAL,
  linked,
  open,
  ours,
  plainTo,
  rawTlsClient,
  secured,
  stranger,
  takeTurns,
} from './tls-rig.js'

describe.each(KINDS)('an invalid TLS peer, on %s', (kind) => {
  takeTurns(kind)

  it.each([
    ['a plain HTTP request', Buffer.from('GET / HTTP/1.1\r\nHost: x\r\n\r\n')],
    ['garbage', Buffer.alloc(300, 0xa7)],
    ['a hello without TLS', Buffer.from([76, 0, 0, 0, 1, 2, 3, 4, 1, 0, 0, 0, ...new Uint8Array(68)])],
    ['a record that is no client hello', Buffer.from([0x16, 3, 1, 0, 4, 9, 0, 0, 0])],
    ['an alert', Buffer.from([0x15, 3, 3, 0, 2, 2, 40])],
  ])('%s is counted as badMagic and closed', async (what, bytes) => {
    const [a, b] = await linked()
    const socket = plainTo(a.address)
    socket.write(bytes)
    await harness.waitFor(() => socket.isOver, 'the connection to be closed')
    await harness.waitFor(() => badInputs(a).length === 1, 'the news')
    expect(eventsOf(a, 'badInput')[0]).toEqual({
      type: 'badInput',
      remote: expect.stringMatching(/^127\.0\.0\.1:\d+$/),
      reason: 'badMagic',
      ...(what.includes('HTTP') && { isHttp: true }),
    })
    await expectUndisturbed(harness, a, b)
  })

  it('without a certificate gets a refusal before its data is read', async () => {
    const [a, b] = await linked()
    const received = await rawTlsClient(a.address, {})
    const refusal = decodeFrame(new Uint8Array(received.subarray(4)))
    expect(refusal.kind).toBe(FrameKind.refusal)
    expect(decodeRefusal(refusal.body)!.reason).toBe(RefusalReason.unauthenticated)
    await harness.waitFor(() => badInputs(a).length > 0, 'the news')
    expect(eventsOf(a, 'badInput')).toMatchObject([{ reason: 'unauthenticated', certificate: 'missing' }])
    await expectUndisturbed(harness, a, b)
  })

  it('without a certificate never reaches the frame parser', async () => {
    const a = await secured(good)
    await rawTlsClient(a.address, {}, Buffer.alloc(10_000, 0xff))
    await harness.waitFor(() => badInputs(a).length > 0, 'the news')
    expect(badInputs(a)).toEqual(['unauthenticated'])
    expect([counter(a, 'framesIn'), counter(a, 'badInput.frameTooLarge')]).toEqual([0, 0])
  })

  it.each([
    ['no certificate', {}],
    ['a certificate, which may have expired since', { cert: good.cert, key: good.key }],
  ])('cannot resume a session in which it has shown %s', async (_, shown) => {
    const a = await secured(good)
    const visit = async (more: tls.ConnectionOptions) => {
      const socket = tls.connect({ ...a.address, ca: ours.pem, servername: '', ...more })
      cleanups.push(socket)
      let session: Buffer | undefined
      socket.on('session', (given) => {
        session = given
      })
      await once(socket, 'secureConnect')
      const isResumed = socket.isSessionReused()
      await once(socket.resume().end(Buffer.alloc(100, 0xff)), 'close')
      return { session, isResumed }
    }
    const { session } = await visit(shown)
    expect((await visit({ session })).isResumed).toBe(false)
    await harness.waitFor(() => badInputs(a).length === 2, 'the news of both')
    expect(badInputs(a)[1]).toBe('unauthenticated')
  })

  it('a client of TLS 1.2 is refused, whatever certificate it has', async () => {
    const [a, b] = await linked()
    await rawTlsClient(a.address, { cert: good.cert, key: good.key, maxVersion: 'TLSv1.2' })
    await harness.waitFor(() => badInputs(a).length === 1, 'the news')
    expect(badInputs(a)).toEqual(['badMagic'])
    await expectUndisturbed(harness, a, b)
  })

  it('a TLS 1.2 server is rejected', async () => {
    const server = tls.createServer({ ...good, maxVersion: 'TLSv1.2', requestCert: true })
    server.on('tlsClientError', () => {})
    cleanups.push({ destroy: () => server.close() })
    await new Promise<void>((resolve) => server.listen(0, LOCAL, resolve))
    const a = await secured(good)
    a.transport.connect({ host: LOCAL, port: (server.address() as { port: number }).port })
    await harness.waitFor(() => eventsOf(a, 'gated').length > 0, 'the failure')
    expect(eventsOf(a, 'gated')[0]!.reason).toBe('handshake')
    expect(badInputs(a)[0]).toBe('badMagic')
  })

  it('a server that sends first is rejected', async () => {
    const listener = await harness.listenRaw()
    const a = await secured(good)
    a.transport.connect(listener.address)
    await harness.waitFor(() => listener.streams.length > 0, 'the dial')
    listener.streams[0]!.write(Buffer.from('220 mail.example ESMTP\r\n'))
    await harness.waitFor(() => eventsOf(a, 'gated').length > 0, 'the failure')
    expect(eventsOf(a, 'gated')[0]!.reason).toBe('handshake')
    expect(badInputs(a)[0]).toBe('badMagic')
  })
})

describe.each(KINDS)('an incomplete TLS handshake, on %s', (kind) => {
  takeTurns(kind)

  it('is closed in time, whether nothing came or half a client hello', async () => {
    const [a, b] = await linked()
    const silent = plainTo(a.address)
    const half = plainTo(a.address)
    half.write(Buffer.from([0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3]))
    await harness.waitFor(() => silent.isOver && half.isOver, 'both to be closed')
    await harness.waitFor(() => badInputs(a).length >= 2, 'both to be told')
    expect(badInputs(a)).toEqual(['handshakeTimeout', 'handshakeTimeout'])
    await expectUndisturbed(harness, a, b)
  })

  it('counts as pending, and makes room for a peer at the limit', async () => {
    const [a, b] = await linked()
    // Freeze the clock, because on a busy machine the first handshake would time out before the last starts.
    const now = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
    cleanups.push({ destroy: () => now.mockRestore() })
    const pending = Array.from({ length: TRANSPORT_LIMITS.pendingHandshakesMax }, () => plainTo(a.address))
    for (const socket of pending) socket.write(Buffer.from([0x16, 3, 1, 2, 0, 1]))
    await harness.waitFor(() => counter(a, 'accepts') >= pending.length, 'all of them')
    b.transport.openLane(a.uid, 'ordinary', 1)
    await harness.waitFor(() => eventsOf(a, 'laneOpened').length === 1, 'the lane')
    await harness.waitFor(() => pending.some(({ isOver }) => isOver), 'an idle connection to be closed')
    expect(new Set(badInputs(a))).toEqual(new Set(['tooManyConnections']))
  })

  it('because the peer has hung up is not counted, and leaves nothing behind', async () => {
    const a = await secured(good)
    const round = async () => {
      const sockets = [plainTo(a.address), plainTo(a.address), plainTo(a.address)] as const
      await Promise.all(sockets.map((socket) => once(socket, 'connect')))
      sockets[1].write(Buffer.from([0x16, 3, 1, 2, 0, 1]))
      sockets[0].end()
      sockets[1].end()
      sockets[2].resetAndDestroy()
      await harness.waitFor(() => sockets.every((socket) => socket.isOver), 'all to be closed')
    }
    await round()
    await harness.advance(50)
    const before = harness.openDescriptors()!
    for (let index = 0; index < 5; index += 1) await round()
    await harness.waitFor(() => harness.openDescriptors()! <= before, `no more than ${before} descriptors`)
    expect(badInputs(a)).toEqual([])
  })

  it('times out at the dialler', async () => {
    const listener = await harness.listenRaw()
    const a = await secured(good, { dial: { connectTimeoutMs: 200 } })
    a.transport.connect(listener.address)
    await harness.waitFor(() => eventsOf(a, 'gated').length > 0, 'the failure')
    expect(eventsOf(a, 'gated')[0]!.reason).toBe('timeout')
    expect(badInputs(a)).toEqual([])
  })

  it('because the acceptor has hung up is a failed handshake', async () => {
    const listener = await harness.listenRaw()
    const a = await secured(good)
    a.transport.connect(listener.address)
    await harness.waitFor(() => listener.streams.length > 0, 'the dial')
    listener.streams[0]!.end()
    await harness.waitFor(() => eventsOf(a, 'gated').length > 0, 'the failure')
    expect(eventsOf(a, 'gated')[0]!.reason).toBe('handshake')
    expect(badInputs(a)).toEqual([])
  })

  it('ends with the transport', async () => {
    const a = await secured(good)
    const silent = plainTo(a.address)
    await harness.waitFor(() => counter(a, 'accepts') === 1, 'the connection')
    await a.transport.close()
    await harness.waitFor(() => silent.isOver, 'its end')
  })
})

describe.each(KINDS)('certificates, on %s', (kind) => {
  takeTurns(kind)

  it.each([
    ['no certificate', { ...good, cert: 'nothing' }],
    ['an empty certificate', { ...good, cert: '' }],
    ['a key of another certificate', { ...good, key: stranger.key }],
    ['a broken key', { ...good, key: good.key.replace(/\n[A-Za-z0-9+/]/, '\n!') }],
    ['no authority', { ...good, ca: '' }],
    ['a text without authorities', { ...good, ca: 'authorities: none' }],
    ['a broken authority', { ...good, ca: `${ours.pem}${ours.pem.replace(/\nMII/, '\nAAA')}` }],
    ['a certificate that is no text', { ...good, cert: 5 as unknown as string }],
    ['nothing', null as unknown as TlsOptions],
  ])('that are wrong (%s) are rejected, at the start and later, and the old ones stay', async (_, wrong) => {
    const invalid = expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' })
    expect(() => harness.createTransport({ ...transportOptions(harness, freshUid()), tls: wrong })).toThrow(
      invalid,
    )
    const [a, b] = [await secured(good), await secured(good)]
    expect(() => a.transport.setTls!(wrong)).toThrow(invalid)
    a.transport.connect(b.address, b.uid)
    await harness.waitFor(() => isLinked(a, b.uid), 'a link by the old ones, dialled')
    const c = await secured(good)
    c.transport.connect(a.address, a.uid)
    await harness.waitFor(() => isLinked(a, c.uid), 'a link by the old ones, accepted')
  })

  it('that are wrong are named, and no key is quoted', () => {
    const wrong = { ...good, key: stranger.key }
    const make = () => harness.createTransport({ ...transportOptions(harness, freshUid()), tls: wrong })
    expect(make).toThrow(/tls\.key is the key of another certificate: .*Nothing has changed/)
    expect(make).not.toThrow(/BEGIN|PRIVATE/)
  })

  it('cannot be set on a transport without TLS', async () => {
    const node = await startNode(harness, open)
    expect(() => node.transport.setTls!(good)).toThrow(
      expect.objectContaining({ code: 'ERR_SKEIN_INVALID_OPTION' }),
    )
  })
})

describe('a handshake of net', () => {
  takeTurns('net')

  it('is forgotten with its connection', async () => {
    const ends = new MutualTls(good)
    const remembered = () => (Reflect.get(ends, 'handshakes') as Map<string, unknown>).size
    const accepted: Socket[] = []
    const outcomes: string[] = []
    const server = createServer((socket) => {
      accepted.push(socket)
      socket.on('error', () => {})
      ends.accept(socket, {
        onSecure: (secure) => {
          outcomes.push('secure')
          cleanups.push(secure)
        },
        onFault: (fault) => outcomes.push(fault),
      })
    })
    cleanups.push({ destroy: () => server.close() })
    await new Promise<void>((resolve) => server.listen(0, LOCAL, resolve))
    const address = { host: LOCAL, port: (server.address() as { port: number }).port }
    const [gone, strange] = [plainTo(address), plainTo(address)]
    await harness.waitFor(() => accepted.length === 2, 'both')
    expect(remembered()).toBe(2)
    gone.destroy()
    strange.write('what?')
    await harness.waitFor(() => remembered() === 0, 'nothing to be remembered')
    expect(outcomes).toEqual(['badMagic'])
    const client = tls.connect({ ...address, ca: ours.pem, servername: '' })
    cleanups.push(client)
    await harness.waitFor(() => outcomes.length === 2, 'the client')
    expect([remembered(), outcomes[1]]).toEqual([0, 'secure'])
  })
})
