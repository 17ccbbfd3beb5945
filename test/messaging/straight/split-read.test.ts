/** A read of several calls on a staged socket: which of them stay on the straight path, and how they are answered. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { deadlineOf } from '../../../src/messaging/message-context.js'
import { DATA_LIMITS } from '../../../src/transport/limits.js'
import { BODY_AT, DataFlag, DataKind, FLAGS_AT } from '../../../src/wire/data-frame.js'
import { Rig, TOPIC, TYPED } from './straight-rig.js'
import { framesOf, type Passes, withStraightPath } from './straight-support.js'

const { straightCallsMax: CALLS_MAX } = DATA_LIMITS

class SplitRig extends Rig {
  /** Each write as text. An ack has the number of frames that it covers since `watch`. */
  readonly writes: string[] = []

  watch(): void {
    const { frames } = this.lane.incoming
    const textOf = ({ kind, bytes }: ReturnType<typeof framesOf>[number]) => {
      if (kind !== DataKind.ack) return kind === DataKind.response ? 'response' : 'other'
      const isLate = bytes[FLAGS_AT] === DataFlag.lateAcks
      return `${isLate ? 'lateAck' : 'ack'}${bytes.readUInt32LE(BODY_AT + 8) - frames}`
    }
    this.onWrite = (bytes) => this.writes.push(framesOf(bytes).map(textOf).join(' '))
  }

  readRequests(...topics: number[]): void {
    this.read(...topics.map((topic) => this.request({ topic })))
  }

  count(what: string): number {
    return (this.log as string[][]).filter((entry) => entry[1]!.startsWith(what)).length
  }
}

function onRig(name: string, script: (rig: SplitRig, passes: Passes) => Promise<void>): void {
  it(name, () =>
    withStraightPath(true, async (passes) => {
      const rig = new SplitRig({ isStaged: true }, passes)
      await rig.warmUp()
      // As on the addon, all calls of a read get the time of that read.
      Object.defineProperty(rig.lane.owner, 'hasSystemClock', { value: true })
      rig.watch()
      await script(rig, passes)
    }),
  )
}

describe('a split read', () => {
  onRig('starts its handlers in one callback, each with its own headers', async (rig, passes) => {
    rig.read(rig.headers(), rig.request(), rig.ack(), rig.request())
    expect([passes.read, rig.count('handle echo')]).toEqual([2, 2])
    expect(rig.log.map((entry) => JSON.stringify(entry).includes('value'))).toEqual([true, false])
  })

  onRig('leaves the calls beyond its bound to the general path', async (rig, passes) => {
    rig.readRequests(...Array<number>(CALLS_MAX + 2).fill(TOPIC.sync))
    expect([passes.read, rig.count('handle sync')]).toEqual([CALLS_MAX, CALLS_MAX + 2])
  })

  onRig('leaves everything from another frame on to the general path', async (rig, passes) => {
    rig.read(rig.request(), rig.request(), rig.message(), rig.request())
    expect([passes.read, rig.count('handle'), rig.count('left')]).toEqual([2, 4, 0])
  })

  onRig('leaves an incomplete call unconsumed', async (rig, passes) => {
    rig.read(rig.request(), rig.request({ body: 'abc' }).subarray(0, -1))
    expect([passes.read, rig.log.at(-1)]).toEqual([1, [expect.anything(), 'left', BODY_AT + 2]])
  })

  onRig('that starts with a response leaves a request to the general path', async (rig, passes) => {
    for (const _ of [1, 2]) rig.ask()
    await rig.pass(1)
    rig.read(rig.response(), rig.response(), rig.request())
    await rig.pass(1)
    expect([passes.read, rig.count('resolved'), rig.count('handle')]).toEqual([2, 2, 1])
  })

  onRig('leaves an incomplete ack unconsumed', async (rig, passes) => {
    rig.read(rig.request(), rig.ack().subarray(0, BODY_AT))
    expect([passes.read, rig.log.at(-1)]).toEqual([1, [expect.anything(), 'left', BODY_AT]])
  })

  onRig("that starts with a response confines a handler's `enterWith`", async (rig) => {
    const tenant = new AsyncLocalStorage<string>()
    onTestFinished(() => tenant.disable())
    rig.ask()
    await rig.pass(1)
    rig.duringSync = () => tenant.enterWith('handler')
    rig.read(rig.response(), rig.request({ topic: TOPIC.sync }))
    expect([rig.count('handle'), tenant.getStore()]).toEqual([1, undefined])
  })

  onRig('counts each timeout from the read, on both paths', async (rig) => {
    const deadlines: unknown[] = []
    rig.api.handle(TYPED, (_, context) => {
      deadlines.push(deadlineOf(context))
      rig.self.node.busyMs += 2
    })
    const typed = () => rig.request({ topic: TOPIC.typed })
    rig.read(typed(), typed(), rig.message(), typed())
    expect(deadlines).toEqual(Array(3).fill(deadlines[0]))
  })
})

