// Benchmarks NestJS and moleculer with one caller and one service instance per transport. Then adds a second
// instance, blocks its event loop and kills it.
import { setTimeout as sleep } from 'node:timers/promises'
import { freePort } from '../../lib/free-port.mjs'
import { available, endAll, processesSince, processorTimeOf, startBroker, startWorker } from './processes.mjs'
import { compare, outcomeText, printTable } from './tables.mjs'

const PER_SECOND = 500
const BLOCK_MS = 8000
const KILL_MS = 4000
const FAULT_AT_MS = 500
const CROWDS = [12, 24, 48]

async function setUp(module, kind) {
  const before = processesSince()
  const setup = { kind, brokerPort: await startBroker(kind), ports: [] }
  while (setup.ports.length < 3) setup.ports.push(await freePort())
  const start = async (index) => {
    const worker = await startWorker(module)
    await worker.ask(index === 0 ? 'startCaller' : 'startInstance', { ...setup, index })
    return worker
  }
  const caller = await start(0)
  await start(1)
  await caller.ask('awaitInstances', 1)
  return { kind, caller, start, processes: processesSince(before) }
}

async function faults({ kind, caller, start }) {
  const second = await start(2)
  const under = async (forMs, fault) => {
    await caller.ask('awaitInstances', 2)
    const load = caller.ask('load', PER_SECOND, FAULT_AT_MS + forMs)
    await sleep(FAULT_AT_MS)
    await fault()
    return load
  }
  const blocked = await under(BLOCK_MS, () => second.ask('block', BLOCK_MS))
  return { kind, blocked, killed: await under(KILL_MS, second.kill) }
}

async function compareSpeed(framework, module, kinds, { rounds, turnMs }) {
  const setups = []
  for (const kind of kinds) setups.push(await setUp(module, kind))
  const measures = {
    'Round trip, µs': ({ caller }) => caller.ask('latency', turnMs),
    'Calls/s, 64 in flight': async ({ caller }) => (await caller.ask('rate', turnMs)).perSecond,
    'CPU time per call, µs': ({ caller, processes }) =>
      processorTimeOf(processes, () => caller.ask('rate', turnMs)),
  }
  await compare(framework, setups, measures, rounds)
  return setups
}

/** Returns skein's outcome. */
async function compareFaults(setups) {
  const outcomes = []
  for (const setup of setups) outcomes.push(await faults(setup))
  await endAll()
  const text = (outcome) => `${outcomeText(outcome)}${outcome.dropped ? ', dropped' : ''}`
  printTable(
    [`one of two instances, ${PER_SECOND} calls per second`, ...setups.map(({ kind }) => kind)],
    [
      [`blocked for ${BLOCK_MS / 1000} s`, ...outcomes.map(({ blocked }) => text(blocked))],
      ['killed', ...outcomes.map(({ killed }) => text(killed))],
    ],
  )
  return outcomes[0]
}

export async function runNest(plan) {
  const setups = await compareSpeed('NestJS', 'nestjs.mjs', available(['skein', 'tcp', 'redis']), plan)
  if (plan.isSpeedOnly) return []
  const { blocked, killed } = await compareFaults(setups)
  return [
    ['a blocked instance fails no call', blocked.failed === 0],
    ['it gets no call once it is known to be stalled', blocked.sentToStalled === 0],
    ['after a kill every call ends within 1 s', killed.slow === 0],
  ]
}

export async function runMoleculer(plan) {
  // Moleculer's TCP transporter is left out because it cannot be restricted to loopback.
  const kinds = available(['skein', 'redis', 'nats'])
  const setups = await compareSpeed('moleculer', 'moleculer.mjs', kinds, plan)
  if (plan.isSpeedOnly) return []
  const { blocked, killed } = await compareFaults(setups)
  const beats = []
  for (const kind of kinds) {
    const { ask } = await startWorker('moleculer.mjs')
    const setup = { kind, brokerPort: await startBroker(kind), seedPort: await freePort() }
    const counts = []
    for (const size of CROWDS) counts.push(await ask('heartbeatsOf', size, setup))
    beats.push([kind, ...counts])
    await endAll()
  }
  printTable(
    ['heartbeats that arrive in a second, at an interval of 1 s', ...CROWDS.map((n) => `${n} nodes`)],
    beats,
  )
  const [, , middle, largest] = beats[0]
  return [
    ['a blocked node stays, and fails no call', !blocked.dropped && blocked.failed === 0],
    ['after a kill every call ends within 1 s', killed.slow === 0],
    ['twice the nodes are less than three times the heartbeats', largest < 3 * middle],
  ]
}
