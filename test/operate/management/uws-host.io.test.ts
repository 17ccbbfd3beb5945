/**
 * The host for uWebSockets.js on a stand-in, where a test decides when connections block, drain and break.
 */

import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { Membership } from '../../../src/cluster/membership.js'
import { json } from '../../../src/operate/management/exchange.js'
import { UwsHost, UwsStreamSubscriber } from '../../../src/operate/management/hosts/uws.js'
import type {
  Uws,
  UwsApp,
  UwsRequest,
  UwsResponse,
  UwsWebSocket,
} from '../../../src/operate/management/hosts/uws-api.js'
import { ALLOWED, desk } from './desk.js'
import { emitAs } from './support.js'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

class Response implements UwsResponse {
  readonly sent: string[] = []
  takes = true
  userData = {}
  body: unknown
  abort = () => {}
  drain = (_: number) => false
  receive = (_chunk: ArrayBuffer, _isLast: boolean) => {}

  writeStatus = (status: string) => this.#say(status)
  writeHeader = () => this
  write = (chunk: string | Uint8Array) => this.#say(String(chunk)).takes
  end = (body: unknown, closes?: boolean) => {
    this.body = body
    return this.#say(closes ? 'end and close' : 'end')
  }
  endWithoutBody = (length?: number) => this.#say(`no body of ${length}`)
  close = () => this.#say('close')
  onWritable = (drain: Response['drain']) => Object.assign(this, { drain })
  onAborted = (abort: () => void) => Object.assign(this, { abort })
  onData = (receive: Response['receive']) => Object.assign(this, { receive })
  getRemoteAddressAsText = () => new ArrayBuffer(0)
  upgrade = (userData: object) => void Object.assign(this, { userData })

  cork(run: () => void): this {
    run()
    return this
  }

  #say(text: string): this {
    this.sent.push(text)
    return this
  }
}

const calls = ({ mock }: { mock: { calls: unknown[] } }) => mock.calls.length

function requestOf(method: string, url: string, headers: Record<string, string>): UwsRequest {
  return {
    getMethod: () => method,
    getUrl: () => url,
    getQuery: () => undefined,
    getHeader: (name) => headers[name] ?? '',
  }
}

function rig(token: unknown = 'bound') {
  const parts = desk({ bodyBytesMax: 2 })
  const app = {
    any: vi.fn<UwsApp['any']>().mockReturnThis(),
    ws: vi.fn<UwsApp['ws']>().mockReturnThis(),
    listen: vi.fn(),
    publish: vi.fn(),
    close: vi.fn(),
  }
  app.listen.mockImplementation((_host, _port, _options, bound) => bound(token))
  const uws = {
    App: () => app,
    SSLApp: () => app,
    us_listen_socket_close: vi.fn(),
    us_socket_local_port: () => 1,
  } satisfies Uws
  const host = new UwsHost(uws, { host: '127.0.0.1', port: 0 }, parts.router, parts.limits)
  const behavior = app.ws.mock.calls[0]![1]
  const ask = (method: string, url: string, headers = {}) => {
    const response = new Response()
    app.any.mock.calls[0]![1](response, requestOf(method, url, headers))
    return response
  }
  const follow = (query = '') => {
    const response = new Response()
    const request = { ...requestOf('get', '/events', { upgrade: 'websocket' }), getQuery: () => query }
    behavior.upgrade(response, request, undefined)
    const client = {
      send: vi.fn(),
      getBufferedAmount: vi.fn(() => 1),
      subscribe: vi.fn(),
      ping: vi.fn(),
      unsubscribe: vi.fn(),
      end: vi.fn(),
      close: vi.fn(),
      getUserData: () => response.userData,
    } satisfies UwsWebSocket
    behavior.open(client)
    return client
  }
  return { ...parts, app, uws, host, behavior, ask, follow }
}

it('binds its port exclusively, or throws', () => {
  expect(rig().app.listen.mock.lastCall?.[2]).toBe(1)
  expect(() => rig(false)).toThrow('in use')
})

