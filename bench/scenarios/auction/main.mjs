// 50 clients bid on four processes through crashes, a pause, restarts and scaling. Half of the lots save
// before they respond; the others save every `intervalMs`. Exits with 1 if a target is missed.
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '../../../dist/lab/live/free-ports.js'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { list, number, readFlags } from '../../lib/flags.mjs'
import { Houses, nowMs } from './houses.mjs'

const CLIENTS = 50
const THINKS_MS = 400
const INTERVAL_MS = 1000
const REST_MS = 6000
const LOTS = Array.from({ length: 10 }, (_, i) => `${i % 2 === 0 ? 'saved' : 'timed'}-${i}`)

/** The faults in order, each with the longest time for which a lot may be unavailable. */
const ACTS = {
  crash: { what: 'crash, restart after 1 s', barMs: () => 3000, play: crashEach },
  pause: { what: 'pause until it is replaced', play: pause },
  rolling: { what: 'rolling restart', barMs: () => 1000, play: restartEach },
  more: { what: 'one node added', play: () => houses.start('e', appVersion) },
  less: { what: 'graceful leave', barMs: () => 1000, play: () => houses.end(anOwner(), 'SIGTERM') },
  lost: { what: 'permanent crash', barMs: () => stableAfterMs + 5000, play: () => crash(anOwner()) },
}
const HELP = `usage: npm run bench -- auction [options]

  --acts <list>         ${Object.keys(ACTS).join(', ')}
  --stable-after <ms>   stableAfterMs of keepMajority (default: 20000)
`
const flags = readFlags(
  process.argv.slice(2),
  {
    acts: { type: 'string', default: Object.keys(ACTS).join() },
    'stable-after': { type: 'string', default: '20000' },
  },
  HELP,
)
const acts = list('acts', flags.acts, Object.keys(ACTS))
const stableAfterMs = number('stable-after', flags['stable-after'], 1000, 40_000, true)

const FIRST = ['a', 'b', 'c', 'd']
const ports = await freePorts(FIRST.length + 1)
const addresses = Object.fromEntries([...FIRST, 'e'].map((id, i) => [id, `127.0.0.1:${ports[i]}`]))
const houses = new Houses(addresses, {
  seeds: FIRST.map((id) => addresses[id]),
  stableAfterMs,
  intervalMs: INTERVAL_MS,
})
/** When processes were killed or stopped. */
const faults = []
const failures = []
let appVersion = '1'
let bids = 0
let isOpen = true

process.stdout.write(`${machineText(describeMachine())}\n`)
await Promise.all(FIRST.map((id) => houses.start(id, appVersion)))
const clients = Array.from({ length: CLIENTS }, (_, i) => bidFor(LOTS[i % LOTS.length]))
await rest()
for (const { what, barMs, play } of acts.map((name) => ACTS[name])) {
  const fromMs = nowMs()
  await play()
  await rest()
  judge(`longest outage of a lot, ms: ${what}`, silenceSince(fromMs), barMs?.())
}
isOpen = false
await Promise.all(clients)

const kept = new Map(
  await Promise.all(LOTS.map(async (lot) => [lot, new Set((await houses.ask(lot)).answer)])),
)
const lost = houses.accepted.filter(({ lot, bid }) => !kept.get(lot).has(bid))
const timed = lost.filter(({ lot }) => lot.startsWith('timed'))
judge('bids', bids)
judge(`bids that failed${failures.length > 0 ? ` (${failures[0]})` : ''}`, failures.length)
judge('accepted bids lost, with save() before the answer', lost.length - timed.length, 0)
judge('accepted bids lost without it', timed.length)
judge('the oldest of these at the time of the fault, ms', Math.max(0, ...timed.map(ageOf)), INTERVAL_MS)
judge('answers from an owner that was replaced', houses.accepted.filter(isOfReplaced).length, 0)
process.stdout.write(
  `${process.exitCode === 1 ? 'NOT MET' : 'met'}, after ${Math.round(process.uptime())} s\n`,
)
process.exit()

async function bidFor(lot) {
  while (isOpen) {
    const { error } = await houses.ask(lot, ++bids)
    if (error !== undefined) failures.push(error)
    await sleep(Math.random() * THINKS_MS)
  }
}

async function crashEach() {
  for (const id of FIRST) {
    await Promise.all([crash(id), sleep(1000)])
    await houses.start(id, appVersion)
    await rest()
  }
}

function crash(nodeId) {
  const ended = houses.end(nodeId, 'SIGKILL')
  faults.push({ nodeId, atMs: nowMs() })
  return ended
}

/** Pauses an owner until other nodes have taken over its lots. It then resumes with bids still queued. */
async function pause() {
  const nodeId = anOwner()
  houses.takeOut(nodeId, 'SIGSTOP')
  faults.push({ nodeId, atMs: nowMs() })
  await rest()
  houses.resume(nodeId)
}

async function restartEach() {
  appVersion = '2'
  for (const id of FIRST) {
    await houses.end(id, 'SIGTERM')
    await houses.start(id, appVersion)
  }
}

/** The node that owns the most lots. */
function anOwner() {
  const owners = LOTS.map((lot) => houses.accepted.findLast((one) => one.lot === lot).by)
  const count = (id) => owners.filter((owner) => owner === id).length
  return owners.reduce((a, b) => (count(b) > count(a) ? b : a))
}

/** Waits until all lots respond, and then for `REST_MS`. */
async function rest() {
  await Promise.all(LOTS.map((lot) => houses.ask(lot)))
  await sleep(REST_MS)
}

/** The longest gap between two responses of one lot, as clients saw it. */
function silenceSince(fromMs) {
  const lastMs = new Map(LOTS.map((lot) => [lot, fromMs]))
  let longestMs = 0
  for (const { lot, heardMs } of [...houses.accepted, ...LOTS.map((lot) => ({ lot, heardMs: nowMs() }))]) {
    if (heardMs > fromMs) longestMs = Math.max(longestMs, heardMs - lastMs.get(lot))
    lastMs.set(lot, heardMs)
  }
  return longestMs
}

/**
 * The time between a bid and the nearest fault of its process, or Infinity without one. Signals are
 * asynchronous, so the fault may be recorded first.
 */
function ageOf({ by, atMs }) {
  return Math.min(...faults.filter(({ nodeId }) => nodeId === by).map((fault) => Math.abs(fault.atMs - atMs)))
}

function isOfReplaced({ lot, fence, atMs }) {
  return houses.made.some((made) => made.lot === lot && made.fence > fence && made.atMs < atMs)
}

function judge(what, value, bar) {
  if (value > bar) process.exitCode = 1
  const verdict = bar === undefined ? '' : ` (at most ${bar}: ${value > bar ? 'NOT MET' : 'met'})`
  process.stdout.write(`${what}: ${Math.ceil(value)}${verdict}\n`)
}
