// Measures the latency of a service at ordinary rates: a gateway calls three workers. It covers the first calls
// of new processes, one call at a time, and an open loop from 50 calls per second to saturation. The `http`
// suite measures the rate of the same service behind an HTTP server.
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { list, number, readFlags, usageError } from '../../lib/flags.mjs'
import { install } from '../../lib/install.mjs'
import { spread } from '../../lib/statistics.mjs'
import { certificates } from '../transport/certificates.mjs'
import { quantiles, startService } from './service.mjs'
import { closedTable, httpTable, openTable } from './tables.mjs'

const CASES = {
  skein: { name: 'skein', stack: 'skein' },
  'skein-tls': { name: 'skein, TLS', stack: 'skein', tls: true },
  net: { name: 'node:net', stack: 'net' },
  'net-turn': { name: 'node:net, one write per turn', stack: 'netPerTurn', isHttpOnly: true },
  nats: { name: 'nats.js', stack: 'nats' },
  grpc: { name: 'grpc-js', stack: 'grpc' },
  undici: { name: 'undici', stack: 'undici' },
}
const HELP = `usage: npm run bench -- service [options]

  --only <list>      ${Object.keys(CASES).join(', ')} (default: all)
  --suites <list>    latency, http (default: both)
  --checkout <path>  measure the skein of this built checkout
  --rounds <n>       interleaved rounds (default: 3)
  --turn-ms <ms>     duration of a stack's turn at a high rate; all other turns scale with it (default: 800)
  --json <file>      write all rows as JSON
  --plot <file>      write the plot as SVG

It needs nats-server and openssl on the PATH, and wrk for the http suite.
`
const flags = readFlags(
  process.argv.slice(2),
  {
    only: { type: 'string', default: Object.keys(CASES).join() },
    suites: { type: 'string', default: 'latency,http' },
    checkout: { type: 'string', default: fileURLToPath(new URL('../../..', import.meta.url)) },
    rounds: { type: 'string', default: '3' },
    'turn-ms': { type: 'string', default: '800' },
    json: { type: 'string' },
    plot: { type: 'string' },
  },
  HELP,
)
const cases = list('only', flags.only, Object.keys(CASES)).map((key) => CASES[key])
const suites = list('suites', flags.suites, ['latency', 'http'])
if (flags.plot && !suites.includes('latency')) usageError('--plot needs the latency suite')
const rounds = number('rounds', flags.rounds, 1, 100, true)
const turnMs = number('turn-ms', flags['turn-ms'], 10, 60_000)

const PACES = {
  firstCalls: { calls: 20, pauseMs: 5 },
  cold: { calls: Math.min(300, turnMs), pauseMs: 1 },
  backToBack: { durationMs: turnMs / 2 },
  everyMs: { durationMs: turnMs, pauseMs: 1 },
  every20Ms: { durationMs: 2 * turnMs, pauseMs: 20 },
}
const RATES = [50, 200, 500, 1000, 2000, 5000, 10_000, 20_000, 50_000, 100_000, 200_000, 500_000]
/** Low rates need longer turns for their p99. */
const TURNS_AT = { 50: 4, 200: 2 }
/** A stack is saturated once its median exceeds this, or more than 1% of its calls fail. */
const SATURATED_MICROS = 50_000
const SETTLE_MS = 500
const HTTP_CONNECTIONS = [4, 128]

const samples = []
async function measure(name, service, pace) {
  samples.push({ name, pace, ...(await service.closedLoop(PACES[pace])) })
}

/** Each round starts new processes. Returns those of the last round, except for the TLS case. */
async function measureNewProcesses() {
  const services = new Map()
  for (let round = 1; round <= rounds; round++)
    for (const { name, ...settings } of cases.filter(({ isHttpOnly }) => !isHttpOnly)) {
      const service = await startService({ ...settings, checkout: resolve(flags.checkout) })
      await sleep(SETTLE_MS)
      for (const pace of ['firstCalls', 'cold']) await measure(name, service, pace)
      if (round === rounds && !settings.tls) services.set(name, service)
      else await service.stop()
    }
  return services
}

async function measureSingleCalls(services) {
  for (const service of services.values()) {
    await service.closedLoop({ durationMs: 5 * turnMs, inFlight: 16 })
    await service.closedLoop({ durationMs: turnMs })
  }
  for (let round = 0; round < rounds; round++)
    for (const pace of ['backToBack', 'everyMs', 'every20Ms'])
      for (const [name, service] of services) await measure(name, service, pace)
}

async function measureRates(services) {
  const rows = []
  const remaining = new Map(services)
  // Warms up the code that handles arrivals.
  for (const service of services.values()) await service.openLoop(2000, turnMs / 500)
  for (const rate of RATES) {
    const turns = new Map([...remaining.keys()].map((name) => [name, []]))
    for (let round = 0; round < rounds; round++)
      for (const [name, service] of remaining)
        turns.get(name).push(await service.openLoop(rate, ((TURNS_AT[rate] ?? 1) * turnMs) / 1000))
    for (const [name, micros] of turns) {
      const { p50, p99 } = quantiles(micros.flat())
      const isSaturated = p50 > SATURATED_MICROS || p99 === Infinity
      rows.push({ name, rate, p50, p99, isSaturated })
      if (isSaturated) remaining.delete(name)
    }
  }
  return rows
}

function summaryOf(name, pace) {
  const own = samples.filter((sample) => sample.name === name && sample.pace === pace)
  const fields = ['first', 'p50', 'p99', 'cpu'].map((field) => [field, spread(own.map((one) => one[field]))])
  return own.length === 0 ? [] : { name, pace, ...Object.fromEntries(fields) }
}

async function measureLatency() {
  const services = await measureNewProcesses()
  await measureSingleCalls(services)
  const open = await measureRates(services)
  await Promise.all([...services.values()].map((service) => service.stop()))
  const closed = cases.flatMap(({ name }) => Object.keys(PACES).flatMap((pace) => summaryOf(name, pace)))
  console.log(`${closedTable({ closed })}\n\n${openTable({ open })}\n`)
  return { closed, open }
}

async function measureHttp() {
  // wrk accepts only whole seconds.
  const secondsOf = (turns) => Math.ceil((turns * turnMs) / 1000)
  const services = new Map()
  for (const { name, ...settings } of cases) {
    const service = await startService({ ...settings, checkout: resolve(flags.checkout), databaseMs: 1 })
    await service.httpLoad(32, secondsOf(8))
    services.set(name, service)
  }
  const http = []
  for (const connections of HTTP_CONNECTIONS) {
    const turns = new Map(cases.map(({ name }) => [name, []]))
    for (let round = 0; round < rounds; round++)
      for (const [name, service] of services)
        turns.get(name).push(await service.httpLoad(connections, secondsOf(1)))
    for (const [name, all] of turns) {
      const [perSecond, cpu] = ['perSecond', 'cpu'].map((field) => spread(all.map((turn) => turn[field])))
      http.push({ name, connections, perSecond, cpu })
    }
  }
  await Promise.all([...services.values()].map((service) => service.stop()))
  console.log(httpTable({ http }))
  return { http }
}

install()
if (cases.some(({ tls }) => tls)) certificates()
const result = {
  rounds,
  ...(suites.includes('latency') && (await measureLatency())),
  ...(suites.includes('http') && (await measureHttp())),
}
if (flags.json) writeFileSync(flags.json, JSON.stringify(result))
if (flags.plot) writeFileSync(flags.plot, (await import('./plot.mjs')).plot(result))
