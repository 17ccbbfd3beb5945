/** An overloaded node keeps reading, so that it sees cancellations and skips expired requests. */
import { describe, expect, it } from 'vitest'
import { MESSAGING_LIMITS } from '../../src/messaging/limits.js'
import { Backlog, type WaitingRequest } from '../../src/messaging/requests/backlog.js'
import { LaneWorld } from '../transport/data/lane-world.js'
import { addEndpoint, bytesOf, eventsOf, textOf } from './endpoint-world.js'

const { backlogRequestsMax, backlogBytesMax, backlogTurnMs, backlogSampleMs } = MESSAGING_LIMITS

/** Each socket read holds a dozen requests, fewer than can expire while they are handled. */
function pair(handledInMs: number) {
  const world = new LaneWorld()
  world.prepare = (socket) => {
    socket.pieces = (count) => Math.min(count, 400)
  }
  const [a, b] = [addEndpoint(world, 0), addEndpoint(world, 1)]
  const handled: string[] = []
  b.endpoint.topics.handle('work', (bytes) => {
    handled.push(textOf(bytes))
    b.node.busyMs += handledInMs
    return bytes
  })
  const ask = (text: string, timeoutMs = 10_000, signal?: AbortSignal) =>
    a
      .to(b)
      .request('work', bytesOf(text), { timeoutMs, signal })
      .then(textOf, ({ code }) => code as string)
  return { world, a, b, handled, ask }
}

const crowd = (count: number, ask: (text: string) => Promise<string>) =>
  Array.from({ length: count }, (_, index) => ask(`${index}`))

/** Keeps the node busy until its requests wait. */
async function untilBehind({ world, b, ask }: ReturnType<typeof pair>): Promise<void> {
  void crowd(40, ask)
  await world.until(() => b.endpoint.backlog.isOpen, 'a busy loop')
}

describe('requests for a slow handler', () => {
  it('are skipped once expired, even with small reads and in a second burst', async () => {
    const { world, b, handled, ask } = pair(20)
    for (const _ of [1, 2]) {
      handled.length = 0
      await world.settle(Promise.all(crowd(500, (text) => ask(text, 300))))
      expect(handled.length).toBeGreaterThanOrEqual(15)
      expect(handled.length).toBeLessThan(60)
      expect(await world.settle(ask('fresh'))).toBe('fresh')
      expect(b.endpoint.backlog.isOpen).toBe(false)
      await world.pass(2000)
    }
    const told = eventsOf(b, 'deadLetter').reduce((sum, { count }) => sum + count, 0)
    expect(told).toBe(b.endpoint.counters.requestsExpired)
  })

  it('are all answered, in order, when there is time', async () => {
    const { world, handled, ask } = pair(20)
    const texts = Array.from({ length: 300 }, (_, index) => `${index}`)
    expect(await world.settle(Promise.all(crowd(300, (text) => ask(text, 60_000))))).toEqual(texts)
    expect(handled).toEqual(texts)
  })

  it('are dropped when canceled or when their sender is gone', async () => {
    const made = pair(20)
    const { world, a, b, handled, ask } = made
    await untilBehind(made)
    const giveUp = new AbortController()
    const asked = ask('given up', 10_000, giveUp.signal)
    giveUp.abort()
    expect(await asked).toBe('ERR_SKEIN_ABORTED')
    await world.until(() => !b.endpoint.backlog.isOpen, 'an end')
    expect(handled).toHaveLength(40)
    expect(b.endpoint.counters.requestsExpired).toBe(1)

    await untilBehind(made)
    const before = handled.length
    b.endpoint.plane.endPeer(a.node.uid, 'left')
    await world.pass(1000)
    expect(handled).toHaveLength(before)
    expect(b.endpoint.backlog.isOpen).toBe(false)
  })

  it('run before a later message, and count as unanswered until then', async () => {
    const made = pair(20)
    const { world, a, b, handled } = made
    b.endpoint.topics.handle('note', () => void handled.push('note'))
    await untilBehind(made)
    expect(new Set(b.endpoint.owed())).toEqual(new Set(['work']))
    a.to(b).send('note', bytesOf(''))
    await world.until(() => handled.includes('note'), 'the message')
    expect(handled.indexOf('note')).toBe(40)
    expect(b.endpoint.owed()).toEqual([])
  })

  it('are not queued if handlers are fast', async () => {
    const made = pair(0.01)
    const { world, b, ask } = made
    let wasOpen = false
    b.endpoint.topics.handle('look', (bytes) => {
      wasOpen ||= b.endpoint.backlog.isOpen
      return bytes
    })
    await world.settle(Promise.all(crowd(5000, ask)))
    await world.settle(made.a.to(b).request('look', bytesOf('')))
    expect(wasOpen).toBe(false)
  })
})

