/** Messages, requests and streams: in a cluster, and on a transport alone. */
import assert from 'node:assert/strict'
import {
  type BorrowedBytes,
  type Codec,
  copyBytes,
  createTransport,
  type FlatbuffersCodecOptions,
  flatbuffersCodec,
  type Handler,
  type JsonCodecOptions,
  jsonCodec,
  type MessageStream,
  type MessageTransport,
  type MessageTransportEventOf,
  type MessageTransportOptions,
  type Messaging,
  type MessagingEvent,
  type Peer,
  type PeerAddress,
  type RequestOptions,
  type Router,
  type RouterOptions,
  type RouterRequestOptions,
  type RouterSendOptions,
  type SendOptions,
  type SendToAllOptions,
  type StreamHandler,
  type StreamOptions,
  type TypedHandler,
  type TypedMessaging,
  type TypedStream,
  type TypedStreamHandler,
  withCodec,
} from 'skein'
import { allUp, awaited, bytes, LONG_MS, logger, next, nodes, text } from './common.js'
import { listenToTransport } from './events.js'
import { anyPort, dial, heartbeat, messagingOptions, secret, tls } from './options.js'

const { signal } = new AbortController()
const sending: SendOptions = { lane: 'large' }
const asking: RequestOptions = { lane: 'ordinary', timeoutMs: LONG_MS, signal }
const streaming: StreamOptions = { signal }
const hello = bytes('hello')
const echo: Handler = (data: BorrowedBytes) => copyBytes(data)
const mirror: StreamHandler = async function* (incoming) {
  yield* incoming
}
const fail = () => {
  throw new Error('on purpose')
}

async function* only<T>(value: T): AsyncIterable<T> {
  yield value
}

async function all<T>(source: AsyncIterable<T>): Promise<T[]> {
  const values: T[] = []
  for await (const value of source) values.push(value)
  return values
}

async function expectHello(stream: MessageStream): Promise<void> {
  assert.equal((await all(stream)).map(text).join(''), 'hello')
  await stream.sent
  stream.cancel('done')
}

async function throughPeer(peer: Peer): Promise<void> {
  assert.equal(peer.send('echo', hello, sending), true)
  await peer.drain()
  assert.equal(peer.writableNeedDrain, false)
  assert.equal(text(await peer.request('echo', hello, asking)), 'hello')
  await expectHello(peer.stream('mirror', only(hello), streaming))
}

async function typed<To>(from: Messaging<To>, at: Messaging<To>, to: To): Promise<void> {
  const json = jsonCodec({ validate: Number } satisfies JsonCodecOptions<number>)
  const words: Codec<string> = { name: 'words', borrows: false, encode: bytes, decode: text }
  const client: TypedMessaging<To, number, string> = withCodec(from, json, words)
  const server = withCodec(at, json, words)
  const spell: TypedHandler<number, string> = (value, { topic }) => `${topic} ${value}`
  const spellAll: TypedStreamHandler<number, string> = async function* (incoming) {
    for await (const value of incoming) yield String(value)
  }
  server.handle('spell', spell)
  server.handleStream('spellAll', spellAll)
  assert.equal(client.send(to, 'spell', 6, sending), true)
  assert.equal(await client.request(to, 'spell', 7, asking), 'spell 7')
  const stream: TypedStream<string> = client.stream(to, 'spellAll', only(8), streaming)
  assert.deepEqual(await all(stream), ['8'])
  await stream.sent
  stream.cancel()

  const table: FlatbuffersCodecOptions<number> = {
    name: 'count',
    identifier: 'CONT',
    borrows: true,
    initialBytes: 64,
    verify: (data) => data.length >= 8,
    encode(builder, value) {
      builder.startObject(1)
      builder.addFieldInt32(0, value, 0)
      return builder.endObject()
    },
    decode(buffer) {
      const root = buffer.position() + buffer.readInt32(buffer.position())
      return buffer.readInt32(root + buffer.__offset(root, 4))
    },
  }
  withCodec(at, flatbuffersCodec(table)).handle('double', (value) => 2 * value)
  assert.equal(await withCodec(from, flatbuffersCodec(table)).request(to, 'double', 21), 42)
}

