// Compares typed requests with other RPC stacks, byte requests with node:net, and round trips with and without
// busy polling. Each case has its own client and server process. The cases of a suite run in interleaved
// rounds, and every ratio is the median of the ratios within each round.
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { install } from '../../lib/install.mjs'
import { startRemote, terminate } from '../../lib/launch.mjs'
import { describeMachine } from '../../lib/machine.mjs'
import { median, rounded, spread } from '../../lib/statistics.mjs'
import { renderTargets, target } from '../../lib/target.mjs'

const HELP = `usage: npm run bench -- rpc [options]

  --suites <list>    typed, bytes, polling (default: all)
  --only <regex>     the cases whose name matches
  --with <checkout>  also measure this built checkout
  --rounds <n>       interleaved rounds, after one warm-up (default: 7)
  --turn-ms <ms>     duration of a case in each round (default: 300)
  --json <file>      write all rows and targets as JSON

NATS needs nats-server on the PATH; its CPU time is not counted. The polling suite needs taskset and two cores.
`
const string = (value) => ({ type: 'string', ...(value && { default: value }) })
const flags = readFlags(
  process.argv.slice(2),
  {
    suites: string('typed,bytes,polling'),
    only: string('.'),
    with: string(),
    rounds: string('7'),
    'turn-ms': string('300'),
    json: string(),
  },
  HELP,
)
const rounds = number('rounds', flags.rounds, 1, 1000, true)
const turnMs = number('turn-ms', flags['turn-ms'], 10, 60_000)

const WORKER = new URL('./worker.mjs', import.meta.url)
/** Per case. V8 needs seconds to optimise on a slow core, above all if both ends share it. */
const WARMUP_TURNS = 14
const skein = { stack: 'skein', checkout: fileURLToPath(new URL('../../..', import.meta.url)) }
const RIVALS = {
  'nats.js': { stack: 'transport', peer: 'nats', needs: 'nats-server' },
  'grpc-js, unary': { stack: 'transport', peer: 'grpc', mode: 'unary' },
  'grpc-js, stream': { stack: 'transport', peer: 'grpc', mode: 'bidi' },
  'undici, node:http': { stack: 'http' },
}

/** A skein case, and the same on the checkout of `--with`. */
function skeinCases(name, settings) {
  const other = flags.with && {
    [`${name} (other)`]: { ...skein, ...settings, checkout: resolve(flags.with) },
  }
  return { [name]: { ...skein, ...settings }, ...other }
}

function pollingCases(name, settings) {
  const off = { ...skein, ...settings, needs: 'taskset' }
  return { [name]: off, ...skeinCases(`${name}, polling`, { ...off, messaging: { busyPollMicros: 200 } }) }
}

const SUITES = {
  typed: {
    loads: [256, 1],
    cases: {
      'node:net, JSON': { stack: 'jsonLines' },
      ...skeinCases('skein', {}),
      ...skeinCases('skein, router', { mode: 'router', loads: [256] }),
      ...skeinCases('skein, same header', { mode: 'header', loads: [256] }),
      ...skeinCases('skein, new header', { mode: 'newHeader', loads: [256] }),
      ...RIVALS,
    },
  },
  bytes: {
    loads: [1000],
    cases: {
      'node:net, coalesced': { stack: 'transport', peer: 'net', mode: 'coalesced', bytes: 100 },
      'node:net, onread': { stack: 'transport', peer: 'net', mode: 'onread', bytes: 100 },
      ...skeinCases('skein, bytes', { bytes: 100 }),
    },
  },
  polling: {
    loads: [1],
    cases: {
      ...pollingCases('TCP, two cores', { cores: [0, 1] }),
      ...pollingCases('Unix, two cores', { cores: [0, 1], unixSockets: true }),
      ...pollingCases('TCP, one core', { cores: [0, 0] }),
    },
  },
}

function canRun([name, { needs, cores = [] }]) {
  if (!new RegExp(flags.only).test(name)) return false
  const missing =
    needs && spawnSync(needs, ['--version']).error
      ? needs
      : cores[1] >= availableParallelism() && 'second core'
  if (missing) console.error(`skipping "${name}": no ${missing}`)
  return !missing
}

function start(settings, core) {
  return startRemote(WORKER, settings, {
    wrap: (words) => (core === undefined ? words : ['taskset', '-c', String(core), ...words]),
  })
}

