// One process of a measured stack: a worker, or the gateway that calls the workers.
import { setTimeout as sleep } from 'node:timers/promises'
import { serve } from '../../lib/serve.mjs'
import { orderOf } from '../rpc/stacks.mjs'
import { nowMicros, readArrivals } from './arrivals.mjs'
import { STACKS } from './stacks.mjs'

/** An open loop reports about this many latencies, evenly spaced. */
const SAMPLES_MAX = 20_000

const settings = JSON.parse(process.argv[2])
const stack = STACKS[settings.stack]

function check({ total }) {
  if (total !== 1350) throw new Error('wrong response')
}

/** Returns the latencies of `calls` calls, or of those that start within `durationMs`. */
async function closedLoop(request, { calls = Infinity, durationMs = Infinity, pauseMs = 0, inFlight = 1 }) {
  const micros = []
  const endMs = performance.now() + durationMs
  async function caller() {
    do {
      if (pauseMs > 0) await sleep(pauseMs)
      const sentMs = performance.now()
      check(await request(orderOf(micros.length)))
      micros.push(Math.round(1000 * (performance.now() - sentMs)))
    } while (micros.length < calls && performance.now() < endMs)
  }
  await Promise.all(Array.from({ length: inFlight }, caller))
  return micros
}

/** Makes a call for each of `count` arrivals. One that fails, or exceeds `inFlightMax`, has the latency null. */
function openLoop(request, count, inFlightMax) {
  const stride = Math.ceil(count / SAMPLES_MAX)
  const micros = []
  let [started, ended] = [0, 0]
  let finish
  const result = new Promise((resolve) => {
    finish = resolve
  })
  async function onArrival(atMicros) {
    const index = started++
    let quote
    try {
      if (started - ended <= inFlightMax) quote = await request(orderOf(index))
    } catch {
      // Overload is a result.
    }
    if (quote) check(quote)
    if (index % stride === 0) micros.push(quote ? Math.round(nowMicros() - atMicros) : null)
    if (++ended === count) finish(micros)
  }
  return { onArrival, result }
}

// Run the exit handlers, one of which stops nats-server.
process.on('SIGTERM', () => process.exit())

if (settings.isGateway) {
  const request = await stack.connect(settings)
  let open
  readArrivals(process.stdin, (atMicros) => open.onArrival(atMicros))
  serve({
    closedLoop: (pace) => closedLoop(request, pace),
    expectArrivals(count, inFlightMax) {
      open = openLoop(request, count, inFlightMax)
    },
    latencies: () => open.result,
  })
} else serve({}, await stack.serve(settings))
