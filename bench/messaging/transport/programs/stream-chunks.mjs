// Compares a stream of small chunks with the same data as messages. Both ends run in this process, over TCP.
import { createTransport } from '../../../../dist/entries/index.js'
import { median } from '../../../lib/statistics.mjs'
import { readArguments, report, runProgram } from './program.mjs'

/** Chunks per reading of the clock. */
const BURST = 1000

async function* chunksUntil(chunk, endMs) {
  while (performance.now() < endMs) for (let left = BURST; left > 0; left -= 1) yield chunk
}

async function stream(peer, chunk, endMs) {
  for await (const _ of peer.stream('chunks', chunksUntil(chunk, endMs)));
}

/** Isolates the cost of an asynchronous source: one promise per chunk. */
async function sendFromSource(peer, chunk, endMs) {
  for await (const each of chunksUntil(chunk, endMs)) if (!peer.send('chunk', each)) await peer.drain()
}

async function send(peer, chunk, endMs) {
  while (performance.now() < endMs) {
    for (let left = BURST; left > 0; left -= 1) if (!peer.send('chunk', chunk)) await peer.drain()
    await new Promise(setImmediate)
  }
}

async function pairOn(transport) {
  const start = () => createTransport({ listen: '127.0.0.1:0', transport, unixSockets: false })
  const [from, to] = [await start(), await start()]
  let bytes = 0
  to.handle('chunk', ({ length }) => {
    bytes += length
  })
  to.handleStream('chunks', async (chunks) => {
    for await (const { length } of chunks) bytes += length
  })
  to.handle('behind', () => {})
  const peer = from.peer(to.address)
  /** Returns MB/s, timed until the receiver has everything. */
  return async (way, chunk, seconds) => {
    const [before, beganMs] = [bytes, performance.now()]
    await way(peer, chunk, beganMs + seconds * 1000)
    await peer.request('behind', '')
    return (bytes - before) / 1000 / (performance.now() - beganMs)
  }
}

runProgram('stream-chunks', async (argv) => {
  const options = readArguments(argv, { bytes: 100, rounds: 7, seconds: 0.5 })
  const chunk = new Uint8Array(options.bytes)
  const [native, net] = [await pairOn('native'), await pairOn('net')]
  const ways = {
    stream: [native, stream],
    send: [native, send],
    sendFromSource: [native, sendFromSource],
    streamOnNet: [net, stream],
  }
  const runs = Object.fromEntries(Object.keys(ways).map((name) => [name, []]))
  // Round 0 warms up.
  for (let round = 0; round <= options.rounds; round += 1) {
    for (const [name, [measure, way]] of Object.entries(ways)) {
      const rate = await measure(way, chunk, options.seconds)
      if (round > 0) runs[name].push(rate)
    }
  }
  const rateOf = (name) =>
    `${median(runs[name]).toFixed(0)} (${Math.min(...runs[name]).toFixed(0)} to ${Math.max(...runs[name]).toFixed(0)})`
  const beside = (name, what) => ({
    what: `time of a stream of ${options.bytes} B chunks to ${what}`,
    value: median(runs[name].map((rate, round) => rate / runs.stream[round])),
    unit: `times; ${rateOf('stream')} and ${rateOf(name)} MB/s`,
    max: 1,
  })
  report('stream-chunks', options.json, { ...options, megabytesPerSecond: runs }, [
    beside('send', 'send'),
    beside('sendFromSource', 'send from its source'),
    beside('streamOnNet', 'one on net'),
  ])
})