it('copies body chunks, and rejects an oversized body', () => {
  const { ask, router } = rig()
  const post = (text: string) => {
    const response = ask('post', '/cluster/found', ALLOWED)
    const chunk = new Uint8Array(1)
    for (const [at, byte] of Buffer.from(text).entries())
      response.receive(chunk.fill(byte).buffer, at === text.length - 1)
    return response.sent
  }
  expect([post('{}'), post('{}  ')]).toEqual([
    ['202 Accepted', 'end'],
    [expect.stringMatching(/^413/), 'end and close'],
  ])
  expect(router.counters()['refused.tooLong']).toBe(1)
})

it('sends an asynchronous response only if the client is still connected', async () => {
  const { ask, metrics } = rig()
  vi.spyOn(metrics, 'reply').mockRejectedValueOnce(new Error('broken')).mockResolvedValue(json(304, ''))
  const responses = [ask('get', '/metrics'), ask('get', '/metrics')]
  responses[0]!.abort()
  await vi.advanceTimersByTimeAsync(250)
  responses.push(
    ask('get', '/metrics'),
    ask('head', '/health/alive'),
    ask('get', '/events', { upgrade: 'websocket' }),
  )
  await vi.advanceTimersByTimeAsync(0)
  expect(responses.map(({ sent }) => sent.join())).toEqual([
    '',
    '500 Internal Server Error,end',
    '304 Not Modified,no body of undefined',
    '200 OK,no body of 14',
    '400 Bad Request,end',
  ])
})

it('forgets subscribers that have gone, and touches them no more', () => {
  const { ask, follow, behavior, feed } = rig()
  const stream = () => ask('get', '/events', { accept: 'text/event-stream' })
  behavior.close(follow())
  stream().abort()
  expect(feed.size).toBe(0)
  const blocked = Object.assign(stream(), { takes: false })
  vi.advanceTimersByTime(15_000)
  feed.end('over')
  blocked.abort()
  vi.runAllTimers()
  expect(blocked.sent).not.toContain('close')
})

it('ends a WebSocket when it has drained, or gives it up', () => {
  const { follow, behavior, feed, limits } = rig()
  const [reader, stuck] = [follow(), follow()]
  behavior.drain(reader)
  feed.end('over')
  expect([reader.end.mock.calls, reader.ping.mock.calls.length, reader.unsubscribe.mock.calls]).toEqual([
    [],
    1,
    reader.subscribe.mock.calls,
  ])
  reader.getBufferedAmount.mockReturnValue(0)
  behavior.drain(reader)
  behavior.close(reader)
  vi.advanceTimersByTime(limits.farewellMs)
  expect([reader.end.mock.calls, reader.close.mock.calls, stuck.close.mock.calls]).toEqual([
    [[1001, 'over']],
    [],
    [[]],
  ])
})

it.each([
  [true, 600],
  [false, 1000],
])('closes once, after the linger time of the last WebSocket (ended: %s)', async (hasEnded, waitMs) => {
  const { follow, behavior, host, app, uws } = rig()
  const client = follow()
  if (hasEnded) behavior.close(client)
  vi.advanceTimersByTime(400)
  for (const _ of [1, 2]) void host.close()
  await vi.advanceTimersByTimeAsync(waitMs - 1)
  expect([uws.us_listen_socket_close.mock.calls, app.close.mock.calls]).toEqual([[['bound']], []])
  await vi.advanceTimersByTimeAsync(1)
  expect(app.close).toHaveBeenCalledOnce()
})

it('sends a batch of lines in one write, and disconnects if a message may be lost', () => {
  const { follow, node, app, router } = rig()
  const [behind, lost] = [follow('format=lines'), follow('format=lines')]
  for (const client of [behind, lost]) client.send.mockClear().mockReturnValue(0)
  behind.getBufferedAmount.mockReturnValue(11)
  lost.getBufferedAmount.mockReturnValue(4)
  for (let i = 0; i < 100; i++)
    emitAs(node as unknown as Membership, { type: 'gated', detail: 'x'.repeat(200) })
  vi.advanceTimersByTime(0)
  expect([behind.send, behind.subscribe, app.publish, behind.close, lost.close].map(calls)).toEqual([
    1, 0, 0, 0, 1,
  ])
  expect(router.counters()['faults']).toBe(1)
})