describe('the rest of a split read', () => {
  onRig('is discarded if a handler closes the socket', async (rig) => {
    rig.duringSync = () => rig.lane.drop()
    rig.readRequests(TOPIC.sync, TOPIC.sync)
    expect([rig.count('handle'), rig.count('left')]).toEqual([1, 0])
  })

  onRig('closes the socket if a handler detaches it', async (rig) => {
    const bytes = new Uint8Array(Buffer.concat([1, 2].map(() => rig.request({ topic: TOPIC.sync }))))
    // The lane does not protect a buffer that has this mark already.
    Object.assign(bytes.buffer, { [Symbol.for('skein.isReused')]: false })
    rig.duringSync = () => structuredClone(bytes, { transfer: [bytes.buffer] })
    rig.sockets.ordinary.handler.onData(bytes, 0, bytes.length)
    expect([rig.count('handle'), rig.lane.socket === undefined]).toEqual([1, true])
  })

  onRig("is queued once the turn's time is spent", async (rig) => {
    rig.readRequests(TOPIC.slow, TOPIC.slow)
    expect(rig.count('handle')).toBe(1)
    await rig.pass(100)
    expect(rig.count('handle')).toBe(2)
  })
})

describe('the responses to a split read', () => {
  onRig('share a write, whose last ack covers the last request', async (rig) => {
    rig.readRequests(TOPIC.echo, TOPIC.echo, TOPIC.echo)
    await rig.pass(100)
    expect(rig.writes).toEqual(['response lateAck2 response lateAck2 response lateAck3'])
    expect(rig.lane.outbox.awaitsAck).toBe(false)
  })

  onRig('share a write and one ack after the general path has taken over', async (rig) => {
    rig.read(rig.request(), rig.message(), rig.request())
    await rig.pass(100)
    expect(rig.writes).toEqual(['response response lateAck3'])
  })

  onRig('leave with the last of them', async (rig) => {
    const post = vi.spyOn(rig.lane.staged!, 'post')
    rig.readRequests(TOPIC.echo, TOPIC.echo)
    await rig.pass(1)
    expect(post.mock.calls.map(([, isGathered]) => isGathered)).toEqual([true, false])
  })

  onRig('of synchronous handlers leave before any microtask', async (rig) => {
    rig.readRequests(TOPIC.sync, TOPIC.sync)
    expect(rig.writes).toEqual(['response lateAck1 response lateAck2'])
  })

  onRig('do not wait for a slow handler, whose request gets a delayed ack', async (rig) => {
    rig.readRequests(TOPIC.hold, TOPIC.echo)
    await rig.pass(1)
    expect(rig.writes).toEqual(['response lateAck1'])
    await rig.pass(100)
    expect(rig.writes).toEqual(['response lateAck1', 'ack2'])
  })

  onRig('acknowledge all of it if a response came last', async (rig) => {
    rig.ask()
    await rig.pass(1)
    rig.writes.length = 0
    rig.read(rig.request(), rig.request(), rig.response(), rig.ack())
    await rig.pass(1)
    expect(rig.writes).toEqual(['response lateAck3 response'])
  })

  onRig('need no further ack if a response lies between the requests', async (rig) => {
    rig.ask()
    await rig.pass(1)
    rig.writes.length = 0
    rig.read(rig.request(), rig.response(), rig.ack(), rig.request())
    await rig.pass(100)
    expect(rig.writes).toEqual(['response lateAck2 response lateAck3'])
  })
})