describe('a backlog', () => {
  const make = () => {
    const turns: (() => void)[] = []
    const world = { nowMs: 0 }
    const backlog = new Backlog(() => world.nowMs, {
      idleMs: () => 0,
      nextTurn: (task) => void turns.push(task),
    })
    backlog.sample(0, 0)
    backlog.sample(backlogSampleMs, 1)
    const ran: number[] = []
    const add = (id: number, length = 1) => {
      const request: WaitingRequest = { bytes: new Uint8Array(length), run: () => ran.push(id) > 0 }
      backlog.add(request)
      return request
    }
    const turn = () => turns.shift()?.()
    return { backlog, ran, add, turn, turns, world }
  }

  it('runs its oldest requests when it reaches its count or byte limit', () => {
    const { backlog, ran, add, turn } = make()
    for (const round of [1, 2]) {
      ran.length = 0
      for (let id = 0; id < backlogRequestsMax; id += 1) add(id)
      expect(ran, `round ${round}`).toEqual([])
      add(backlogRequestsMax)
      expect(ran).toEqual([0])
      while (backlog.isOpen) turn()
      expect(ran).toHaveLength(backlogRequestsMax + 1)
      expect(ran.at(-1)).toBe(backlogRequestsMax)

      backlog.sample(2 * round * backlogSampleMs, 1)
      ran.length = 0
      add(1, backlogBytesMax - 1)
      add(2, 1)
      expect(ran).toEqual([])
      add(3, 1)
      expect(ran).toEqual([1])
      while (backlog.isOpen) turn()
      backlog.sample((2 * round + 1) * backlogSampleMs, 1)
    }
  })

  it('accepts a single request above its byte limit', () => {
    const { ran, add, turn } = make()
    add(1, 2 * backlogBytesMax)
    add(2)
    expect(ran).toEqual([1])
    turn()
    expect(ran).toEqual([1, 2])
  })

  it('frees the space of canceled requests and skips them', () => {
    const { backlog, ran, add, turn } = make()
    const first = add(1, backlogBytesMax)
    expect(backlog.take(first)).toHaveLength(backlogBytesMax)
    expect(backlog.take(first)).toBeUndefined()
    add(2, backlogBytesMax)
    expect(ran).toEqual([])
    turn()
    expect(ran).toEqual([2])
  })

  it('grows its batch after short iterations and shrinks it after long ones', () => {
    const { ran, add, turn, turns, world } = make()
    for (const round of [1, 2]) {
      ran.length = 0
      for (let id = 0; id < 100; id += 1) add(id)
      const counts: number[] = []
      for (const tookMs of [1, 1, 3, 2, 1]) {
        expect(turns).toHaveLength(1)
        const before = ran.length
        turn()
        counts.push(ran.length - before)
        world.nowMs += tookMs * backlogTurnMs - 1
      }
      expect(counts, `round ${round}`).toEqual([8, 16, 32, 16, 16])
      while (turns.length > 0) turn()
      expect(ran).toHaveLength(100)
    }
  })
})