it('contains all errors in callbacks and timers', async () => {
  const { ask, follow, behavior, metrics, node, feed, app, router } = rig()
  const invalid = () => {
    throw new Error('invalid access')
  }
  vi.spyOn(metrics, 'reply').mockResolvedValue(json(200, ''))
  const late = Object.assign(ask('get', '/metrics'), { end: invalid })
  const order = Object.assign(ask('post', '/cluster/found', ALLOWED), { end: invalid })
  order.receive(new ArrayBuffer(0), true)
  const stream = () =>
    Object.assign(ask('get', '/events', { accept: 'text/event-stream' }), { write: invalid })
  const [writable, beaten] = [stream(), stream()]
  writable.drain(0)
  writable.abort()
  const [speaker, reported] = [follow(), follow()]
  speaker.end.mockImplementation(invalid)
  behavior.message(speaker)
  behavior.close(speaker)
  await vi.advanceTimersByTimeAsync(15_000)
  beaten.abort()
  app.publish.mockImplementation(invalid)
  reported.getBufferedAmount.mockReturnValue(0)
  reported.close.mockImplementation(invalid)
  emitAs(node as unknown as Membership, { type: 'closed' })
  await vi.runAllTimersAsync()
  expect([late, order, writable, beaten].map(({ sent }) => sent.at(-1))).toEqual(Array(4).fill('close'))
  expect([calls(speaker.close), reported.end.mock.lastCall?.[0], feed.size]).toEqual([1, 1011, 0])
  expect(router.counters()['faults']).toBe(7)
})

describe('an event stream that is blocked', () => {
  const COMMENT = ':\n\n'

  function blocked() {
    const response = Object.assign(new Response(), { takes: false })
    const { limits, router } = desk({ farewellMs: 50 })
    const subscription = { topic: '', types: undefined, medium: 'eventStream' } as const
    const subscriber = new UwsStreamSubscriber(subscription, response, { limits, boundary: router.boundary })
    subscriber.begin('{}')
    expect(response.sent.splice(0)).toEqual(['data: {}\n\n'])
    return { response, subscriber }
  }

  it('buffers events until earlier data has drained', () => {
    const { response, subscriber } = blocked()
    const drain = () => [response.drain(0), subscriber.backlogBytes(), response.sent.splice(0)]
    for (const text of ['a', 'b']) subscriber.write(Buffer.from(text))
    subscriber.beat()
    expect(drain()).toEqual([true, 2, [COMMENT]])
    response.takes = true
    expect(drain()).toEqual([true, 0, [COMMENT, 'ab']])
    // Corked data may have been buffered silently.
    expect(drain()).toEqual([true, 0, [COMMENT]])
    subscriber.end(1001, 'over')
    subscriber.beat()
    expect([drain(), response.body]).toEqual([
      [true, 0, ['end']],
      'event: end\ndata: {"code":1001,"reason":"over"}\n\n',
    ])
  })

  it.each([
    [true, [COMMENT, 'a', 'end']],
    [false, [COMMENT, 'close']],
  ])('ends after what waits, or without it (drains: %s)', (takes, sent) => {
    const { response, subscriber } = blocked()
    subscriber.write(Buffer.from('a'))
    subscriber.end(1001, 'over')
    Object.assign(response, { takes }).drain(0)
    vi.advanceTimersByTime(50)
    expect(response.sent).toEqual(sent)
  })
})

it('stops counting a stream that the server has ended', () => {
  const { ask, host, feed } = rig()
  const response = ask('get', '/events', { accept: 'text/event-stream' })
  expect(host.isFollowed).toBe(true)
  feed.end('over')
  expect([response.sent.at(-1), host.isFollowed]).toEqual(['end', false])
})
