// Sends what is malformed, one connection for each, and tells how each kind ended. From an address of its own: requests are counted by it.
import { connect } from 'node:net'
import { HUGE, MALFORMED } from './malformed.mjs'

const { port, count, huge = 0, atOnce = 20, from } = JSON.parse(process.argv[2])

/** After that the attacker goes; a server may wait for the rest of what looks like half a request. */
const PATIENCE_MS = 250

function attack(bytes) {
  return new Promise((over) => {
    const socket = connect({ port, host: '127.0.0.1', localAddress: from })
    let answer = ''
    const timer = setTimeout(() => end('silence'), PATIENCE_MS)
    const end = (how) => {
      clearTimeout(timer)
      socket.destroy()
      const statuses = [...answer.matchAll(/^HTTP\/1\.1 (\d+)/gm)].map(([, status]) => status)
      over(statuses.length === 0 ? how : statuses.join())
    }
    socket.on('data', (chunk) => {
      answer += chunk.toString('latin1', 0, 200)
      // A WebSocket opens first; what follows decides.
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
process.send({ id: 1, outcomes, sent: kinds.length, tookMs: performance.now() - startedMs })
process.on('message', () => {})
process.on('disconnect', () => process.exit())
