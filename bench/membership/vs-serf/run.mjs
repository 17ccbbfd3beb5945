// One run of one peer: a cluster is formed, left alone for a while, and loses a node in two ways.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { HostNetwork } from '../../../dist/lab/live/host-network.js'
import { Child } from '../../messaging/transport/child.mjs'

const SERF = fileURLToPath(new URL('./serf-load.mjs', import.meta.url))
const SKEIN = fileURLToPath(new URL('../../../dist/cli/main.js', import.meta.url))
/** After `form`, in this order: `serf-load.mjs` plays the same. */
const SCENARIOS = ['quiet:10s', 'crash:1', 'silent:1']
/** What a scenario may take beside its timeout: processes that start, and a cluster that is put together again. */
const GRACE_MS = 180_000

/** In the order of their turns. */
export function peersOf({ profiles, isOneProcessPerNode, timeoutSeconds }) {
  const serf = profiles.map((profile) => ({
    name: `serf ${profile}`,
    command: (nodes) => [SERF, nodes, profile, 1000 * timeoutSeconds],
  }))
  const rest = ['--scenario', SCENARIOS.join(','), '--timeout', timeoutSeconds, '--json']
  const skein = {
    name: 'skein',
    command: (nodes) => [
      ...[SKEIN, 'load', '--nodes', nodes],
      ...(isOneProcessPerNode ? ['--processes', nodes] : []),
      ...rest,
    ],
  }
  return [...serf, skein]
}

/**
 * What was measured, by scenario: `{form, quiet, crash, silent}`. After one in which not all came to agree there are no more. With
 * `hasNetwork` the run has a loopback interface to itself, and `quiet` tells of the bytes on it.
 */
export async function runPeer({ command }, { nodes, timeoutSeconds, hasNetwork }) {
  const network = hasNetwork ? await HostNetwork.open(1) : undefined
  // Killed with this process, however it ends.
  const words = ['setpriv', '--pdeathsig', 'KILL', process.execPath, ...command(nodes).map(String)]
  const [program, ...args] = network?.command(0, words) ?? words
  const child = new Child(program, args)
  const results = {}
  try {
    let formed
    for (const scenario of ['form', ...SCENARIOS]) {
      const [kind] = scenario.split(':')
      const next = child.next(1000 * timeoutSeconds + GRACE_MS)
      const line = kind === 'form' ? await next : await next.catch(brokenDown)
      results[kind] = line
      // Its process may be gone by now.
      if (!line.ok) break
      if (hasNetwork && kind === 'form') formed = trafficNow(child.pid)
      if (hasNetwork && kind === 'quiet') {
        const { atMs, bytes } = trafficNow(child.pid)
        const seconds = (atMs - formed.atMs) / 1000
        results.quiet = { ...line, wireBytesPerNodeSecond: (bytes - formed.bytes) / seconds / nodes }
      }
    }
    return results
  } finally {
    await child.stop()
    network?.close()
  }
}

/** A cluster that broke down in a scenario counts as one that never came to agree: left out, it would look better than it is. */
function brokenDown({ message }) {
  return { ok: false, lastMs: null, falseUnreachable: 0, failure: message }
}

/** All that has gone over the loopback interface of this process, headers included. */
function trafficNow(pid) {
  const counters = readFileSync(`/proc/${pid}/net/dev`, 'latin1')
  return { atMs: performance.now(), bytes: Number(/^\s*lo:\s*(\d+)/m.exec(counters)[1]) }
}