describe('the responses that a split read gathers', () => {
  onRig("do not include a handler's own request", async (rig) => {
    rig.duringSync = () => rig.ask()
    rig.readRequests(TOPIC.echo, TOPIC.sync)
    await rig.pass(1)
    expect(rig.writes).toEqual(['other ack2 response', 'response'])
  })

  onRig("do not include another lane's response, which carries its whole ack", async (rig, passes) => {
    const other = new SplitRig({ isStaged: true }, passes)
    await other.warmUp()
    other.watch()
    other.readRequests(TOPIC.hold)
    await other.pass(1)
    rig.duringSync = () => other.release()
    rig.readRequests(TOPIC.hold, TOPIC.hold, TOPIC.sync)
    await rig.pass(1)
    expect(other.writes).toEqual(['response lateAck1'])
  })
})

onRig('the response of a synchronous handler to a lone call leaves before any microtask', async (rig) => {
  rig.readRequests(TOPIC.sync)
  expect(rig.writes).toEqual(['response lateAck1'])
})

const held = (count: number) => Array<number>(count).fill(TOPIC.hold)

describe('the async handlers of a split read', () => {
  onRig('count towards the batch if the general path continues the read', async (rig) => {
    const requests = (count: number) => held(count).map((topic) => rig.request({ topic }))
    rig.read(...requests(4), rig.message(), ...requests(12))
    expect(rig.count('handle hold')).toBe(8)
  })

  onRig('are charged only once for a long read that the general path has continued', async (rig) => {
    const requests = (count: number) => held(count).map((topic) => rig.request({ topic }))
    rig.read(...requests(1), rig.message(), ...requests(7))
    rig.self.node.busyMs += 16
    await rig.pass(1)
    rig.lane.onLongRead()
    await rig.pass(1)
    rig.readRequests(...held(8))
    expect(rig.count('handle hold')).toBe(8 + 5)
  })

  onRig('do not count towards the batch of a later read on the general path', async (rig) => {
    rig.readRequests(...held(3))
    await rig.pass(1)
    rig.read(rig.message(), ...held(8).map((topic) => rig.request({ topic })))
    expect(rig.count('handle hold')).toBe(3 + 8)
  })

  onRig('start eight in a row, and more after a quick batch', async (rig) => {
    rig.readRequests(...held(12))
    expect(rig.count('handle')).toBe(8)
    await rig.pass(1)
    rig.readRequests(...held(12))
    expect(rig.count('handle')).toBe(24)
  })

  for (const count of [1, 2, 4])
    onRig(`start fewer in a row after a long read of ${count}`, async (rig) => {
      rig.readRequests(...held(count))
      rig.self.node.busyMs += 10 * count + 1
      rig.lane.onLongRead()
      await rig.pass(100)
      rig.readRequests(...held(3))
      expect(rig.count('handle')).toBe(count + 1)
    })
})

describe('the async handlers of a long split read', () => {
  /** Reads the topics, whose continuations take `ms`. Returns how many of eight `hold` handlers then start in a row. */
  async function rowAfter(rig: SplitRig, topics: number[], ms: number): Promise<number> {
    rig.readRequests(...topics)
    rig.self.node.busyMs += ms
    await rig.pass(1)
    rig.lane.onLongRead()
    rig.log.length = 0
    rig.readRequests(...held(8))
    return rig.count('handle')
  }

  for (const [count, row] of [
    [4, 2],
    [6, 3],
  ] as const)
    onRig(`share the time of a read of ${count}`, async (rig) => {
      expect(await rowAfter(rig, held(count), 20)).toBe(row)
    })

  onRig('are not charged for a later read of another topic', async (rig) => {
    rig.readRequests(...held(3))
    await rig.pass(1)
    expect(await rowAfter(rig, [TOPIC.echo], 20)).toBe(8)
  })

  onRig('count after a shorter read than the one before', async (rig) => {
    rig.readRequests(TOPIC.echo, TOPIC.echo)
    await rig.pass(1)
    expect(await rowAfter(rig, held(1), 20)).toBe(1)
  })

  onRig('are timed from the read', async (rig) => {
    rig.duringSync = () => {
      rig.self.node.busyMs += 8
    }
    expect(await rowAfter(rig, [...held(4), TOPIC.sync, TOPIC.hold], 8)).toBe(4)
  })
})
