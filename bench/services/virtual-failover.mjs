// Measures the real time that a singleton failover takes in `testCluster`, with three nodes and default
// settings. Each fault runs in a new process, so its first round is as cold as the first test of a file.
import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { testCluster } from '../../dist/entries/testing.js'
import { readFlags } from '../lib/flags.mjs'
import { spread } from '../lib/statistics.mjs'

const FAULTS = ['crash', 'cut']
const PHASES = ['forming', 'failover', 'closing']
const values = readFlags(process.argv.slice(2), {
  rounds: { type: 'string', default: '21' },
  json: { type: 'boolean' },
  fault: { type: 'string' },
})

if (values.fault === undefined) {
  for (const fault of FAULTS) {
    const args = [fileURLToPath(import.meta.url), '--fault', fault, '--rounds', values.rounds]
    report(fault, JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' })))
  }
} else {
  const rounds = []
  for (let i = 0; i <= Number(values.rounds); i++) rounds.push(await round(values.fault))
  console.log(JSON.stringify(rounds))
}

async function round(fault) {
  const owners = []
  const setup = (node) => void node.singleton('poller', () => void owners.push(node))
  let test
  const forming = await timed(async () => {
    test = await testCluster(3, { setup })
  })
  const sinceMs = test.nowMs
  const failover = await timed(async () => {
    test[fault](owners[0])
    await test.advanceUntil(() => owners.length === 2)
  })
  const virtualMs = test.nowMs - sinceMs
  return { forming, failover, closing: await timed(() => test.close()), virtualMs }
}

/** CPU time covers all threads, including the JIT compiler and the garbage collector. */
async function timed(task) {
  const [startedMs, used] = [performance.now(), process.cpuUsage()]
  await task()
  const { user, system } = process.cpuUsage(used)
  return { wallMs: performance.now() - startedMs, cpuMs: (user + system) / 1000 }
}

function report(fault, [cold, ...warm]) {
  const { median: virtualMs } = spread(warm.map((taken) => taken.virtualMs))
  if (!values.json)
    console.log(`${fault}: taken over after ${(virtualMs / 1000).toFixed(1)} s of virtual time`)
  for (const phase of PHASES) {
    const [wallMs, cpuMs] = ['wallMs', 'cpuMs'].map((unit) => ({
      ...spread(warm.map((taken) => taken[phase][unit])),
      cold: cold[phase][unit],
    }))
    if (values.json) console.log(JSON.stringify({ fault, phase, virtualMs, wallMs, cpuMs }))
    else console.log(`  ${phase.padEnd(8)} wall ${figures(wallMs).padEnd(36)} CPU ${figures(cpuMs)}`)
  }
}

function figures({ median, min, max, cold }) {
  return `${median.toFixed(0)} ms (${min.toFixed(0)} to ${max.toFixed(0)}), cold ${cold.toFixed(0)}`
}
