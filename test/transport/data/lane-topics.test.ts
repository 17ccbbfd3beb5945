/** Topic numbers are reassigned, so a lane can carry any number of distinct topics. */
import { describe, expect, it } from 'vitest'
import { DATA_LIMITS } from '../../../src/transport/limits.js'
import { LaneWorld } from './lane-world.js'
import { addPlane } from './plane-world.js'

const { topicsMax } = DATA_LIMITS
const NO_BYTES = new Uint8Array(0)
const jobs = (count: number, from = 0) => Array.from({ length: count }, (_, index) => `job.${from + index}`)

describe('a lane with more topics than numbers', () => {
  it('delivers each message under its own name, also after a reconnect', async () => {
    const world = new LaneWorld()
    const [a, b] = [addPlane(world, 0), addPlane(world, 1)]
    const topics = jobs(2 * topicsMax).flatMap((job) => [job, 'steady'])
    b.onReceived = ({ correlation }) => void (correlation === topicsMax && world.killLanes())
    world.prepare = (socket) => {
      socket.capacityBytes = 16 * 1024
    }
    for (const [index, topic] of topics.entries()) a.send(b, index, NO_BYTES, 'ordinary', topic)
    await world.pass(1000)
    expect(b.received.map(({ topic }) => topic)).toEqual(topics)
    expect([b.faults, a.laneTo(b).topicsOut!.numbers.size, world.lanes.length > 1]).toEqual([
      [],
      topicsMax,
      true,
    ])
  })

  it('names the right topic in each dead letter', async () => {
    const world = new LaneWorld()
    const [a, b] = [addPlane(world, 0), addPlane(world, 1)]
    for (const topic of jobs(topicsMax + 10)) a.send(b, 0, NO_BYTES, 'ordinary', topic)
    await world.pass(1000)
    world.cut(a.node, b.node)
    const lost = ['job.20', ...jobs(2 * topicsMax, 10_000), 'job.20']
    for (const topic of lost) a.send(b, 0, NO_BYTES, 'ordinary', topic)
    a.plane.end(a.to(b), 'left')
    expect(a.letters.map(({ topic }) => topic)).toEqual(lost)
  })
})
