// One end of a measured stack: the client if the settings have an address, and otherwise the server.
import { serve } from '../../lib/serve.mjs'
import { percentile } from '../../lib/statistics.mjs'
import { orderOf, STACKS } from './stacks.mjs'

/** Under load, only one request in this many reads the clock, which would otherwise be a visible cost. */
const SAMPLE_EVERY = 17

const settings = JSON.parse(process.argv[2])
const stack = STACKS[settings.stack]
const payload = settings.bytes && new Uint8Array(settings.bytes)

function cpuMicros() {
  const { user, system } = process.cpuUsage()
  return user + system
}

/** Runs a closed loop of `inFlight` callers, and checks every response. */
async function measure(request, inFlight, durationMs) {
  const micros = []
  const startMs = performance.now()
  let nowMs = startMs
  let count = 0
  async function caller() {
    while (nowMs - startMs < durationMs) {
      const sentMs = count++ % SAMPLE_EVERY === 0 || inFlight === 1 ? performance.now() : 0
      const sent = payload ?? orderOf(count)
      const response = await request(sent)
      if (payload ? response.length !== sent.length : response.total !== 1350)
        throw new Error('wrong response')
      if (sentMs === 0) continue
      nowMs = performance.now()
      micros.push(1000 * (nowMs - sentMs))
    }
  }
  const cpuBefore = cpuMicros()
  await Promise.all(Array.from({ length: inFlight }, caller))
  const perSecond = (1000 * count) / (performance.now() - startMs)
  return {
    count,
    perSecond,
    clientCpu: cpuMicros() - cpuBefore,
    p50: percentile(micros, 0.5),
    p99: percentile(micros, 0.99),
  }
}

// Run the exit handlers, one of which stops nats-server.
process.on('SIGTERM', () => process.exit())

if (settings.address === undefined) serve({ cpuMicros }, (await stack.serve(settings)).address)
else {
  const request = await stack.connect(settings.address, settings)
  serve({ measure: (inFlight, durationMs) => measure(request, inFlight, durationMs) })
}
