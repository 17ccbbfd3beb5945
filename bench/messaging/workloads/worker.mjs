// One end of a workload: the client if the settings have an address, and otherwise the server.
import { serve } from '../../lib/serve.mjs'

const settings = JSON.parse(process.argv[2])
const { address, heapMb, inFlight, batch, bytes, lines } = settings
const stack = await import(settings.stack === 'skein' ? './skein.mjs' : './baselines.mjs')

// A full garbage collection takes longer with more live objects, and large buffers trigger it.
globalThis.liveObjects = Array.from({ length: 10_000 * heapMb }, (_, n) => ({ n, label: `object-${n}` }))

function cpuMicros() {
  const { user, system } = process.cpuUsage()
  return user + system
}

function isRight(response) {
  if (batch) return true
  if (bytes) return response.length === bytes && response[bytes - 1] === 1
  return lines === 1 ? response.total === 1350 : response.lines.length === lines
}

/** Runs a closed loop of `inFlight` callers. */
async function measure(operation, durationMs) {
  let [operations, isOver] = [0, false]
  setTimeout(() => {
    isOver = true
  }, durationMs)
  async function caller() {
    while (!isOver) if (!isRight(await operation(operations++))) throw new Error('wrong response')
  }
  const [startMs, cpuBefore] = [performance.now(), cpuMicros()]
  await Promise.all(Array.from({ length: inFlight }, caller))
  const count = operations * (batch ?? 1)
  return { count, perSecond: (1000 * count) / (performance.now() - startMs), cpu: cpuMicros() - cpuBefore }
}

// Run the exit handlers, one of which stops nats-server.
process.on('SIGTERM', () => process.exit())

if (address === undefined) serve({ cpuMicros }, await stack.serve(settings))
else {
  const operation = await stack.connect(address, settings)
  await operation(0)
  serve({ measure: (durationMs) => measure(operation, durationMs) })
}