async function runSuite({ loads, cases }) {
  const runs = []
  for (const [name, settings] of Object.entries(cases).filter(canRun)) {
    const server = await start(settings, settings.cores?.[0])
    const client = await start({ ...settings, address: await server.ready }, settings.cores?.[1])
    const caseLoads = settings.loads ?? loads
    for (const inFlight of caseLoads) {
      await client.call('measure', inFlight, (WARMUP_TURNS * turnMs) / caseLoads.length)
      runs.push({ name, inFlight, server, client, samples: [] })
    }
  }
  for (let round = 0; round < rounds; round++)
    for (const { inFlight, server, client, samples } of runs) {
      const cpuBefore = await server.call('cpuMicros')
      const sample = await client.call('measure', inFlight, turnMs)
      const serverCpu = (await server.call('cpuMicros')) - cpuBefore
      samples.push({ ...sample, cpu: (serverCpu + sample.clientCpu) / sample.count })
    }
  // SIGTERM lets a server stop its broker.
  await Promise.all(runs.flatMap(({ server, client }) => [terminate(client), terminate(server, 'SIGTERM')]))
  return runs.sort((a, b) => b.inFlight - a.inFlight)
}

/** The ratio of a case to the best of `others`, or undefined if any of them was not measured. */
function ratio(runs, field, inFlight, name, others) {
  const samplesOf = (wanted) => runs.find((run) => run.name === wanted && run.inFlight === inFlight)?.samples
  if (![name, ...others].every(samplesOf)) return undefined
  const ratios = others.map((other) =>
    median(samplesOf(name).map((sample, round) => sample[field] / samplesOf(other)[round][field])),
  )
  return field === 'perSecond' ? Math.min(...ratios) : Math.max(...ratios)
}

function targetsOf(runs) {
  const toNet = (name, bar) =>
    target(`${name}: rate to node:net`, bar, ratio(runs, 'perSecond', 256, name, ['node:net, JSON']))
  const toRivals = (field, inFlight, bar) =>
    target(
      `${field}, ${inFlight} in flight, to the best of NATS, gRPC, HTTP`,
      bar,
      ratio(runs, field, inFlight, 'skein', Object.keys(RIVALS)),
    )
  const polling = (name, bar) =>
    target(`${name}: p50 with polling to without`, bar, ratio(runs, 'p50', 1, `${name}, polling`, [name]))
  return [
    toNet('skein', '>= 1.2x'),
    toNet('skein, router', '>= 1.1x'),
    toNet('skein, same header', '>= 1x'),
    toNet('skein, new header', '>= 1x'),
    toRivals('perSecond', 256, '>= 2x'),
    ...[1, 256].flatMap((inFlight) => ['p50', 'p99'].map((field) => toRivals(field, inFlight, '<= 1x'))),
    polling('TCP, two cores', '<= 0.45x'),
    polling('Unix, two cores', '<= 0.45x'),
    polling('TCP, one core', '<= 1.1x'),
    target(
      '100 B, 1,000 in flight: rate to node:net',
      '>= 1x',
      ratio(runs, 'perSecond', 1000, 'skein, bytes', ['node:net, coalesced', 'node:net, onread']),
    ),
  ].filter(Boolean)
}

const suites = list('suites', flags.suites, Object.keys(SUITES))
install()
const runs = []
for (const suite of suites) runs.push(...(await runSuite(SUITES[suite])))
const rows = runs.map(({ name, inFlight, samples }) => {
  const spreadOf = (field) => spread(samples.map((sample) => sample[field]))
  const of = (field) => rounded(spreadOf(field).median)
  return {
    name,
    inFlight,
    perSecond: of('perSecond'),
    p50Micros: of('p50'),
    p99Micros: of('p99'),
    cpuMicros: of('cpu'),
    spreads: { perSecond: spreadOf('perSecond'), p50: spreadOf('p50') },
  }
})
const result = { machine: describeMachine(), rounds, rows, targets: targetsOf(runs) }
console.table(rows.map(({ spreads, ...medians }) => medians))
process.stdout.write(renderTargets(result.targets))
if (flags.json) writeFileSync(flags.json, `${JSON.stringify(result, null, 2)}\n`)
