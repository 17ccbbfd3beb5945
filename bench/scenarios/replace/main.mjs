// Replaces three machines in turn with new ones that have empty disks. All persisted state must survive.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { freePorts } from '../../../dist/lab/live/free-ports.js'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { list, number, readFlags } from '../../lib/flags.mjs'

const HELP = `usage: npm run bench:replace [-- options]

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
const MACHINE = fileURLToPath(new URL('./machine.mjs', import.meta.url))
const IDS = ['a', 'b', 'c']
const ENTITIES = Array.from({ length: 12 }, (_, i) => `cart-${i}`)
const NAMES = [...IDS.map((id) => `ledger-${id}`), ...ENTITIES]
/** Half of the states are written only once, so they survive only through replication. */
const isStill = (name) => NAMES.indexOf(name) % 2 === 0

const root = mkdtempSync(join(tmpdir(), 'skein-replace-'))
const machines = new Map()
process.on('exit', () => {
  for (const { child } of machines.values()) child.kill('SIGKILL')
  rmSync(root, { recursive: true, force: true })
})
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

class Machine {
  #asked = new Map([[0, undefined]])

  constructor(id, address, seeds, disk) {
    this.child = fork(MACHINE, [id, address, seeds.join(), join(root, disk)], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    })
    this.isUp = new Promise((resolve, reject) => this.#asked.set(0, { resolve, reject }))
    this.ended = once(this.child, 'exit')
    this.child.on('message', ({ id: number, answer, error }) => {
      const { resolve, reject } = this.#asked.get(number)
      this.#asked.delete(number)
      if (error === undefined) resolve(answer)
      else reject(new Error(error))
    })
    this.child.once('exit', () => {
      for (const { reject } of this.#asked.values()) reject(new Error(`machine ${id} has ended`))
    })
  }

  ask(order, given = {}) {
    const id = 1 + Math.floor(Math.random() * 2 ** 48)
    return new Promise((resolve, reject) => {
      this.#asked.set(id, { resolve, reject })
      this.child.send({ id, order, ...given })
    })
  }
}

async function until(what, is) {
  const endAtMs = performance.now() + 120_000
  while (!(await is())) {
    if (performance.now() > endAtMs) throw new Error(`after two minutes ${what}`)
    await sleep(100)
  }
}

const ask = (name, more = []) => [...machines.values()][0].ask('ask', { name, more })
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
    const text = await [...machines.values()][0].ask('kept')
    return NAMES.every((name) => text.includes(`<${name}=${counts.get(name)}>`))
  }
  await until('not all is kept', kept)
}

for (let run = 1; run <= runs; run += 1) {
  const ports = await freePorts(IDS.length)
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  const start = (i, life) => {
    const machine = new Machine(IDS[i], addresses[i], addresses, `${run}-${IDS[i]}-${life}`)
    machines.set(IDS[i], machine)
    return machine.isUp
  }
  await Promise.all(IDS.map((_, i) => start(i, 'first')))
  const counts = new Map()
  await change(counts)
  for (const way of ways)
    for (const [i, id] of IDS.entries()) {
      const machine = machines.get(id)
      const sinceMs = performance.now()
      machines.delete(id)
      if (way === 'leave') await machine.ask('leave')
      else machine.child.kill('SIGKILL')
      await machine.ended
      await start(i, way)
      const [other] = [...machines.values()]
      await until(`${id} is not up`, async () => (await other.ask('up')) === IDS.length)
      result.replaced += 1
      const upMs = performance.now()
      await check(counts, `after ${id} was replaced by ${way} in run ${run}`)
      const seconds = [upMs, performance.now()].map((ms) => ((ms - sinceMs) / 1000).toFixed(1))
      process.stdout.write(
        `${id} replaced by ${way}: up after ${seconds[0]} s, all states there after ${seconds[1]} s\n`,
      )
      await change(counts)
    }
  for (const [id, { child, ended }] of machines) {
    child.kill('SIGKILL')
    await ended
    machines.delete(id)
  }
  process.stdout.write(
    `run ${run}: ${result.replaced} machines replaced, ${result.compared} states compared, ${result.lost} lost\n`,
  )
}
process.stdout.write(`${machineText(describeMachine())}\n`)
if (result.lost > 0) process.exitCode = 1
