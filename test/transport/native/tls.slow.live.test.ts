/** TLS behaviour specific to the addon: handshake threads, key updates and host name checks. */
import { spawn } from 'node:child_process'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { checkServerIdentity } from 'node:tls'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import type { Address } from '../../../src/base/address.js'
import type { NativeHandle } from '../../../src/transport/native/addon.js'
import { createNetTransport } from '../../../src/transport/net/net-transport.js'
import type { TlsOptions } from '../../../src/transport/transport.js'
import { FrameKind } from '../../../src/wire/frame.js'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { waitFor } from '../../support/wait.js'
import { FakePeer } from '../contract/fake-peer.js'
import {
  closeNodes,
  counter,
  eventsOf,
  freshUid,
  isLinked,
  linkedPair,
  type Node,
  startNode,
} from '../contract/harness.js'
import { isSame, openLane, pattern } from '../contract/lane-probe.js'
import { realHarness } from '../contract/real-harness.js'
import { Authority } from '../tls-certificates.js'
import { type Bench, BINARY, fixture, jsonLines, makeBench, runNode } from './support.js'

const LOCAL = '127.0.0.1'
const authority = new Authority('native')
const tls = authority.issue({ hosts: [LOCAL] })

const NAMES = [
  'Exact.example',
  '*.nodes.example',
  'db-*-x.sets.example',
  '*.example',
  '*.*.two.example',
  'xn--*.idn.example',
]
const HOSTS = [
  ...['exact.example', 'EXACT.example.', '.exact.example', '.example', 'other.example', 'example'],
  ...['a.nodes.example', 'a_b.nodes.example', 'a.b.nodes.example', 'nodes.example', 'a.nodes.example.evil'],
  ...[
    'db-1-x.sets.example',
    'db--x.sets.example',
    'db-x.sets.example',
    'a.b.two.example',
    'xn--a.idn.example',
  ],
  ...[
    LOCAL,
    '127.0.0.2',
    '127.1',
    'fe80::1',
    'FE80:0:0:0:0:0:0:1',
    'fe80::1%eth0',
    'fe80::2',
    '::ffff:127.0.0.1',
  ],
  ...['exact.example\0.evil', `${LOCAL}\0x`],
]

/** Passes everything on, and notes the length of each record that the dialler sends. */
async function countingRelay(to: Address): Promise<{ address: Address; lengths: number[] }> {
  const lengths: number[] = []
  const sockets: Socket[] = []
  const server = createServer({ noDelay: true }, (from) => {
    const onward = connect({ ...to, noDelay: true })
    let rest = Buffer.alloc(0)
    from.on('data', (chunk) => {
      rest = Buffer.concat([rest, chunk])
      for (
        ;
        rest.length >= 5 && rest.length >= 5 + rest.readUInt16BE(3);
        rest = rest.subarray(5 + lengths.at(-1)!)
      )
        lengths.push(rest.readUInt16BE(3))
    })
    for (const socket of [from, onward]) sockets.push(socket.on('error', () => {}))
    from.pipe(onward).pipe(from)
  })
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  await new Promise<void>((resolve) => server.listen(0, LOCAL, resolve))
  return { address: { host: LOCAL, port: (server.address() as AddressInfo).port }, lengths }
}

const threadsCalled = (name: string) =>
  readdirSync('/proc/self/task').filter((task) => {
    try {
      return readFileSync(`/proc/self/task/${task}/comm`, 'utf8') === `${name}\n`
    } catch {
      // It has ended meanwhile.
      return false
    }
  })

