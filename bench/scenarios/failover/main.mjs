// Kills or stops one of five processes, and measures what that costs the others (G4). Exits with 1 on a miss.
import { setTimeout as sleep } from 'node:timers/promises'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { list, readFlags } from '../../lib/flags.mjs'
import { startRemote, terminate } from '../../lib/launch.mjs'

const MEMBERS = 5
const SHARDS = 20
const WAIT_MS = 60_000
const SIGNALS = { kill: 'SIGKILL', silence: 'SIGSTOP' }
/** By age. The second member is the standby, because all share one host. */
const VICTIMS = { coordinator: 0, standby: 1, other: 4 }
const MODES = {
  defaults: { options: {}, lockMs: { kill: 2000, silence: 6000 }, unitsMs: { kill: 5500, silence: 5500 } },
  fast: {
    options: { failoverAfterMs: 2500, heartbeat: { intervalMs: 250, acceptablePauseMs: 750 } },
    lockMs: { kill: 2000, silence: 6000 },
    unitsMs: { kill: 4000, silence: 5000 },
  },
}

const HELP = `usage: npm run bench -- failover [options]

  --modes <list>     defaults; fast, which sets failoverAfterMs and detects silence after 1 s
  --faults <list>    kill (SIGKILL), silence (SIGSTOP)
  --victims <list>   ${Object.keys(VICTIMS).join(', ')}
`
const choices = { modes: MODES, faults: SIGNALS, victims: VICTIMS }
const allOf = (choice) => ({ type: 'string', default: Object.keys(choice).join() })
const flags = readFlags(
  process.argv.slice(2),
  { modes: allOf(MODES), faults: allOf(SIGNALS), victims: allOf(VICTIMS) },
  HELP,
)
const chosen = (name) => list(name, flags[name], Object.keys(choices[name]))

const statusOf = (workers) => Promise.all(workers.map((worker) => worker.call('status')))
const sum = (statuses, key) => statuses.reduce((total, status) => total + status[key], 0)

/** Resolves with the time until the statuses of the workers satisfy `isDone`. */
async function timeUntil(workers, isDone) {
  const sinceMs = performance.now()
  while (!isDone(await statusOf(workers))) {
    if (performance.now() > sinceMs + WAIT_MS) return Number.POSITIVE_INFINITY
    await sleep(25)
  }
  return performance.now() - sinceMs
}

const isBalanced = (statuses) => statuses.every(({ shards }) => shards === SHARDS / MEMBERS)

async function form(workers, options) {
  let seeds
  for (let index = 0; index < MEMBERS; index++) {
    workers.push(await startRemote(new URL('worker.mjs', import.meta.url)))
    const address = await workers[index].call('start', { ...options, nodeId: `node-${index}`, seeds })
    seeds ??= [address]
  }
  await Promise.all(workers.map((worker) => worker.call('work')))
  if ((await timeUntil(workers, isBalanced)) > WAIT_MS)
    throw new Error('the shards were not balanced in time')
}

/** Returns the rows `[what, value, limit]`. */
async function measure(workers, { lockMs, unitsMs }, fault, victim) {
  const healthy = workers.filter((worker) => worker !== victim)
  const { uid } = await victim.call('status')
  const abortedBefore = sum(await statusOf(healthy), 'aborted')
  const probes = healthy.map((worker) => worker.call('probe', lockMs[fault] + 1500))
  await sleep(500)
  victim.kill(SIGNALS[fault])
  const moved = unitsMs && timeUntil(healthy, (statuses) => sum(statuses, 'shards') === SHARDS)
  const rows = [['longest wait for a free lock, ms', Math.max(...(await Promise.all(probes))), lockMs[fault]]]
  if (moved) rows.push(['its units moved after, ms', await moved, unitsMs[fault]])
  rows.push(['aborted on healthy members', sum(await statusOf(healthy), 'aborted') - abortedBefore, 0])
  if (!moved || fault === 'kill') return rows
  victim.kill('SIGCONT')
  const isBack = (statuses) => isBalanced(statuses) && statuses.some((one) => one.uid === uid && one.isUp)
  return [...rows, ['it has its share again after, ms', await timeUntil(workers, isBack), WAIT_MS]]
}

async function run(mode, fault, victim) {
  const workers = []
  try {
    await form(workers, MODES[mode].options)
    const rows = await measure(workers, MODES[mode], fault, workers[VICTIMS[victim]])
    console.log(`${mode}, ${fault} of the ${victim} member`)
    for (const [what, value, limit] of rows) {
      console.log(`  ${what}: ${Math.round(value)} (at most ${limit})${value > limit ? ' MISSED' : ''}`)
      if (value > limit) process.exitCode = 1
    }
  } finally {
    await Promise.all(workers.map((worker) => terminate(worker)))
  }
}

console.log(machineText(describeMachine()))
for (const mode of chosen('modes'))
  for (const fault of chosen('faults')) for (const victim of chosen('victims')) await run(mode, fault, victim)
