// Replaces three machines in turn with new ones that have empty disks. All persisted state must survive.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../../dist/lab/live/free-ports.js'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { launchNode, remote, terminate } from '../../lib/launch.mjs'
import { until } from '../../lib/until.mjs'

const HELP = `usage: npm run bench -- replace [options]

  --runs <n>       clusters of three, all of whose machines are replaced in each way (default: 20)
  --ways <names>   leave, crash or both (default: leave,crash)
`
const WAYS = ['leave', 'crash']
const flags = readFlags(
  process.argv.slice(2),
  { runs: { type: 'string', default: '20' }, ways: { type: 'string', default: WAYS.join() } },
  HELP,
)
const runs = number('runs', flags.runs, 1, 1000, true)
const ways = list('ways', flags.ways, WAYS)
const MACHINE = new URL('machine.mjs', import.meta.url)
const IDS = ['a', 'b', 'c']
const ENTITIES = Array.from({ length: 12 }, (_, i) => `cart-${i}`)
const NAMES = [...IDS.map((id) => `ledger-${id}`), ...ENTITIES]
/** Half of the states are written only once, so they survive only through replication. */
const isStill = (name) => NAMES.indexOf(name) % 2 === 0

const root = mkdtempSync(join(tmpdir(), 'skein-replace-'))
const machines = new Map()
process.on('exit', () => {
  rmSync(root, { recursive: true, force: true })
})

const ask = (name, more = []) => [...machines.values()][0].call('ask', { name, more })
const result = { replaced: 0, compared: 0, lost: 0 }

async function check(counts, when) {
  for (const name of NAMES) {
    const count = await ask(name)
    result.compared += 1
    if (count === counts.get(name)) continue
    result.lost += 1
    process.stdout.write(`LOST: ${name} is at ${count} instead of ${counts.get(name)}, ${when}\n`)
    counts.set(name, count)
  }
}

async function change(counts) {
  const changing = NAMES.filter((name) => counts.get(name) === undefined || !isStill(name))
  for (const name of changing) counts.set(name, await ask(name, [1 + (changing.indexOf(name) % 3)]))
  const kept = async () => {
    const text = await [...machines.values()][0].call('kept')
    return NAMES.every((name) => text.includes(`<${name}=${counts.get(name)}>`))
  }
  await until(kept, 'all states to be saved')
}

for (let run = 1; run <= runs; run += 1) {
  const ports = await freePorts(IDS.length)
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  const start = (i, life) => {
    const machine = remote(
      launchNode(MACHINE, {
        nodeId: IDS[i],
        listen: addresses[i],
        seeds: addresses,
        dataDir: join(root, `${run}-${IDS[i]}-${life}`),
      }),
    )
    machines.set(IDS[i], machine)
    return machine.ready
  }
  await Promise.all(IDS.map((_, i) => start(i, 'first')))
  const counts = new Map()
  await change(counts)
  for (const way of ways)
    for (const [i, id] of IDS.entries()) {
      const machine = machines.get(id)
      const sinceMs = performance.now()
      machines.delete(id)
      if (way === 'leave') await machine.call('leave')
      await terminate(machine)
      await start(i, way)
      const [other] = [...machines.values()]
      await until(async () => (await other.call('up')) === IDS.length, `${id} to be up`)
      result.replaced += 1
      const upMs = performance.now()
      await check(counts, `after ${id} was replaced by ${way} in run ${run}`)
      const seconds = [upMs, performance.now()].map((ms) => ((ms - sinceMs) / 1000).toFixed(1))
      process.stdout.write(
        `${id} replaced by ${way}: up after ${seconds[0]} s, all states restored after ${seconds[1]} s\n`,
      )
      await change(counts)
    }
  for (const machine of machines.values()) await terminate(machine)
  machines.clear()
  process.stdout.write(
    `run ${run}: ${result.replaced} machines replaced, ${result.compared} states compared, ${result.lost} lost\n`,
  )
}
process.stdout.write(`${machineText(describeMachine())}\n`)
if (result.lost > 0) process.exitCode = 1
