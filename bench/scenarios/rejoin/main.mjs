// Kills one of five members and restarts it at once with the same nodeId at another address. Then an impostor
// claims that nodeId with a wrong secret. Exits with 1 if a target is missed.
import { setTimeout as sleep } from 'node:timers/promises'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { number, readFlags } from '../../lib/flags.mjs'
import { launchNode, terminate } from '../../lib/launch.mjs'
import { spread } from '../../lib/statistics.mjs'
import { until } from '../../lib/until.mjs'

const AGENT = new URL('agent.mjs', import.meta.url)
const OWNER = 'owner'
const OTHERS = ['a', 'b', 'c', 'd']
const UNITS = 20
const UP_TARGET_MS = 2000
/** How long to check that the owner is undisturbed after the impostor is refused. */
const WATCH_MS = 500

const HELP = `usage: npm run bench -- rejoin [options]

  --runs <n>  (default: 20)
  --json      one JSON object per line
`
const flags = readFlags(
  process.argv.slice(2),
  { runs: { type: 'string', default: '20' }, json: { type: 'boolean', default: false } },
  HELP,
)
const runs = number('runs', flags.runs, 1, 1000, true)

const members = new Map()
if (!flags.json) process.stdout.write(`${machineText(describeMachine())}\n`)
for (const nodeId of [...OTHERS, OWNER]) await enter(nodeId)
for (let unit = 0; unit < UNITS; unit += 1) members.get(OWNER).process.send({ unit })
await until(() => all((member) => member.whole !== undefined))

const results = []
for (let run = 1; run <= runs; run += 1) {
  const result = { run, ...(await rejoin()), ...(await impersonate()) }
  const isSafe =
    result.refused === 'ERR_SKEIN_IDENTITY' && result.toldBy === members.size && !result.disturbed
  result.met = isSafe && Math.max(result.upMs, result.quarantinedMs, result.returnedMs) <= UP_TARGET_MS
  results.push(result)
  print(result)
}
const summary = {
  summary: true,
  runs,
  upMs: spread(results.map(({ upMs }) => upMs)),
  loadMs: spread(results.map(({ loadMs }) => loadMs)),
  returnedMs: spread(results.map(({ returnedMs }) => returnedMs)),
  refusedMs: spread(results.map(({ refusedMs }) => refusedMs)),
  met: results.every(({ met }) => met),
}
print(summary)
process.exit(summary.met ? 0 : 1)

/**
 * Measures from the call of `joinCluster` until the node is up, all others have quarantined its old
 * incarnation, and its directory is complete.
 */
async function rejoin() {
  const old = members.get(OWNER)
  await terminate(old.process)
  const forkedMs = Date.now()
  const owner = await enter(OWNER)
  const startedMs = owner.up.joiningAtMs
  const isQuarantined = ({ events }) =>
    events.some(({ type, uids }) => type === 'quarantined' && uids.includes(old.up.uid))
  await until(() => others().every(isQuarantined) && owner.whole !== undefined)
  const toldMs = others().map(({ events }) => events.findLast(({ type }) => type === 'quarantined').atMs)
  return {
    upMs: owner.up.atMs - startedMs,
    /** Process startup and module loading. */
    loadMs: startedMs - forkedMs,
    quarantinedMs: Math.max(...toldMs) - startedMs,
    returnedMs: owner.whole.atMs - startedMs,
    movedFrom: old.up.address,
    movedTo: owner.up.address,
  }
}

/** The impostor must be refused, and every member must report that and nothing else. */
async function impersonate() {
  for (const member of members.values()) member.events = []
  const impostor = start(OWNER, 'the secret of somebody else')
  await until(() => impostor.refused !== undefined || impostor.up !== undefined)
  impostor.process.disconnect()
  await until(() => all(({ events }) => events.length > 0))
  await sleep(WATCH_MS)
  const events = [...members.values()].map((member) => member.events.map(({ type }) => type).join())
  return {
    refused: impostor.refused?.code ?? null,
    refusedMs: impostor.refused === undefined ? null : impostor.refused.atMs - impostor.refused.joiningAtMs,
    toldBy: events.filter((types) => types === 'impostorRefused').length,
    disturbed: events.some((types) => types !== 'impostorRefused'),
  }
}

function start(nodeId, nodeSecret = nodeId === OWNER ? 'the secret of the owner' : undefined) {
  const seeds = others().map(({ up }) => up.address)
  const settings = { nodeId, seeds, nodeSecret, subject: OWNER, records: UNITS }
  const member = { events: [], process: launchNode(AGENT, settings) }
  member.process.on('message', ({ event, ...rest }) => {
    if (event === undefined) Object.assign(member, rest)
    else member.events.push(event)
  })
  return member
}

async function enter(nodeId) {
  const member = start(nodeId)
  members.set(nodeId, member)
  await until(() => member.up !== undefined || member.refused !== undefined)
  if (member.up === undefined) throw new Error(`${nodeId} was refused: ${member.refused.code}`)
  return member
}

function others() {
  return OTHERS.flatMap((nodeId) => members.get(nodeId) ?? [])
}

function all(holds) {
  return [...members.values()].every(holds)
}

function print(result) {
  process.stdout.write(`${flags.json ? JSON.stringify(result) : textOf(result)}\n`)
}

function textOf(result) {
  if (result.summary) {
    const { upMs, returnedMs, refusedMs, met } = result
    const figures = `up after ${upMs.median} ms (at most ${upMs.max}), directory back after ${returnedMs.median} (${returnedMs.max})`
    return `${figures}; impostor refused after ${refusedMs.median} (${refusedMs.max}): ${met ? 'met' : 'MISSED'}`
  }
  const { run, upMs, loadMs, quarantinedMs, returnedMs, refused, toldBy, disturbed, met } = result
  const back = `up ${upMs} ms after its start (and ${loadMs} to load it), old uid quarantined ${quarantinedMs}, directory back ${returnedMs}`
  const safe = `impostor ${refused}, reported by ${toldBy}, owner ${disturbed ? 'DISTURBED' : 'undisturbed'}`
  return `${run}: ${back}; ${safe}: ${met ? 'met' : 'MISSED'}`
}
