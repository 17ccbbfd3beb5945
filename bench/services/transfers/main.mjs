// The rates of keys, transfers, undo, transforms and exports on three members with disks. A member without a disk
// and a client make the calls, to small and to large wallets.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connectCluster, joinCluster } from '../../../dist/node/index.js'
import { exactCpuUsOf } from '../../lib/cpu.mjs'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { startRemote } from '../../lib/launch.mjs'
import { figure, medians, range, table } from '../../lib/markdown.mjs'
import { interleave } from '../../lib/rounds.mjs'
import { median, spread } from '../../lib/statistics.mjs'
import { until } from '../../lib/until.mjs'
import { postgresRates } from './postgres.mjs'
import * as wallets from './wallets.mjs'

const HELP = `usage: npm run bench -- transfers [options]

  --sizes <list>   small, large (default: both)
  --callers <n>    (default: 64)
  --rounds <n>     (default: 5)
  --ms <n>         of each round (default: 700)
  --postgres       also measures transfers in PostgreSQL, which pg_config must find
`
const WARM_UP_ROUNDS = 2
const CLI = fileURLToPath(new URL('../../../dist/cli/main.js', import.meta.url))
const string = (fallback) => ({ type: 'string', default: fallback })
const options = {
  sizes: string('small,large'),
  callers: string('64'),
  rounds: string('5'),
  ms: string('700'),
}
const flags = readFlags(process.argv.slice(2), { ...options, postgres: { type: 'boolean' } }, HELP)
const callers = number('callers', flags.callers, 1, 1000, true)
const rounds = number('rounds', flags.rounds, 1, 100, true)
const roundMs = number('ms', flags.ms, 10, 60_000, true)

let keys = 0
function refused(error) {
  if (!wallets.overdraw.isError(error)) throw error
}
const CALLS = {
  'a save': (wallet, body) => wallet.request(wallets.deposit, body),
  'a save with a key': (wallet, body) =>
    wallet.request(wallets.deposit, body, { idempotencyKey: `${++keys}` }),
  'a transfer by send': (wallet, body) => wallet.request(wallets.payBySend, body),
  'a transfer by request': (wallet, body) => wallet.request(wallets.payByRequest, body),
  'a throw and its undo': (wallet, body) => wallet.request(wallets.overdraw, body).catch(refused),
  'a read with a schema': (wallet) => wallet.request(wallets.show),
  'a read with a transform': (wallet) => wallet.request(wallets.showMasked),
}

const folder = mkdtempSync(join(tmpdir(), 'skein-transfers-'))
const members = []
let seeds
for (const nodeId of 'abc') {
  members.push(await startRemote(new URL('node.mjs', import.meta.url), { folder, nodeId, seeds }))
  seeds = [await members[0].ready]
}
process.once('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }))
const interfaces = {
  member: await joinCluster({ name: 'transfers', listen: '127.0.0.1:0', seeds }),
  client: await connectCluster({ name: 'transfers', contacts: seeds }),
}
const sum = (numbers) => numbers.reduce((total, each) => total + each, 0)
const cpuUs = () => sum([process, ...members].map(({ pid }) => exactCpuUsOf(pid)))
const credits = async () => sum(await Promise.all(members.map((member) => member.call('credits'))))

/** A round of transfers ends when the last credit has been handled. */
async function measure({ name, proxy, size }) {
  const [note, half] = [wallets.entries(size.sent), size.wallets / 2]
  // The payers and the recipients differ, so that no requests form a cycle.
  const any = (first) => `w${first + Math.floor(Math.random() * half)}`
  const [creditsBefore, startUs, startMs] = [await credits(), cpuUs(), performance.now()]
  let calls = 0
  async function loop() {
    for (; performance.now() < startMs + roundMs; calls++)
      await CALLS[name](proxy.entity(any(0)), { to: any(half), note })
  }
  await Promise.all(Array.from({ length: callers }, loop))
  if (name.includes('transfer')) await until(async () => (await credits()) >= creditsBefore + calls)
  return { rate: (1000 * calls) / (performance.now() - startMs), cpuUs: (cpuUs() - startUs) / calls }
}

/** The time includes the start of the command. */
function timeExport(name) {
  const startMs = performance.now()
  const args = [CLI, 'entities', 'export', name, '--agent', join(folder, 'a.socket')]
  const { length } = execFileSync(process.execPath, args, { maxBuffer: 2 ** 30, stdio: 'pipe' })
  return `The export of ${figure(length / 1e6)} MB takes ${figure((performance.now() - startMs) / 1000)} s.`
}

for (const sizeName of list('sizes', flags.sizes, Object.keys(wallets.SIZES))) {
  const subjects = new Map()
  for (const [through, node] of Object.entries(interfaces)) {
    const common = { proxy: await node.shardedProxy(sizeName), size: wallets.SIZES[sizeName] }
    for (const name of Object.keys(CALLS)) subjects.set(`${name}, ${through}`, { name, ...common })
  }
  const [{ proxy, size }] = subjects.values()
  const create = (_, at) => proxy.entity(`w${at}`).request(wallets.deposit)
  await Promise.all(Array.from({ length: size.wallets }, create))
  await interleave(subjects, WARM_UP_ROUNDS, measure)
  const results = await interleave(subjects, rounds, measure)
  const cells = (all) => [
    range(spread(all.map(({ rate }) => rate))),
    figure(median(all.map((one) => one.cpuUs))),
  ]
  const rowOf = (name) => [
    name,
    ...Object.keys(interfaces).flatMap((by) => cells(results.get(`${name}, ${by}`))),
  ]
  const head = [`${sizeName} wallets`, 'Member, calls/s', 'CPU time, µs', 'Client, calls/s', 'CPU time, µs']
  console.log(`${table(head, Object.keys(CALLS).map(rowOf))}\n\n${medians(rounds)} ${timeExport(sizeName)}\n`)
}
if (flags.postgres) {
  const rates = await postgresRates({ wallets: wallets.SIZES.small.wallets, callers, seconds: 2, rounds })
  console.log(`PostgreSQL, small wallets: ${range(spread(rates))} transfers/s`)
}
process.exit()
