/** Each subscriber gets each event once, as others subscribe and unsubscribe. */
import diagnostics from 'node:diagnostics_channel'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { EVENT_CHANNEL, EventHub } from '../../../src/cluster/events/hub.js'
import { ErrorBoundary } from '../../../src/operate/management/error-boundary.js'
import { type Medium, SharedEventFeed, type Subscriber } from '../../../src/operate/management/event-feed.js'
import { MANAGEMENT_LIMITS } from '../../../src/operate/management/limits.js'
import { silent } from '../../../src/transport/network-options.js'

const UID = '0000000000000001'
const hub = new EventHub({ cluster: 'feed', nodeId: 'n1', uid: UID, logger: silent })
const feed = new SharedEventFeed(MANAGEMENT_LIMITS, new ErrorBoundary(silent))

beforeEach(() => void vi.useFakeTimers())

afterEach(() => {
  feed.end('the test is over')
  vi.useRealTimers()
})

/** Where a host would write to a socket. */
class Reader implements Subscriber {
  readonly subscription = { topic: 'all', types: undefined, medium: 'webSocket' } as const
  readonly gaps: number[] = []
  snapshots = 0

  readonly medium: Medium = {
    broadcast: ({ subscribers }, texts) => {
      expect([...subscribers]).toEqual([this])
      this.gaps.push(...texts.map((text) => JSON.parse(text).gapMs))
    },
  }

  begin(): void {
    this.snapshots += 1
  }

  backlogBytes(): number {
    return 0
  }

  beat(): void {}
  end(): void {}
}

it('stops with the last subscriber, and restarts for the next', () => {
  const channel = diagnostics.channel(EVENT_CHANNEL)
  const others = channel.hasSubscribers
  for (const round of [1, 2, 3]) {
    const reader = new Reader()
    const late = new Reader()
    feed.add(reader, UID, '{}')
    hub.publish({ type: 'selfPaused', gapMs: round })
    // What has happened by now goes to the others first, and is in the snapshot of this one.
    feed.add(late, UID, '{}')
    feed.remove(late)
    feed.remove(late)
    expect([reader.snapshots, reader.gaps, late.gaps]).toEqual([1, [round], []])
    hub.publish({ type: 'selfPaused', gapMs: -round })
    // Flushed to the remaining subscribers before the next one is added.
    feed.add(late, UID, '{}')
    feed.remove(late)
    expect([reader.gaps, late.gaps]).toEqual([[round, -round], []])
    feed.remove(reader)
    expect([feed.size, channel.hasSubscribers, vi.getTimerCount()]).toEqual([0, others, 0])
    hub.publish({ type: 'selfPaused', gapMs: 99 })
  }
  expect(feed.counters()).toEqual({ eventsTold: 6, subscribersCutOff: 0 })
})