describe.skipIf(NATIVE_MISSING)('TLS in the addon', () => {
  let bench: Bench

  beforeEach(() => {
    bench = makeBench(tls)
  })
  afterEach(async () => {
    await bench.harness.dispose()
    await closeNodes(bench.harness, bench.open)
  })

  it('a node whose loop is blocked for 5 s keeps sending heartbeats and completing handshakes', async () => {
    const heartbeat = { acceptablePauseMs: 3000, stalledAfterMs: 300 }
    const observer = await startNode(bench.harness, bench.open, { cluster: 'raw', heartbeat })
    const late = await startNode(bench.harness, bench.open, { cluster: 'raw' })
    const uid = freshUid()
    const env = { ...process.env, SUBJECT_TLS: JSON.stringify(tls) }
    const child = spawn(process.execPath, [fixture('subject.mjs'), BINARY, uid], { env })
    onTestFinished(() => void child.kill('SIGKILL'))
    const lines = jsonLines(child)
    await waitFor(() => lines.length > 0, { what: 'the subject to start' })
    const address = { host: LOCAL, port: Number(lines[0]!['port']) }
    observer.transport.watch(uid, address)
    await waitFor(() => counter(observer, 'beatsIn') > 3, { what: 'beats' })
    const hasTurned = () => lines.some((line) => line['type'] === 'turned')
    child.stdin.write('5000\n')
    await waitFor(() => eventsOf(observer, 'stalled').at(-1)?.stalled === true, { what: 'stalled' })
    const beats = counter(observer, 'beatsIn')
    late.transport.connect(address, uid)
    await waitFor(() => isLinked(late, uid) && counter(observer, 'beatsIn') > beats + 10, {
      what: 'a new link, and beats',
    })
    expect(hasTurned()).toBe(false)
    await waitFor(() => hasTurned() && !eventsOf(observer, 'stalled').at(-1)!.stalled, {
      what: 'the end of the stall',
    })
    expect([...eventsOf(observer, 'suspicion'), ...eventsOf(observer, 'linkDown')]).toEqual([])
  })

  it.each(['native', 'net'])('a lane to %s uses full records and updates its keys', async (kind) => {
    const other = kind === 'net' ? realHarness(createNetTransport, false, tls) : bench.harness
    const a = await startNode(bench.harness, bench.open)
    const { port } = await other.deadAddress()
    const relay = await countingRelay({ host: LOCAL, port })
    const b = await startNode(other, bench.open, {
      listen: { host: LOCAL, port },
      advertise: relay.address,
    })
    const handle = Reflect.get(a.transport, 'native') as NativeHandle
    expect(handle.setTls({ ...tls, recordsPerKey: 16 })).toBeUndefined()
    a.transport.connect(b.address, b.uid)
    await waitFor(() => isLinked(a, b.uid) && isLinked(b, a.uid), { what: 'the link' })
    const [here, there] = await openLane(bench.harness, a, b)
    const bytes = pattern(64 * 16_384)
    here.attach().send(bytes)
    there.attach()
    await waitFor(() => there.receivedBytes === bytes.length, { what: 'the bytes' })
    there.send(bytes)
    await waitFor(() => here.receivedBytes === bytes.length, { what: 'the bytes that come back' })
    expect([isSame(there.received, bytes), isSame(here.received, bytes)]).toEqual([true, true])
    // Behind its content a record has a byte of type and 16 of tag; a key update is 5 bytes.
    const records = (content: number) => relay.lengths.filter((length) => length === content + 17).length
    expect(records(16_384)).toBe(64)
    expect(records(5)).toBeGreaterThanOrEqual(3)
  })

  it('a backlog of handshakes completes although it exceeds their timeout', async () => {
    const [a, b] = await linkedPair(bench.harness, bench.open, { dial: { connectTimeoutMs: 300 } })
    for (let dial = 1; dial <= 100; dial += 1) a.transport.openLane(b.uid, 'ordinary', dial)
    const outcomes = () => eventsOf(a, 'laneOpened').length + eventsOf(a, 'laneFailed').length
    await waitFor(() => outcomes() === 100, { what: 'all outcomes', timeoutMs: 50_000 })
    expect([...eventsOf(a, 'laneFailed'), ...eventsOf(b, 'badInput')]).toEqual([])
  })

  /** The hosts that the node lets a hello advertise. */
  async function admits(node: Node, shown: TlsOptions, hosts: readonly string[]): Promise<string[]> {
    const harness = realHarness(createNetTransport, false, shown)
    const admitted: string[] = []
    for (const host of hosts) {
      const peer = await FakePeer.connect(harness, node.address, { address: { host, port: 1 } })
      peer.sendHello()
      await waitFor(() => peer.count(FrameKind.helloAck) + peer.count(FrameKind.refusal) > 0, {
        what: 'an answer',
      })
      if (peer.count(FrameKind.helloAck) > 0) admitted.push(host)
      peer.stream.destroy()
    }
    return admitted
  }

  it.each([
    ['its names and addresses', [...NAMES, LOCAL, 'fe80::1'], HOSTS, 10],
    ['its common name, where it has no other', [], ['nobody', 'NOBODY.', 'somebody', LOCAL], 2],
  ])('matches the same hosts as node:tls for %s', async (_, names, hosts, count) => {
    const shown = authority.issue({ hosts: names })
    const certificate = new X509Certificate(shown.cert).toLegacyObject()
    const named = hosts.filter(
      (host) => checkServerIdentity(host.replace(/%.*/, ''), certificate) === undefined,
    )
    expect(named).toHaveLength(count)
    expect(await admits(await startNode(bench.harness, bench.open), shown, hosts)).toEqual(named)
  })

  it('a wildcard does not match invalid host names', async () => {
    const shown = authority.issue({ hosts: ['*.nodes.example'] })
    const hosts = ['a', 'a/b', 'a@b', 'a b', 'a\0', ''].map((label) => `${label}.nodes.example`)
    expect(await admits(await startNode(bench.harness, bench.open), shown, hosts)).toEqual([hosts[0]])
  })

  it('shares the OpenSSL error queue with node:crypto without interference', async () => {
    const [a, b] = await linkedPair(bench.harness, bench.open)
    const [here, there] = await openLane(bench.harness, a, b)
    there.afterData = () => expect(() => createPrivateKey('no key')).toThrow(/unsupported/)
    there.attach()
    const handle = Reflect.get(a.transport, 'native') as NativeHandle
    expect(handle.setTls({ ...tls, key: authority.issue({ hosts: [LOCAL] }).key })).toMatch(/mismatch/)
    expect(createPrivateKey(tls.key).type).toBe('private')
    here.attach().send(pattern(1_000_000))
    await waitFor(() => there.receivedBytes === 1_000_000, { what: 'the bytes' })
    expect(there.ends).toEqual([])
  })

  it.runIf(process.platform === 'linux')('has threads for handshakes only while a node has TLS', async () => {
    const plain = makeBench()
    onTestFinished(() => plain.dispose())
    await linkedPair(plain.harness, plain.open)
    expect(threadsCalled('skein-tls')).toEqual([])
    await linkedPair(bench.harness, bench.open)
    expect(threadsCalled('skein-tls')).not.toEqual([])
    await closeNodes(bench.harness, bench.open)
    await waitFor(() => threadsCalled('skein-tls').length === 0, { what: 'the threads to end' })
  })

  // The exit time is random, so several rounds are needed to hit a race.
  it.each(['exit', 'reallyExit'])('lets a process end by %s in the middle of handshakes', async (how) => {
    for (let round = 0; round < 4; round += 1) {
      const finished = await runNode(
        [fixture('exit-busy.mjs'), BINARY, 'tls', how, JSON.stringify(tls)],
        20_000,
      )
      expect(finished).toEqual({ code: 7, signal: null, stdout: 'busy\n', stderr: '' })
    }
  })
})
