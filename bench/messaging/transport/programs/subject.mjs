// The node under test: `subject.mjs [TRANSPORT] [tls]`. Answers each command on stdin with a JSON line.
//   block MS               answers, then blocks the event loop
//   found                  forms a cluster on the same event loop, and answers with its address
//   busy SECONDS           keeps the event loop 80% busy, in bursts of 50 to 200 ms
//   flood ADDRESS SECONDS  saturates both lanes
//   interval MS            starts a setInterval and records its jitter
//   deviations             p50, p99 and maximum of that jitter, in ms
//   counts                 messages and bytes received, and RSS after garbage collection
import { createInterface } from 'node:readline'
import { createTransport, joinCluster, manual } from '../../../../dist/entries/index.js'
import { median, percentile } from '../../../lib/statistics.mjs'
import { certificates } from '../certificates.mjs'

const BURST_MIN_MS = 50
const BURST_MAX_MS = 200
const BUSY_SHARE = 0.8
const ORDINARY_BYTES = 1024
const LARGE_BYTES = 1024 * 1024
/** Keeps idle lanes open while their memory is measured. */
const LANE_IDLE_MS = 3_600_000

process.stdin.once('end', () => process.exit(0))
const options = {
  listen: '127.0.0.1:0',
  transport: process.argv[2] ?? 'native',
  tls: process.argv[3] === 'tls' ? certificates() : undefined,
  unixSockets: false,
}
const transport = await createTransport({ ...options, messaging: { laneIdleMs: LANE_IDLE_MS } })
const counts = { messages: 0, bytes: 0 }
transport.handle('flood', (bytes) => {
  counts.messages += 1
  counts.bytes += bytes.length
})
transport.handle('echo', (bytes) => bytes)
const deviations = []
say({ ready: `${transport.address.host}:${transport.address.port}` })

const commands = {
  block: (ms) => {
    say({ blocking: true })
    setImmediate(spin, ms)
  },
  found: async () => {
    const { self } = await joinCluster({ ...options, name: 'bench', downing: manual() })
    say({ member: `${self.address.host}:${self.address.port}` })
  },
  busy: (seconds) => {
    const end = performance.now() + seconds * 1000
    const burst = () => {
      if (performance.now() > end) return
      const ms = BURST_MIN_MS + Math.random() * (BURST_MAX_MS - BURST_MIN_MS)
      spin(ms)
      setTimeout(burst, ms * (1 / BUSY_SHARE - 1))
    }
    setImmediate(burst)
    say({ busy: true })
  },
  flood: (address, seconds) => {
    const end = performance.now() + seconds * 1000
    void flood(address, 'ordinary', ORDINARY_BYTES, 100, end)
    void flood(address, 'large', LARGE_BYTES, 2, end)
    say({ flooding: true })
  },
  interval: (ms) => {
    let last = performance.now()
    setInterval(() => {
      const now = performance.now()
      deviations.push(Math.abs(now - last - ms))
      last = now
    }, Number(ms))
    say({ started: true })
  },
  deviations: () => {
    const samples = deviations.splice(0)
    say({
      count: samples.length,
      p50Ms: median(samples),
      p99Ms: percentile(samples, 0.99),
      maxMs: percentile(samples, 1),
    })
  },
  counts: () => {
    globalThis.gc?.()
    say({ ...counts, rssBytes: process.memoryUsage.rss() })
  },
}

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...words] = line.split(' ')
  if (commands[command] === undefined) break
  commands[command](...words)
}
process.exit(0)

async function flood(address, lane, bytes, burst, end) {
  const body = new Uint8Array(bytes).fill(0x5a)
  const peer = transport.peer(address)
  while (performance.now() < end) {
    let room = true
    try {
      for (let i = 0; i < burst && room; i += 1) room = peer.send('flood', body, { lane })
    } catch (error) {
      if (error.code !== 'ERR_SKEIN_OUTBOX_FULL') throw error
      room = false
    }
    await (room ? new Promise(setImmediate) : peer.drain())
  }
}

function spin(ms) {
  const end = performance.now() + Number(ms)
  while (performance.now() < end);
}

function say(value) {
  process.stdout.write(`${JSON.stringify(value)}\n`)
}
