// Runs examples/load/auction.mjs on four emulated machines through a crash, a partition and a rolling
// restart. A fifth machine coordinates. Exits with 1 if a target is missed.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { noHostNetwork } from '../../../dist/lab/live/host-network.js'
import { number, readFlags, usageError } from '../../lib/flags.mjs'
import { aheadSeconds, openMachines } from './machines.mjs'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const SKEIN = [process.execPath, join(ROOT, 'dist/cli/main.js'), 'load']
const HOSTS = [1, 2, 3, 4]
/** Limits that must be reported as violated: a partition longer than `stableAfterMs` downs the minority. */
const MUST_FAIL = ['partition.downed==0', 'partition.noticedMs<5000', 'partition.during.failed==0']
/** Time for overloaded nodes to agree on who is unreachable. `stableAfterMs` starts only then. */
const SETTLES_SECONDS = 30
const HELP = `usage: npm run bench -- load [options]

  --nodes <n>           a multiple of 4 (default: 200)
  --rate <n>            requests per second (default: 2000)
  --delay-ms <ms>       between any two machines, one way (default: 1)
  --stable-after <ms>   stableAfterMs of keepMajority (default: 20000)
  --out <folder>        for the page and the results (default: bench/results)
`
const flags = readFlags(
  process.argv.slice(2),
  {
    nodes: { type: 'string', default: '200' },
    rate: { type: 'string', default: '2000' },
    'delay-ms': { type: 'string', default: '1' },
    'stable-after': { type: 'string', default: '20000' },
    out: { type: 'string', default: join(ROOT, 'bench/results') },
  },
  HELP,
)
const nodes = number('nodes', flags.nodes, 8, 2000, true)
const perSecond = number('rate', flags.rate, 100, 100_000, true)
const delayMs = number('delay-ms', flags['delay-ms'], 0, 200)
const stableAfterMs = number('stable-after', flags['stable-after'], 1000, 20_000, true)
if (nodes % HOSTS.length !== 0) usageError(`--nodes is ${nodes}, expected a multiple of ${HOSTS.length}`)
const missing = noHostNetwork()
if (missing !== undefined) usageError(missing)

const out = resolve(flags.out)
const scratch = mkdtempSync(join(tmpdir(), 'skein-bench-load-'))
process.on('exit', () => rmSync(scratch, { recursive: true, force: true, maxRetries: 5 }))
mkdirSync(out, { recursive: true })
const secret = ['--secret-file', join(scratch, 'secret')]
writeFileSync(secret[1], randomBytes(24).toString('hex'), { mode: 0o600 })

const machines = await openMachines(1 + HOSTS.length, delayMs)
const listen = `${machines.address(0)}:7400`
const [lot, few] = [nodes / HOSTS.length, Math.ceil(nodes / 20)]
const cut = `partition:${nodes - lot}|${lot}:${Math.ceil(stableAfterMs / 1000) + SETTLES_SECONDS}s`
const test = [
  ...['--nodes', `${nodes}`, '--hosts', `${HOSTS.length}`, '--listen', listen, ...secret],
  // The four emulated machines share the cores of one.
  ...['--processes', `${HOSTS.length}`],
  ...[
    '--program',
    'examples/load/auction.mjs',
    '--data-dir',
    scratch,
    '--stable-after-ms',
    `${stableAfterMs}`,
  ],
  ...[
    '--scenario',
    `crash:${few},${cut},rolling-restart:${few}`,
    '--limits',
    'examples/load/auction-limits.txt',
  ],
  ...['--program-options', JSON.stringify({ perSecond })],
  ...MUST_FAIL.flatMap((limit) => ['--expect', limit]),
  ...['--report', join(out, 'load-auction.html'), '--results', out],
]
const options = { cwd: ROOT, stdio: ['ignore', 'inherit', 'inherit'] }
const kept = new Set(readdirSync(out))
const running = [
  machines.run(0, [...SKEIN, ...test], options),
  ...HOSTS.map((host) =>
    machines.run(host, [...SKEIN, '--host', listen, ...secret, '--allow-cuts'], options),
  ),
]
const [code, ...hostCodes] = await Promise.all(running.map(async (child) => (await once(child, 'exit'))[0]))
const file = readdirSync(out).find((name) => name.endsWith('.json') && !kept.has(name))
if (file === undefined) usageError('the load test has left no results')
const { results, verdicts, hosts } = JSON.parse(readFileSync(join(out, file), 'utf8'))

const rates = results.flatMap(({ users }) => users?.after.perSecond ?? [])
const failed = [...new Set(verdicts.filter(({ holds }) => !holds).map(({ limit }) => limit))]
const isMeasured = verdicts.every(({ value }) => value !== null)
const others = failed.filter((limit) => !MUST_FAIL.includes(limit))
const downed = results[2]?.downed.filter(({ endedAfterMs }) => endedAfterMs !== null).length
const wrongMs = hosts.map(({ clockOffsetMs }, i) => Math.abs(clockOffsetMs + 1000 * aheadSeconds(HOSTS[i])))
process.stdout.write('\n')
judge('all four scenarios end in one view', results.length === 4 && results.every(({ line }) => line.ok))
judge(
  `calls per second, within 1 % of ${perSecond}: ${rates.join(', ')}`,
  rates.length > 0 && rates.every((rate) => Math.abs(rate - perSecond) <= perSecond / 100),
)
judge(`the partition downs the ${lot} nodes of one machine: ${downed}`, downed === lot)
judge(
  'the limits that cannot hold fail, and the exit code says so',
  code === 1 && isMeasured && MUST_FAIL.every((limit) => failed.includes(limit)),
)
judge(
  `the limits of the auction hold${others.length === 0 ? '' : `, except ${others.join(', ')}`}`,
  others.length === 0,
)
judge(
  `clock offsets are within their reported bounds, with errors of ${wrongMs.map((ms) => ms.toFixed(2)).join(', ')} ms`,
  hosts.every(({ clockErrorMs, roundTripMs }, i) => wrongMs[i] <= clockErrorMs && roundTripMs >= 2 * delayMs),
)
judge(
  'all hosts exit with 0, and leave no data',
  hostCodes.every((code) => code === 0) && readdirSync(scratch).length === 1,
)
process.stdout.write(
  `${process.exitCode === 1 ? 'NOT MET' : 'met'}, after ${Math.round(process.uptime())} s\n`,
)
process.exit()

function judge(what, isMet) {
  if (!isMet) process.exitCode = 1
  process.stdout.write(`${what}: ${isMet ? 'met' : 'NOT MET'}\n`)
}
