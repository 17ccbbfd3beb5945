// Runs the scenarios on a serf cluster: `serf-load.mjs NODES PROFILE TIMEOUT_MS`. Prints one JSON line per
// scenario, with a subset of the fields of `skein load --json`.
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '../../../dist/lab/live/free-ports.js'
import { Places } from '../../../dist/lab/load/places.js'
import { SerfAgent } from './serf-agent.mjs'
import { Views } from './views.mjs'

const SEEDS = 3
const START_TIMEOUT_MS = 60_000
const POLL_MS = 10
/** Views must be stable for this long, as in `skein load`. */
const CALM_MS = 1000
const QUIET_MS = 10_000

const [nodes, profile, timeoutMs] = [Number(process.argv[2]), process.argv[3], Number(process.argv[4])]
const nowMs = () => performance.now()
const views = new Views()
const places = (await Places.open(undefined, nodes, [])).take(0, nodes)
const [controlPort] = await freePorts(1)
const agents = places.map((place) => {
  const hear = (line) => views.note(place.nodeId, line, nowMs())
  return new SerfAgent(place, { profile, controlPort }, hear)
})
const late = sleep(START_TIMEOUT_MS, undefined, { ref: false }).then(() => {
  throw new Error(`${nodes} agents did not start in ${START_TIMEOUT_MS / 1000} s`)
})
await Promise.race([Promise.all(agents.map(({ ready }) => ready)), late])
await Promise.all(agents.map((agent) => agent.connect()))

/** The agents that have not been killed or paused. */
const living = [...agents]

await measure('form', () => {
  const seeds = agents.slice(0, SEEDS).map(({ address }) => address)
  for (const agent of agents) agent.join(seeds)
})
await quiet()
for (const [scenario, signal] of [
  ['crash:1', 'SIGKILL'],
  ['silent:1', 'SIGSTOP'],
]) {
  await measure(scenario, () => living.pop().signal(signal))
}
process.exit(0)

/** Measures from the end of `act` until every healthy agent has the expected view. */
async function measure(scenario, act) {
  act()
  const atMs = nowMs()
  views.expect(living.map(({ nodeId }) => nodeId))
  const agreedMs = await settled(atMs + timeoutMs)
  const ok = agreedMs !== undefined
  const { falseUnreachable, differences } = views
  const lastMs = ok ? Math.max(0, Math.round(agreedMs - atMs)) : null
  say({ scenario, nodes, ok, lastMs, falseUnreachable, differences })
  // Later scenarios need a converged cluster.
  if (!ok) process.exit(1)
}

/** Returns when the views reached their expected stable state, or undefined after `untilMs`. */
async function settled(untilMs) {
  while (nowMs() < untilMs) {
    const { changedMs, differences } = views
    await sleep(differences === 0 ? CALM_MS : POLL_MS)
    if (differences === 0 && views.changedMs === changedMs) return changedMs
  }
  return undefined
}

async function quiet() {
  views.expect(living.map(({ nodeId }) => nodeId))
  const sum = (of) => living.reduce((total, agent) => total + of(agent), 0)
  const [startedMs, cpuMs] = [nowMs(), sum((agent) => agent.cpuMs())]
  await sleep(QUIET_MS)
  const nodeSeconds = ((nowMs() - startedMs) / 1000) * nodes
  say({
    scenario: `quiet:${QUIET_MS / 1000}s`,
    nodes,
    ok: views.differences === 0,
    falseUnreachable: views.falseUnreachable,
    cpuMsPerNodeSecond: (sum((agent) => agent.cpuMs()) - cpuMs) / nodeSeconds,
    rssKiBPerNode: Math.round(sum((agent) => agent.rssKiB()) / nodes),
  })
}

function say(value) {
  process.stdout.write(`${JSON.stringify(value)}\n`)
}
