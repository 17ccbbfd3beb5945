/**
 * Streams in which either side ends, throws, returns early or is canceled at any step. Each side learns the true
 * outcome once, and nothing stays open. `SKEIN_STREAM_SEEDS` sets the number of seeds.
 */
import { expect, it } from 'vitest'
import { pick, randomInteger } from '../../../src/base/time/random.js'
import { type Interceptor, message } from '../../../src/node/index.js'
import { TEST_SEED } from '../../support/seed.js'
import { addressOf, World } from '../instances/world.js'
import { ScriptedStream } from './scripted-stream.js'

const COUNT = Number(process.env['SKEIN_STREAM_SEEDS'] ?? 60)
const SEEDS = Array.from({ length: COUNT }, (_, at) => (TEST_SEED - 1) * 100_000 + at + 1)
const STREAMS = 8
const INTERCEPTORS: readonly Interceptor[] = [
  (_, next) => next(),
  async (_, next) => Promise.resolve().then(next),
]
const probe = message<void, string>('probe', { stream: 'server' })
const outcomes = new Set<string>()

it.each(SEEDS)('seed %i', async (seed) => {
  const world = new World(seed)
  const { random, time, network } = world
  const messaging = { streamsMax: STREAMS }
  const server = await world.start({ listen: addressOf('a'), messaging })
  const caller = await world.start({ listen: addressOf('b'), messaging })
  network.setLatency(server.address, caller.address, { minMs: 0.1, maxMs: pick(random, [0.2, 3, 20]) })
  if (random() < 0.6) server.use(pick(random, INTERCEPTORS))
  const peer = random() < 0.5 ? caller.peer(server.address) : caller.router([server.address])
  const streams = Array.from({ length: STREAMS }, (_, at) => new ScriptedStream(`t${at}`, time, random))
  for (const stream of streams) {
    stream.serve(server)
    time.schedule(randomInteger(random, 0, 100), () => void stream.call(peer))
  }
  await world.run(4000)
  for (const stream of streams) stream.release()
  await world.run(1000)
  for (const stream of streams) outcomes.add(stream.check())

  // A stream that either end still counts would leave no room for one of these.
  server.handleStream(probe, () => ['free'])
  const probes = streams.map(() => peer.stream(probe)[Symbol.asyncIterator]().next())
  expect((await world.settle(Promise.all(probes))).map(({ value }) => value)).toEqual(
    streams.map(() => 'free'),
  )
  expect((await world.settle(server.shutdown())).cutOff).toBeUndefined()
  await world.settle(caller.close())
})

it('has met every outcome', () => {
  expect([...outcomes]).toEqual(
    expect.arrayContaining(['done', 'left', 'HANDLER', 'SOURCE', 'ERR_SKEIN_ABORTED', 'ERR_SKEIN_TIMEOUT']),
  )
})
