/** Which requests of a task share a write on a staged socket. */
import { describe, expect, it, vi } from 'vitest'
import { Rig } from './straight-rig.js'
import { noPasses, type Passes, withStraightPath } from './straight-support.js'

function onRig(name: string, script: (rig: Rig, passes: Passes) => Promise<void>): void {
  it(name, () =>
    withStraightPath(true, async (passes) => {
      const rig = new Rig({ isStaged: true }, passes)
      await rig.warmUp()
      await script(rig, passes)
    }),
  )
}

/** Makes requests in one task, and answers them. Returns the number of frames in each of their writes. */
async function task(rig: Rig, count: number, during = () => {}): Promise<number[]> {
  rig.log.length = 0
  for (let index = 0; index < count; index += 1) rig.ask()
  during()
  await rig.pass(1)
  const writes = writesOf(rig)
  while (rig.asked.length > 0) rig.read(rig.response(), rig.ack())
  await rig.pass(100)
  return writes
}

function writesOf({ log }: Rig): number[] {
  const entries = (log as string[][]).map((entry) => entry[1]!.split(' '))
  return entries.filter(([what]) => what === 'write').map((words) => words.length - 1)
}

describe('the requests of one task', () => {
  onRig('share a write, from the second such task on also the first', async (rig, passes) => {
    expect(await task(rig, 3)).toEqual([1, 2])
    expect(await task(rig, 2)).toEqual([2])
    expect(passes.write).toBe(5)
  })

  onRig('take the general path from the 17th on, and still share the write', async (rig, passes) => {
    await task(rig, 18)
    rig.begin()
    expect(await task(rig, 18)).toEqual([18])
    expect(passes.write).toBe(16)
  })

  onRig('are written without a tick, unless one of them is queued', async (rig) => {
    await task(rig, 18)
    const defer = vi.spyOn(rig.endpoint, 'defer')
    rig.log.length = 0
    rig.ask()
    rig.ask()
    await undefined
    expect(writesOf(rig)).toEqual([2])
    expect(defer).not.toHaveBeenCalled()
  })

  onRig('encode their headers once', async (rig) => {
    await task(rig, 18)
    const get = vi.fn(() => 'value')
    const headers = Object.defineProperty({}, 'name', { get, enumerable: true })
    for (let index = 0; index < 18; index += 1) rig.ask('x', { headers })
    expect(get).toHaveBeenCalledTimes(18)
  })

  onRig(
    'fail as possibly handled if the link ends first, because the socket still sends them',
    async (rig) => {
      await task(rig, 2)
      const outcomes = [1, 2].map(() => rig.link.request('echo', 'x', undefined).catch((error) => error))
      rig.endpoint.plane.end(rig.link.association, 'peerReset')
      expect(rig.asked).toHaveLength(2)
      expect(await Promise.all(outcomes)).toMatchObject([{ maybeHandled: true }, { maybeHandled: true }])
    },
  )
})

it('the requests of one task need no ordinary lane', async () => {
  const rig = new Rig({ isStaged: true }, noPasses())
  rig.connect('large')
  rig.resume('large')
  for (const _ of [1, 2]) rig.ask('x', { lane: 'large', timeoutMs: 20 })
  await rig.pass(100)
  expect(rig.link.association.ordinary).toBeUndefined()
})

describe('the timeouts of requests that their socket holds for a turn', () => {
  /** Makes two requests in one task, of which one is queued. `during` runs once they are flushed. */
  async function timeouts(rig: Rig, during: () => unknown): Promise<number> {
    const before = rig.endpoint.counters.requestsTimedOut
    Object.assign(rig.sockets.ordinary, { waitsForTurn: true })
    for (const payload of ['x', 'x'.repeat(5000)]) rig.ask(payload, { timeoutMs: 300 })
    await rig.pass(0)
    await during()
    rig.read(rig.ack())
    Object.assign(rig.sockets.ordinary, { waitsForTurn: false })
    await rig.pass(150)
    rig.endpoint.plane.onDeadline()
    await rig.pass(50)
    const count = rig.endpoint.counters.requestsTimedOut - before
    while (rig.asked.length > 0) rig.read(rig.response(), rig.ack())
    await rig.pass(100)
    return count
  }

  onRig('start again after each such turn that blocks', async (rig) => {
    const block = () => {
      rig.self.node.busyMs += 250
    }
    expect([await timeouts(rig, block), await timeouts(rig, block)]).toEqual([0, 0])
  })

  onRig('run on while the socket holds the writes of later turns', async (rig) => {
    expect(await timeouts(rig, () => rig.pass(250))).toBe(2)
  })
})

describe('a lone request', () => {
  onRig('that is queued starts its timeout again if its task blocks', async (rig) => {
    // With another request open, it waits for the flush.
    rig.ask()
    await rig.pass(1)
    rig.ask('x'.repeat(5000), { timeoutMs: 300 })
    rig.self.node.busyMs += 250
    await rig.pass(150)
    rig.endpoint.plane.onDeadline()
    await rig.pass(50)
    expect(rig.endpoint.counters.requestsTimedOut).toBe(0)
  })
})

describe('a lone request after a task with several', () => {
  /** Runs tasks with so many requests each. Returns how many of ten lone requests then wait for their task's end. */
  async function waitingAfter(rig: Rig, counts: number[]): Promise<number> {
    for (const count of counts) await task(rig, count)
    const sendGathered = vi.spyOn(rig.lane.staged!, 'sendGathered')
    const writtenAtOnce: number[] = []
    for (let count = 0; count < 10; count += 1)
      expect(await task(rig, 1, () => writtenAtOnce.push(rig.asked.length))).toEqual([1])
    const waiting = writtenAtOnce.indexOf(1)
    expect(writtenAtOnce.slice(waiting)).not.toContain(0)
    expect(sendGathered).toHaveBeenCalledTimes(waiting)
    return waiting
  }
  const lone = (count: number) => Array<number>(count).fill(1)

  onRig('waits in one task after the first such task', async (rig) => {
    expect(await waitingAfter(rig, [2])).toBe(1)
  })

  onRig('waits in eight tasks after the second within eight', async (rig) => {
    expect(await waitingAfter(rig, [...lone(10), 2, ...lone(7), 2])).toBe(8)
  })

  onRig('waits in one task if the previous such task is older', async (rig) => {
    expect(await waitingAfter(rig, [2, 2, ...lone(8), 2])).toBe(1)
  })
})
