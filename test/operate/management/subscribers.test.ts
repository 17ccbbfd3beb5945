/** Event batching, and the disconnection of subscribers. */
import { channel } from 'node:diagnostics_channel'
import { EventEmitter } from 'node:events'
import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { WebSocket } from 'ws'
import { EVENT_CHANNEL } from '../../../src/cluster/events/hub.js'
import { ErrorBoundary } from '../../../src/operate/management/error-boundary.js'
import { type Medium, SharedEventFeed } from '../../../src/operate/management/event-feed.js'
import { StreamSubscriber, WebSocketSubscriber } from '../../../src/operate/management/hosts/http.js'
import { MANAGEMENT_LIMITS } from '../../../src/operate/management/limits.js'
import { silent } from '../../../src/transport/network-options.js'

let feed: SharedEventFeed
beforeEach(() => {
  vi.useFakeTimers()
  feed = new SharedEventFeed({ ...MANAGEMENT_LIMITS, backlogBytesMax: 100 }, new ErrorBoundary(silent))
})
afterEach(() => {
  feed.end('the test is over')
  vi.useRealTimers()
})

const all = { topic: '', types: undefined, medium: 'webSocket' } as const
const publish = (type: string, uid = 'a') =>
  channel(EVENT_CHANNEL).publish({ uid, event: { type, uid: 'b' } })

function medium() {
  const reported: string[] = []
  const broadcast: Medium['broadcast'] = ({ subscribers }, texts) =>
    void reported.push(`${subscribers.size}: ${texts.map((text) => JSON.parse(text).type)}`)
  return { reported, broadcast }
}

function follow(by: Medium, type?: string) {
  const subscription = type === undefined ? all : { ...all, topic: type, types: new Set([type]) }
  const subscriber = {
    subscription,
    medium: by,
    begin: vi.fn(),
    beat: vi.fn(),
    end: vi.fn(),
    backlogBytes: () => 0,
  }
  feed.add(subscriber, 'a', 'é')
  return subscriber
}

describe('the feed', () => {
  it('sends at once after an idle period, then in batches', () => {
    const by = medium()
    follow(by)
    for (const _ of [1, 2]) {
      publish('x')
      vi.advanceTimersByTime(0)
      publish('y')
      publish('z')
      expect(vi.getTimerCount()).toBe(2)
      vi.advanceTimersByTime(99)
      expect(by.reported.splice(0)).toEqual(['1: x'])
      vi.advanceTimersByTime(1)
      expect(by.reported.splice(0)).toEqual(['1: y,z'])
      vi.advanceTimersByTime(100)
    }
    expect(feed.counters()['eventsTold']).toBe(6)
  })

  it('sends each audience the events of the current incarnation once', () => {
    const [one, other] = [medium(), medium()]
    for (const type of [undefined, undefined, 'x', 'never']) follow(one, type)
    follow(other)
    feed.remove(follow(other, 'x'))
    feed.remove(follow(other))
    publish('early', 'b')
    publish('rejoining')
    publish('late')
    publish('x', 'b')
    feed.end('over')
    expect([one.reported, other.reported, feed.size, vi.getTimerCount()]).toEqual([
      ['2: rejoining,x', '1: x'],
      ['1: rejoining,x'],
      0,
      0,
    ])
  })

  it('drops pending events when the last subscriber leaves', () => {
    const subscriber = follow(medium())
    publish('x')
    feed.remove(subscriber)
    expect(vi.getTimerCount()).toBe(0)
    follow(medium())
    expect(feed.counters()['eventsTold']).toBe(0)
  })

  it('continues with the next audience if one has disconnected', () => {
    const by = medium()
    const gone = follow({ broadcast: () => feed.remove(gone) })
    follow(by)
    publish('x')
    vi.advanceTimersByTime(0)
    expect(by.reported).toEqual(['1: x'])
  })

  it('disconnects a subscriber over its backlog limit once; others get keep-alives', () => {
    const subscribers = [102, 103, 104].map((bytes) =>
      Object.assign(follow(medium()), { backlogBytes: () => bytes }),
    )
    for (const type of ['x', 'y']) {
      publish(type)
      vi.advanceTimersByTime(MANAGEMENT_LIMITS.heartbeatMs)
    }
    expect(
      subscribers.map(({ beat, end }) => [beat.mock.calls.length, end.mock.calls.map(([code]) => code)]),
    ).toEqual([
      [2, []],
      [0, [1013]],
      [0, [1013]],
    ])
    expect(feed.counters()['subscribersCutOff']).toBe(2)
  })
})

describe('on node:http', () => {
  it('an event stream gets a final event, and is destroyed only if it is not read', () => {
    for (const reads of [true, false]) {
      const stream = new PassThrough()
      const subscriber = new StreamSubscriber(all, stream as unknown as ServerResponse, 50)
      stream.cork()
      subscriber.beat()
      expect(subscriber.backlogBytes()).toBe(3)
      stream.uncork()
      subscriber.end(1013, 'slow')
      expect(String(stream.read(stream.readableLength))).toBe(
        ':\n\nevent: end\ndata: {"code":1013,"reason":"slow"}\n\n',
      )
      if (reads) stream.emit('close')
      vi.advanceTimersByTime(50)
      expect(stream.destroyed).toBe(!reads)
    }
  })

  it('nothing follows the close frame of a WebSocket', () => {
    const stream = new PassThrough()
    const client = Object.assign(new EventEmitter(), { OPEN: 1, readyState: 2 })
    new WebSocketSubscriber(
      all,
      client as unknown as WebSocket,
      stream as unknown as Socket,
      MANAGEMENT_LIMITS,
    ).write(Buffer.from('x'))
    expect(stream.read()).toBeNull()
  })
})
