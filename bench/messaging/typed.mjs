// Measures the overhead of typed messages, headers, interceptors and copied bytes over plain bytes,
// optionally against another checkout. Each case runs both ends in a separate process, so that cases share no
// JIT state. Rounds are interleaved.

import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { number, readFlags, usageError } from '../lib/flags.mjs'
import { startRemote } from '../lib/launch.mjs'
import { serve } from '../lib/serve.mjs'
import { rounded, spread } from '../lib/statistics.mjs'

const HELP = `usage: npm run bench -- typed [options]

  --with <checkout>  also measure plain requests and messages in this built checkout
  --only <text>      the cases with this in their name, and those that they are compared with
  --rounds <n>       of all cases, interleaved (default: 9)
  --turn-ms <ms>     duration of a case in each round (default: 150)
  --json             one JSON object per case
`
const IN_FLIGHT = 64
const WARM_UP_TURNS = 4
const LARGE_BYTES = 65_536
/** 100 bytes as JSON. */
const ORDER = {
  id: 'order-0123456789',
  customer: 'goose@example.com',
  cents: 1299,
  items: [1, 2, 3],
  paid: false,
}
const HEADERS = { traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01' }

/** `beside`: the case that it is compared with. */
const CASES = [
  { name: 'request' },
  { name: 'request, other checkout', beside: 'request', isOther: true },
  { name: 'request, JSON by hand', beside: 'request', byHand: true },
  { name: 'request, typed', beside: 'request', isTyped: true },
  { name: 'request, typed with zod', beside: 'request', isTyped: true, hasSchema: true },
  { name: 'request, a header', beside: 'request', options: { headers: HEADERS } },
  { name: 'request, an interceptor', beside: 'request', isIntercepted: true },
  { name: 'request, own bytes', beside: 'request', messaging: { lendBytes: false } },
  { name: 'send', isOneWay: true },
  { name: 'send, other checkout', beside: 'send', isOneWay: true, isOther: true },
  { name: 'send, own bytes', beside: 'send', isOneWay: true, messaging: { lendBytes: false } },
  { name: 'send 64 KiB', isOneWay: true, bytes: LARGE_BYTES },
  {
    name: 'send 64 KiB, own bytes',
    beside: 'send 64 KiB',
    isOneWay: true,
    bytes: LARGE_BYTES,
    messaging: { lendBytes: false },
  },
]

if (process.send !== undefined) await runCase(JSON.parse(process.argv[2]))
else await compare()

async function compare() {
  const flags = readFlags(
    process.argv.slice(2),
    {
      with: { type: 'string', default: '' },
      only: { type: 'string', default: '' },
      rounds: { type: 'string', default: '9' },
      'turn-ms': { type: 'string', default: '150' },
      json: { type: 'boolean', default: false },
    },
    HELP,
  )
  const rounds = number('rounds', flags.rounds, 1, 1000, true)
  const turnMs = number('turn-ms', flags['turn-ms'], 1, 60_000)
  const here = fileURLToPath(new URL('../..', import.meta.url))
  const asked = CASES.filter(
    ({ name, isOther }) => name.includes(flags.only) && (!isOther || flags.with !== ''),
  )
  if (asked.length === 0) usageError(`--only is "${flags.only}", and no case has that in its name`)
  const cases = CASES.filter((one) =>
    asked.some(({ name, beside }) => [name, beside].includes(one.name)),
  ).map((one) => {
    const checkout = one.isOther ? resolve(flags.with) : here
    if (!existsSync(join(checkout, 'dist/entries/index.js')))
      usageError(`${checkout} is not built: run npm run build there`)
    return { ...one, checkout }
  })
  const runs = []
  for (const one of cases) {
    const child = await startRemote(import.meta.url, one)
    runs.push({ ...one, child, turns: [] })
  }
  for (let round = -WARM_UP_TURNS; round < rounds; round += 1)
    for (const { child, turns } of round % 2 === 0 ? runs : runs.toReversed()) {
      const turn = await child.call('measure', turnMs)
      if (round >= 0) turns.push(turn)
    }
  for (const run of runs) {
    run.child.disconnect()
    const row = rowOf(
      run,
      runs.find(({ name }) => name === run.beside),
    )
    process.stdout.write(flags.json ? `${JSON.stringify(row)}\n` : lineOf(row))
  }
}

/** Ratios are taken within a round, so that background load cancels out. */
function rowOf({ name, turns }, beside) {
  const summary = (values) => spread(values.map(rounded))
  return {
    name,
    perSecond: summary(turns.map(({ perSecond }) => perSecond)),
    cpuUs: summary(turns.map(({ cpuUs }) => cpuUs)),
    ratio: beside && summary(turns.map(({ cpuUs }, round) => cpuUs / beside.turns[round].cpuUs)),
  }
}

function lineOf({ name, perSecond, cpuUs, ratio }) {
  const shown = ({ median, min, max }, unit) =>
    `${median.toFixed(2)} ${unit} (${min.toFixed(2)} to ${max.toFixed(2)})`
  const rate = `${perSecond.median.toFixed(0).padStart(8)} per second`
  return `${name.padEnd(26)}${rate}  ${shown(cpuUs, 'µs CPU').padEnd(44)}${ratio ? shown(ratio, 'times') : ''}\n`
}

/** Runs one case for the duration given by each message from the parent. */
async function runCase(one) {
  const skein = createRequire(join(one.checkout, 'package.json'))('skein')
  const start = () =>
    skein.createTransport({ listen: '127.0.0.1:0', unixSockets: false, messaging: one.messaging })
  const [a, b] = [await start(), await start()]
  if (one.isIntercepted) for (const end of [a, b]) end.use((_, next) => next())
  const peer = a.peer(b.address)
  const batch = one.isOneWay ? sending(one, peer, b) : await asking(one, skein, peer, b)
  const measure = async (turnMs) => {
    const [beganMs, began] = [performance.now(), process.cpuUsage()]
    let count = 0
    while (performance.now() - beganMs < turnMs) count += await batch()
    const { user, system } = process.cpuUsage(began)
    return { cpuUs: (user + system) / count, perSecond: (1000 * count) / (performance.now() - beganMs) }
  }
  serve({ measure })
}

function sending({ bytes = 100 }, peer, b) {
  const body = new Uint8Array(bytes)
  const count = Math.min(2048, 2 ** 20 / bytes)
  b.handle('t', () => {})
  return async () => {
    for (let sent = 1; sent < count; sent += 1) peer.send('t', body)
    // The response confirms that all earlier messages have arrived.
    await peer.request('t', body)
    return count
  }
}

async function asking({ isTyped, hasSchema, byHand, options }, skein, peer, b) {
  const shape = hasSchema ? orderSchema((await import('zod')).z) : undefined
  const topic = isTyped ? skein.message('t', { input: shape, output: shape }) : 't'
  const value = isTyped ? ORDER : Buffer.from(JSON.stringify(ORDER))
  b.handle(topic, byHand ? (bytes) => JSON.stringify(skein.json(bytes)) : (given) => given)
  const ask = byHand
    ? () => peer.request(topic, JSON.stringify(ORDER)).then(skein.json)
    : () => peer.request(topic, value, options)
  return async () => (await Promise.all(Array.from({ length: IN_FLIGHT }, ask))).length
}

function orderSchema(z) {
  const [text, whole] = [z.string(), z.number().int()]
  return z.object({ id: text, customer: text, cents: whole, items: z.array(whole), paid: z.boolean() })
}
