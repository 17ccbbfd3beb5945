// Runs the same scenarios on skein and serf clusters, and compares them.
import { spawnSync } from 'node:child_process'
import { noHostNetwork } from '../../../dist/lab/live/host-network.js'
import { describeMachine, machineText } from '../../../dist/lab/report/machine.js'
import { usageError } from '../../lib/flags.mjs'
import { renderTargets } from '../../lib/target.mjs'
import { rowsOf, targetsOf } from './figures.mjs'
import { readOptions } from './options.mjs'
import { peersOf, runPeer } from './run.mjs'
import { renderRows } from './table.mjs'

const options = readOptions(process.argv.slice(2))
expectTool('serf', 'serf')
expectTool('setpriv', 'util-linux')
const noNetwork = noHostNetwork()
if (noNetwork !== undefined) note(`traffic is left out: ${noNetwork}`)
const peers = peersOf(options)
const machine = describeMachine()
const bars = []
if (!options.json) process.stdout.write(`${machineText(machine)}\n${howMeasured()}\n`)
for (const nodes of options.sizes) {
  const runs = await runsWith(nodes)
  const rows = rowsOf(runs)
  bars.push(...targetsOf(rows, nodes, options.isOneProcessPerNode))
  if (options.json) for (const row of rows) process.stdout.write(`${JSON.stringify({ nodes, ...row })}\n`)
  else process.stdout.write(renderRows(rows, nodes, Object.keys(runs)))
}
if (!options.json) process.stdout.write(`${renderTargets(bars)}\nload at the end ${describeMachine().load}\n`)

/** Interleaves the peers, so that background load affects them equally. */
async function runsWith(nodes) {
  const runs = Object.fromEntries(peers.map(({ name }) => [name, []]))
  for (let run = 1; run <= options.runs; run += 1) {
    for (const peer of peers) {
      const label = `${nodes} nodes, run ${run} of ${options.runs}, ${peer.name}`
      try {
        const results = await runPeer(peer, { ...options, nodes, hasNetwork: noNetwork === undefined })
        runs[peer.name].push(results)
        note(`${label}: ${timesOf(results)}`)
      } catch (error) {
        note(`${label} failed: ${error.message}`)
        process.exitCode = 1
      }
    }
  }
  return runs
}

function timesOf(results) {
  const times = Object.entries(results).flatMap(([scenario, { lastMs, failure }]) => {
    if (failure !== undefined) return [`${scenario} never (${failure})`]
    return scenario === 'quiet' ? [] : [`${scenario} ${lastMs === null ? 'never' : `${lastMs} ms`}`]
  })
  const isLate = Object.values(results).some(({ overloaded }) => overloaded)
  return `${times.join(', ')}; load ${describeMachine().load}${isLate ? ', which kept nodes waiting' : ''}`
}

function howMeasured() {
  const processes = options.isOneProcessPerNode ? 'one process per node' : 'nodes of skein share processes'
  return `medians (and extremes) of ${options.runs} interleaved runs, ${processes}; x skein: serf's best profile to skein`
}

function expectTool(tool, packageName) {
  if (spawnSync(tool, ['--version']).error === undefined) return
  usageError(
    `${tool} is not installed: on Debian and Ubuntu, apt-get install ${packageName}. Nothing was measured`,
  )
}

function note(text) {
  process.stderr.write(`bench: ${text}\n`)
}
