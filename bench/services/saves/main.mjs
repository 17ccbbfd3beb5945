// Measures acknowledged saves as the number of entities grows, and checks that they survive crashes.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { list, number, readFlags, usageError } from '../../lib/flags.mjs'
import { terminate } from '../../lib/launch.mjs'
import { startPlainRedis, startRedis } from './redis.mjs'
import { measure, Service } from './service.mjs'

const HELP = `usage: npm run bench -- saves [options]

  --entities <list>  rising numbers of 500-byte entities (default: 1000,100000)
  --seconds <n>      the length of each measurement, after a warm-up of 12 s or more (default: 10)
  --rounds <n>       consecutive measurements of each case (default: 1)
  --store <name>     disk, or redis for redisSnapshots (default: disk)
  --typed            entities with a typed state
  --skip-idle        set snapshotIdle to false
  --failover         then kill one node under load
  --restarts <n>     then kill all nodes under load and check the restored state, n times (default: 0)
  --json             one JSON object per line

Without --restarts, it also measures plain Redis with two replicas, if redis-server is installed.
`
/** Longer than the interval of periodic snapshots, and long enough to write what was just created. */
const warmUpMs = (entities) => 12_000 + entities / 40

const flags = readFlags(
  process.argv.slice(2),
  {
    entities: { type: 'string', default: '1000,100000' },
    seconds: { type: 'string', default: '10' },
    rounds: { type: 'string', default: '1' },
    store: { type: 'string', default: 'disk' },
    typed: { type: 'boolean', default: false },
    'skip-idle': { type: 'boolean', default: false },
    failover: { type: 'boolean', default: false },
    restarts: { type: 'string', default: '0' },
    json: { type: 'boolean', default: false },
  },
  HELP,
)
const counts = flags.entities.split(',').map((text) => number('entities', text, 1, 1e7, true))
const durationMs = 1000 * number('seconds', flags.seconds, 0.1, 3600)
const rounds = number('rounds', flags.rounds, 1, 100, true)
const restarts = number('restarts', flags.restarts, 0, 10_000, true)
const [store] = list('store', flags.store, ['disk', 'redis'])
const hasRedis = spawnSync('redis-server', ['--version']).status === 0
if (store === 'redis' && !hasRedis) usageError('--store redis requires redis-server')
if (flags.typed && restarts > 0) usageError('--restarts cannot check --typed entities')
const folder = mkdtempSync(join(tmpdir(), 'skein-saves-'))
process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 10 }))
if (!flags.json) process.stdout.write(`${machineText(describeMachine())}\n`)

const entitiesMax = Math.max(...counts)
const redisPort = store === 'redis' ? await startRedis(folder) : undefined
const service = new Service(folder, {
  entitiesMax,
  redisPort,
  isTyped: flags.typed,
  snapshotIdle: flags['skip-idle'] ? false : undefined,
})
/** A failed save promises nothing. */
const trySave = () => service.save().catch(() => sleep(100))

function print(name, result) {
  const text = Object.entries(result).map(([what, value]) => `${value} ${what}`)
  process.stdout.write(
    `${flags.json ? JSON.stringify({ case: name, ...result }) : `${name}: ${text.join(', ')}`}\n`,
  )
  if (result.lost > 0 || result.missing > 0 || result.stalled > 0 || result.storageFault > 0)
    process.exitCode = 1
}

/** The peaks of any node since its start. */
async function health() {
  const all = await service.callAll('usage')
  const peak = (of) => Math.round(Math.max(...all.map(of)))
  return { peakMiB: peak((one) => one.maxRSS / 1024), lagMs: peak((one) => one.lagMs), ...service.events }
}

async function timed(task) {
  const beganMs = performance.now()
  await task
  return Math.round(performance.now() - beganMs)
}

async function measureRound() {
  const before = await service.callAll('usage')
  const result = await measure(service.save, sleep(durationMs))
  const after = await service.callAll('usage')
  const perSave = (of) =>
    Math.round(after.reduce((sum, one, i) => sum + of(one) - of(before[i]), 0) / result.saves)
  const diskBytesPerSave = perSave((one) => 512 * one.fsWrite)
  const cpuMicrosPerSave = perSave((one) => one.userCPUTime + one.systemCPUTime)
  return { ...result, diskBytesPerSave, cpuMicrosPerSave, ...(await health()) }
}

await service.start()
for (const count of counts) {
  print('fill', { ms: await timed(service.fill(count)) })
  await measure(service.save, sleep(warmUpMs(count)))
  for (let i = 0; i < rounds; i += 1) print(`${count} entities`, await measureRound())
}
if (flags.failover) {
  const moved = sleep(1000).then(() => timed(terminate(service.nodes.pop()).then(() => service.balanced())))
  await measure(trySave, moved)
  print('failover', { ms: await moved, ...(await measure(trySave, sleep(durationMs))), ...(await health()) })
}
for (let i = 0; i < restarts; i += 1) {
  await measure(
    trySave,
    sleep(Math.random() * durationMs).then(() => service.kill()),
  )
  print('restart', { ms: await timed(service.start()), ...(await service.losses()), ...(await health()) })
}
print('close', { ms: await timed(service.callAll('close')) })
await service.kill()
if (hasRedis && restarts === 0) {
  const save = await startPlainRedis(folder, entitiesMax)
  for (let i = 0; i < rounds; i += 1) print('plain Redis', await measure(save, sleep(durationMs)))
}
process.exit()
