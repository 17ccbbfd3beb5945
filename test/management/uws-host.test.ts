/** The host for uWebSockets.js on a stand-in, where a test decides when connections block, drain and break. */

import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { json } from '../../src/operate/management/exchange.js'
import { UwsHost } from '../../src/operate/management/hosts/uws.js'
import type {
  Uws,
  UwsApp,
  UwsRequest,
  UwsResponse,
  UwsWebSocket,
} from '../../src/operate/management/hosts/uws-api.js'
import { UwsStreamSubscriber } from '../../src/operate/management/hosts/uws-subscribers.js'
import { ALLOWED, desk } from './desk.js'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

class Response implements UwsResponse {
  readonly said: string[] = []
  takes = true
  userData = {}
  abort = () => {}
  drain = (_: number) => false
  receive = (_chunk: ArrayBuffer, _isLast: boolean) => {}

  writeStatus = (status: string) => this.#say(status)
  writeHeader = () => this
  write = (chunk: string | Uint8Array) => this.#say(String(chunk)).takes
  end = (_: unknown, closes?: boolean) => this.#say(closes ? 'end and close' : 'end')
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
    this.said.push(text)
    return this
  }
}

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
  const uws = { App: () => app, us_listen_socket_close: vi.fn(), us_socket_local_port: () => 1 } satisfies Uws
  const host = new UwsHost(uws, { host: '127.0.0.1', port: 0 }, parts.reception, parts.limits)
  const behavior = app.ws.mock.calls[0]![1]
  const ask = (method: string, url: string, headers = {}) => {
    const response = new Response()
    app.any.mock.calls[0]![1](response, requestOf(method, url, headers))
    return response
  }
  const follow = () => {
    const response = new Response()
    behavior.upgrade(response, requestOf('get', '/events', { upgrade: 'websocket' }), undefined)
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

it('takes its port for itself alone, or throws', () => {
  expect(rig().app.listen.mock.lastCall?.[2]).toBe(1)
  expect(() => rig(false)).toThrow('in use')
})

it('copies the parts of a body, and obeys none that is too long in all', () => {
  const { ask, reception } = rig()
  const post = (text: string) => {
    const response = ask('post', '/cluster/found', ALLOWED)
    const chunk = new Uint8Array(1)
    for (const [at, byte] of Buffer.from(text).entries())
      response.receive(chunk.fill(byte).buffer, at === text.length - 1)
    return response.said
  }
  expect([post('{}'), post('{}  ')]).toEqual([
    ['202 Accepted', 'end'],
    [expect.stringMatching(/^413/), 'end and close'],
  ])
  expect(reception.counters()['refused.tooLong']).toBe(1)
})

it('tells a late answer to who is still there', async () => {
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
  expect(responses.map(({ said }) => said.join())).toEqual([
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
  expect(blocked.said).not.toContain('close')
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
])('closes once, when the last WebSocket (ended: %s) has had its time', async (hasEnded, waitMs) => {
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

describe('an event stream that is blocked', () => {
  const LAST = ['event: end\ndata: {"code":1001,"reason":"over"}\n\n', 'end and close']

  function blocked() {
    const response = Object.assign(new Response(), { takes: false })
    const subscriber = new UwsStreamSubscriber(
      { topic: '', types: undefined, medium: 'eventStream' },
      response,
      50,
    )
    subscriber.begin('{}')
    expect(response.said.splice(0)).toEqual(['data: {}\n\n'])
    return { response, subscriber }
  }

  it('holds what comes until it drains, each time', () => {
    const { response, subscriber } = blocked()
    for (const text of ['a', 'b']) {
      subscriber.write(Buffer.from(text))
      subscriber.beat()
      expect([subscriber.backlogBytes(), response.said]).toEqual([4, []])
      expect([response.drain(0), subscriber.backlogBytes(), response.said.splice(0)]).toEqual([
        true,
        0,
        [`${text}:\n\n`],
      ])
    }
    response.drain(0)
    subscriber.end(1001, 'over')
    subscriber.beat()
    expect(response.said).toEqual(LAST)
  })

  it.each([
    [2, [':\n\n', ...LAST]],
    [0, ['close']],
  ])('ends after what waits, or without it (drains %i times)', (drains, said) => {
    const { response, subscriber } = blocked()
    subscriber.beat()
    subscriber.end(1001, 'over')
    for (let i = 0; i < drains; i++) response.drain(0)
    vi.advanceTimersByTime(50)
    expect(response.said).toEqual(said)
  })
})
