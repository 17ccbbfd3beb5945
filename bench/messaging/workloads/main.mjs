// Compares skein with node:net and NATS across message sizes and kinds of call. Each stack has its own client and
// server process. The stacks take turns, and each ratio is computed within a round.
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { install } from '../../lib/install.mjs'
import { startRemote, terminate } from '../../lib/launch.mjs'
import { describeMachine } from '../../lib/machine.mjs'
import { median, spread } from '../../lib/statistics.mjs'
import { missingCertificates } from '../transport/certificates.mjs'
import { WORKLOADS } from './catalog.mjs'

const HELP = `usage: npm run bench -- workloads [options]

  --only <list>      ${Object.keys(WORKLOADS).join(', ')}
  --against <list>   net, nats or none (default: net,nats)
  --with <checkout>  also compare with this built checkout
  --rounds <n>       interleaved rounds, after a warm-up (default: 5)
  --turn-ms <ms>     duration of a stack in each round (default: 300)
  --heap-mb <n>      live objects in each process (default: 50)
  --profile <folder> write CPU profiles of skein's processes
  --plot <file>      write the ratios as SVG
  --json <file>      write all rows as JSON

NATS needs nats-server on the PATH, and is not measured with TLS. TLS needs openssl.
`
const DEFAULTS = {
  only: Object.keys(WORKLOADS).join(),
  against: 'net,nats',
  with: '',
  rounds: '5',
  'turn-ms': '300',
  'heap-mb': '50',
  profile: '',
  plot: '',
  json: '',
}
const declared = Object.entries(DEFAULTS).map(([name, value]) => [name, { type: 'string', default: value }])
const flags = readFlags(process.argv.slice(2), Object.fromEntries(declared), HELP)
const names = list('only', flags.only, Object.keys(WORKLOADS))
const against = list('against', flags.against, ['net', 'nats', 'none'])
const rounds = number('rounds', flags.rounds, 1, 1000, true)
const turnMs = number('turn-ms', flags['turn-ms'], 10, 60_000)
const heapMb = number('heap-mb', flags['heap-mb'], 0, 1000, true)

const WORKER = new URL('./worker.mjs', import.meta.url)
const WARMUP_MS = 1000

function isAvailable(what, missing) {
  if (missing) console.error(`skipping ${what}: ${missing}`)
  return !missing
}

install()
const stacks = { skein: { stack: 'skein', checkout: fileURLToPath(new URL('../../..', import.meta.url)) } }
if (flags.with) stacks.other = { stack: 'skein', checkout: resolve(flags.with) }
if (against.includes('net')) stacks.net = { stack: 'net' }
if (against.includes('nats') && isAvailable('NATS', (await import('../transport/peers/nats.mjs')).missing()))
  stacks.nats = { stack: 'nats' }

async function start(workload, name) {
  const settings = { ...WORKLOADS[workload], ...stacks[name], heapMb }
  const startEnd = (end, more) => {
    const profile = [
      '--cpu-prof',
      `--cpu-prof-dir=${flags.profile}`,
      `--cpu-prof-name=${workload}-${end}.cpuprofile`,
    ]
    return startRemote(
      WORKER,
      { ...settings, ...more },
      { execArgv: flags.profile && name === 'skein' ? profile : [] },
    )
  }
  const server = await startEnd('server')
  return { name, server, client: await startEnd('client', { address: await server.ready }), samples: [] }
}

async function measure(workload) {
  const { group, title, tls } = WORKLOADS[workload]
  const wanted = Object.keys(stacks).filter((name) => !(tls && name === 'nats'))
  const runs = await Promise.all(wanted.map((name) => start(workload, name)))
  for (const { client } of runs) await client.call('measure', WARMUP_MS)
  for (let round = 0; round < rounds; round++)
    for (const { server, client, samples } of runs) {
      const before = await server.call('cpuMicros')
      const { count, perSecond, cpu } = await client.call('measure', turnMs)
      const serverMicros = ((await server.call('cpuMicros')) - before) / count
      samples.push({ perSecond, clientMicros: cpu / count, serverMicros })
    }
  for (const end of ['client', 'server']) await Promise.all(runs.map((run) => terminate(run[end], 'SIGTERM')))
  const [{ samples: own }, ...others] = runs
  const medians = Object.keys(own[0]).map((field) => [field, median(own.map((sample) => sample[field]))])
  const ratios = others.map(({ name, samples }) => [
    name,
    spread(samples.map(({ perSecond }, round) => own[round].perSecond / perSecond)),
  ])
  return { workload, group, title, ...Object.fromEntries(medians), ratios: Object.fromEntries(ratios) }
}

const compared = Object.keys(stacks).slice(1)
const print = (first, ...cells) =>
  console.log(first.padEnd(12) + cells.map((cell, at) => cell.padStart(at < 3 ? 11 : 24)).join(''))
const textOf = ({ median, min, max }) => `${median.toFixed(2)} (${min.toFixed(2)} to ${max.toFixed(2)})`

print('workload', 'per second', 'client µs', 'server µs', ...compared.map((name) => `rate to ${name}`))
const rows = []
for (const name of names) {
  if (WORKLOADS[name].tls && !isAvailable(name, missingCertificates())) continue
  const row = await measure(name)
  rows.push(row)
  const ratios = compared.map((other) => (row.ratios[other] ? textOf(row.ratios[other]) : ''))
  print(name, row.perSecond.toFixed(0), row.clientMicros.toFixed(1), row.serverMicros.toFixed(1), ...ratios)
}
const result = { machine: describeMachine(), rounds, heapMb, rows }
if (flags.json) writeFileSync(flags.json, `${JSON.stringify(result, null, 2)}\n`)
if (flags.plot) writeFileSync(flags.plot, (await import('./plot.mjs')).plot(result))