export async function messaging(): Promise<void> {
  const start = nodes()
  await using a = await start(1)
  await using b = await start(2)
  await allUp(a, b)
  a.handle('echo', echo)
  b.handle('echo', echo)
  b.handleStream('mirror', mirror)
  assert.equal(text(await a.request('n2', 'echo', hello, asking)), 'hello')
  await expectHello(a.stream(b.self, 'mirror', only(hello), streaming))
  await throughPeer(a.peer('n2'))
  await typed(a, b, 'n2')
  assert.equal(
    a.sendToAll('echo', hello, { role: 'worker', includeSelf: true } satisfies SendToAllOptions),
    2,
  )

  // It passes for a plain function, and is called without `this`.
  let stop: () => void = b.handle('fail', fail)
  const failed = next(b, 'handlerFailed')
  a.send('n2', 'fail', hello, sending)
  assert.equal((await failed).topic, 'fail')
  stop()
  stop = () => {}
  const dead = next(b, 'deadLetter')
  a.send('n2', 'fail', hello)
  assert.equal((await dead).reason, 'noHandler')
  await assert.rejects(a.request('n2', 'fail', hello), { code: 'ERR_SKEIN_NO_HANDLER' })

  const routing: RouterOptions = {
    strategy: 'rendezvous',
    includeSelf: false,
    attemptsMax: 2,
    retryRatio: 0.2,
    retryPerSecondMin: 5,
    setAsideMs: 1000,
  }
  const router: Router = a.router('worker', routing)
  const routed: RouterRequestOptions = {
    lane: 'ordinary',
    timeoutMs: LONG_MS,
    signal,
    key: 'k',
    idempotent: true,
    attemptTimeoutMs: LONG_MS,
  }
  assert.equal(text(await router.request('echo', hello, routed)), 'hello')
  router.send('echo', hello, { lane: 'ordinary', key: 'k' } satisfies RouterSendOptions)
  assert.deepEqual([router.role, router.members().length, router.counters().requests], ['worker', 1, 1])
  router.close()
}

export async function standalone(): Promise<void> {
  const options: MessageTransportOptions = {
    listen: anyPort,
    advertise: '127.0.0.1:0',
    name: 'released',
    nodeId: 'a',
    transport: 'auto',
    heartbeat,
    dial,
    secret,
    tls,
    messaging: messagingOptions,
    logger,
  }
  await using a: MessageTransport = await createTransport(options)
  const certificates: Parameters<typeof createTransport>[0]['tls'] = tls
  await using b = await createTransport({ ...options, nodeId: 'b', tls: certificates })
  const wrapped = (...given: Parameters<typeof createTransport>) => createTransport(...given)
  const spread: typeof createTransport = (...given) => createTransport(...given)
  for (const one of [await wrapped(), await spread()]) await one.close()
  listenToTransport(a)
  listenToTransport(b)
  const to: PeerAddress = b.address
  b.handleStream('mirror', mirror)
  assert.equal(text(await a.request(to, 'echo', hello)), 'hello')
  await expectHello(a.stream(to, 'mirror', only(hello)))
  await throughPeer(a.peer(to))
  await typed<PeerAddress>(a, b, to)
  // 'auto' takes the best that there is, which with `tls` was `net` in the release.
  assert.ok(['net', 'native'].includes(a.kind))
  assert.deepEqual([a.nodeId, a.peers()[0]?.uid], ['a', b.uid])
  assert.ok(Object.keys(a.counters()).length > 0)
  a.setTls(tls)

  const [failed, onFailed] = awaited<MessagingEvent>()
  const [dead, onDead] = awaited<MessageTransportEventOf<'deadLetter'>>()
  b.on('handlerFailed', onFailed).on('deadLetter', onDead).handle('fail', fail)
  a.send(to, 'fail', hello)
  a.send(to, 'nobody', hello)
  await failed
  assert.equal((await dead).topic, 'nobody')
  b.off('deadLetter', onDead)
  const down = new Promise((resolve) => a.on('linkDown', resolve))
  await b.close()
  await down
  a.quarantine(b.uid)
}
