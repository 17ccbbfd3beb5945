/** Routing and responses without a socket, on a fake clock. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { SkeinError } from '../../../src/base/errors.js'
import { MEMBER_STATUSES } from '../../../src/membership/model/model.js'
import { json, type Reply } from '../../../src/operate/management/exchange.js'
import { resolveManagementOptions } from '../../../src/operate/management/options.js'
import { folderForTest } from '../../support/folders.js'
import { aMember, aState } from '../../support/members.js'
import { desk } from './desk.js'
import { TOKEN } from './support.js'

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }))
afterEach(() => void vi.useRealTimers())

const bodyOf = ({ body }: Reply) => JSON.parse(String(body))
const broken = () => {
  throw new Error('broken')
}

describe('a node', () => {
  it.each(MEMBER_STATUSES)('that is %s is ready only if it may work', (status) => {
    const { node, get } = desk()
    for (const fenced of [false, true]) {
      node.state = aState([aMember(1, { status })], { fenced })
      expect(get('/health/ready').status).toBe(!fenced && ['up', 'weaklyUp'].includes(status) ? 200 : 503)
      expect(bodyOf(get('/cluster/members'))).toEqual(node.state)
    }
  })

  it('between two clusters has started, and says why it has no members', () => {
    const { outsider, controlled, get } = desk()
    outsider.why = 'downed'
    expect([
      get('/health/startup').status,
      get('/cluster/members').code,
      bodyOf(get('/health/ready')).why,
    ]).toEqual([200, 'notJoined', 'this node is not in a cluster now: downed'])
    controlled.cluster = () => undefined
    expect([get('/metrics').code, bodyOf(get('/health/startup')).why]).toEqual([
      'notJoined',
      'this node has not joined yet: downed',
    ])
  })

  it('is subscribed to once, and its state is serialized once', () => {
    const { node, get } = desk()
    const follows = vi.spyOn(node.closed, 'then')
    const toJSON = vi.fn(() => ({}))
    Object.assign(node.state, { toJSON })
    for (const _ of [1, 2]) get('/cluster/members')
    expect([follows.mock.calls.length, toJSON.mock.calls.length]).toEqual([1, 1])
  })

  it('computes expensive responses at most four times per second', () => {
    const { node, metrics, get } = desk()
    const makers = [
      node.explain,
      node.peers,
      node.operator.whatIf,
      vi.spyOn(metrics, 'reply').mockResolvedValue(json(200, {})),
    ]
    for (const [ms, made] of [
      [0, 1],
      [249, 1],
      [1, 2],
      [249, 2],
    ] as const) {
      vi.advanceTimersByTime(ms)
      for (const path of ['/cluster/explain', '/cluster/peers', '/cluster/decisions', '/metrics']) get(path)
      for (const maker of makers) expect(maker).toHaveBeenCalledTimes(made)
    }
  })

  it('without a bootstrap, or past it, says so', () => {
    const { get, post } = desk({}, { bootstrap: () => undefined, join: () => false })
    expect([
      get('/bootstrap/contact').status,
      get('/bootstrap/explain').status,
      post('/cluster/join', { seeds: Array(64).fill('a:1') }).status,
    ]).toEqual([501, 501, 409])
  })
})

it('requests and refusals are counted, faults among them', () => {
  const { get, post, lines } = desk({}, { contact: broken, join: broken })
  get('/nothing')
  get('/cluster/members/{node}')
  post('/cluster/down', null)
  for (const reply of [get('/bootstrap/contact'), post('/cluster/join', { seeds: ['a:1'] })])
    expect(reply).toMatchObject({ status: 500, body: expect.stringContaining('broken') })
  expect(bodyOf(get('/cluster/counters')).counters).toEqual({
    sent: 1,
    'management.requests': 6,
    'management.faults': 0,
    'management.refused.notFound': 2,
    'management.refused.invalidArgument': 1,
    'management.refused.unknown': 2,
    'management.eventsTold': 0,
    'management.subscribersCutOff': 0,
  })
  expect(lines).toEqual([])
})

it('each address has its own rate limit, from which probes are exempt', () => {
  const { get } = desk({ requestsPerSecondMax: 1 })
  const statuses = ['a', 'a', 'b'].flatMap((remote) =>
    ['/health/alive', '/cluster/members'].map((path) => get(path, { remote }).status),
  )
  expect(statuses).toEqual([200, 200, 200, 429, 200, 200])
})

describe('a change', () => {
  it.each([
    [{ authorization: 'bearer  the-token-before-it ' }, 202],
    [{ authorization: `Bearer ${TOKEN} more` }, 401],
    [{ authorization: `Not Bearer ${TOKEN}` }, 401],
    [{ 'content-type': 'Application/JSON ; charset=utf-8' }, 202],
    [{ 'content-type': 'application/jsonp' }, 415],
    [{ 'content-type': 'text/plain; application/json' }, 415],
  ])('with %j is answered %i', (headers, status) => {
    expect(desk().post('/cluster/found', {}, headers).status).toBe(status)
  })

  it.each([
    ['found', []],
    ['found', 1],
    ['leave', {}],
    ['join', { seeds: ['a:1', 'a'] }],
    ['join', { seeds: [1] }],
    ['down', { node: 'n2', onlyUnreachabel: true }],
  ])('%s is refused with %j', (path, body) => {
    expect(desk().post(`/cluster/${path}`, body)).toMatchObject({ status: 400, code: 'invalidArgument' })
  })

  it('returns the result of the command', () => {
    const { node, post } = desk()
    expect([post('/cluster/go-on-without', { nodes: ['n2'] }).status, node.goOnWithout.mock.calls]).toEqual([
      202,
      [[['n2']]],
    ])
    node.down.mockImplementationOnce(broken).mockImplementationOnce(() => {
      throw new SkeinError('ERR_SKEIN_CLOSED', 'closed')
    })
    expect(
      [true, false, false].map((onlyUnreachable) => post('/cluster/down', { node: 'n2', onlyUnreachable })),
    ).toMatchObject([
      { status: 409, code: 'reachable' },
      { status: 500, code: 'unknown' },
      { status: 503, code: 'closed' },
    ])
  })

  it('without the token is logged once a second', () => {
    const { post, lines } = desk()
    for (const ms of [0, 0, 1000, 0]) {
      vi.advanceTimersByTime(ms)
      post('/cluster/found', {}, { authorization: '' })
    }
    expect(lines).toHaveLength(2)
  })
})

describe('events', () => {
  it('have one topic for the same types, however they are asked for', () => {
    const headers = { upgrade: 'WebSocket', origin: 'https://node:1', host: 'NODE:1' }
    expect(desk().take('/events', { query: 'type=gated,,closed&type=gated', headers })).toEqual({
      subscribe: { topic: 'closed,gated', types: new Set(['closed', 'gated']), medium: 'webSocket' },
    })
  })

  it('use a WebSocket or an event stream; only WebSockets check the origin', () => {
    const { get, take } = desk()
    const page = { origin: 'http://node:2', host: 'node:1' }
    expect([
      get('/events').status,
      get('/events', { method: 'POST' }).headers['allow'],
      get('/events', { headers: { ...page, upgrade: 'websocket' } }).status,
    ]).toEqual([406, 'GET', 403])
    expect(take('/events', { headers: { ...page, accept: 'text/event-stream' } })).toHaveProperty('subscribe')
  })

  it('at the subscriber limit do not block other requests', () => {
    expect(desk({ subscribersMax: 0 }).get('/cluster/members').status).toBe(200)
  })
})

it('a name with a slash is one segment only when it is escaped', () => {
  const { node, get } = desk()
  node.state = aState([aMember(1, { nodeId: 'a/b' })])
  expect(['a%2Fb', 'a/b'].map((name) => get(`/cluster/members/${name}`).status)).toEqual([200, 404])
})

it('a file has a content-based ETag, and is sent plain if it has no gzip version', () => {
  const dashboard = folderForTest()
  mkdirSync(join(dashboard, 'assets'))
  const tags = ['old', 'new'].map((text) => {
    writeFileSync(join(dashboard, 'assets/a.bin'), text)
    const { body, headers } = desk({}, { dashboard }).get('/assets/a.bin', {
      headers: { 'accept-encoding': 'gzip' },
    })
    expect([String(body), headers]).toMatchObject([
      text,
      { 'cache-control': 'no-cache', vary: 'accept-encoding', 'content-type': 'application/octet-stream' },
    ])
    return headers['etag']
  })
  const { get } = desk({}, { dashboard })
  expect(
    [`${tags[0]}`, tags.join()].map(
      (tag) => get('/assets/a.bin', { headers: { 'if-none-match': tag } }).status,
    ),
  ).toEqual([200, 304])
})

it('accepts four tokens of 16 to 256 characters, and only a complete registry', () => {
  const token = [16, 17, 255, 256].map((length) => 'a'.repeat(length))
  expect(resolveManagementOptions({ token }).tokens).toEqual(token)
  for (const wrong of [
    { token: [TOKEN, 'a'.repeat(257)] },
    { token: 1e17 },
    { registry: { metrics: broken } },
    { registry: { getSingleMetric: broken } },
  ])
    expect(() => resolveManagementOptions(wrong)).toThrow(Object.keys(wrong)[0])
})
