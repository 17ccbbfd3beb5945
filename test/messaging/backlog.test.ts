/** An overloaded node keeps reading, so that it sees cancellations and skips expired requests. */
import { describe, expect, it } from 'vitest'
import { LaneWorld } from '../transport/data/lane-world.js'
import { addEndpoint, bytesOf, eventsOf, textOf } from './endpoint-world.js'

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
