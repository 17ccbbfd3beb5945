// Sends malformed requests to the benchmark's server, one per connection, and reports the outcomes by kind.
// Uses its own source address, because rate limits apply per address.
import { connect } from 'node:net'
import { HUGE, MALFORMED } from './malformed.mjs'

const { port, count, huge = 0, atOnce = 20, from } = JSON.parse(process.argv[2])

/** The client gives up after this time. A server may rightly wait for the rest of a partial request. */
const TIMEOUT_MS = 250

function attack(bytes) {
  return new Promise((over) => {
    const socket = connect({ port, host: '127.0.0.1', localAddress: from })
    let answer = ''
    const timer = setTimeout(() => end('silence'), TIMEOUT_MS)
    const end = (how) => {
      clearTimeout(timer)
      socket.destroy()
      const statuses = [...answer.matchAll(/^HTTP\/1\.1 (\d+)/gm)].map(([, status]) => status)
      over(statuses.length === 0 ? how : statuses.join())
    }
    socket.on('data', (chunk) => {
      answer += chunk.toString('latin1', 0, 200)
      // After a WebSocket upgrade, the outcome depends on the frames that follow.
      if (!answer.startsWith('HTTP/1.1 101')) setImmediate(end, 'answered')
    })
    socket.on('error', () => {})
    socket.on('close', () => end('closed'))
    socket.write(bytes)
  })
}

const kinds = [
  ...Array.from({ length: count }, (_, i) => Object.entries(MALFORMED)[i % Object.keys(MALFORMED).length]),
  ...Array.from({ length: huge }, (_, i) => Object.entries(HUGE)[i % Object.keys(HUGE).length]),
]
const outcomes = {}
let next = 0
async function attackOn() {
  while (next < kinds.length) {
    const [name, make] = kinds[next++]
    const outcome = await attack(make())
    outcomes[name] ??= {}
    outcomes[name][outcome] = (outcomes[name][outcome] ?? 0) + 1
  }
}
process.send({ ready: true })
const startedMs = performance.now()
await Promise.all(Array.from({ length: atOnce }, attackOn))
process.send({ outcomes, sent: kinds.length, tookMs: performance.now() - startedMs })
process.on('message', () => {})
process.on('disconnect', () => process.exit())
