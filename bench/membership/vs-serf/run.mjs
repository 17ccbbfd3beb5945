// One run of one peer: form a cluster, leave it idle, kill one node and pause another.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { HostNetwork } from '../../../dist/lab/live/host-network.js'
import { LineProcess } from '../../lib/line-process.mjs'

const SERF = fileURLToPath(new URL('./serf-load.mjs', import.meta.url))
const SKEIN = fileURLToPath(new URL('../../../dist/cli/main.js', import.meta.url))
/** The scenarios after `form`. Must match `serf-load.mjs`. */
const SCENARIOS = ['quiet:10s', 'crash:1', 'silent:1']
/** Added to a scenario's timeout, for starting processes and restoring the cluster. */
const GRACE_MS = 180_000

/** In the order in which they run. */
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
 * Returns results by scenario: `{form, quiet, crash, silent}`. Stops at the first scenario that does not
 * converge. With `hasNetwork`, the run has its own loopback interface, and `quiet` includes its traffic.
 */
export async function runPeer({ command }, { nodes, timeoutSeconds, hasNetwork }) {
  const network = hasNetwork ? await HostNetwork.open(1) : undefined
  // The kernel kills the child if this process dies.
  const words = ['setpriv', '--pdeathsig', 'KILL', process.execPath, ...command(nodes).map(String)]
  const [program, ...args] = network?.command(0, words) ?? words
  const child = new LineProcess(program, args)
  const results = {}
  try {
    let formed
    for (const scenario of ['form', ...SCENARIOS]) {
      const [kind] = scenario.split(':')
      const next = child.next(1000 * timeoutSeconds + GRACE_MS)
      const line = kind === 'form' ? await next : await next.catch(brokenDown)
      results[kind] = line
      // The peer's process may already have exited.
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

/** Counts a failed scenario as never converging. Omitting it would flatter the peer. */
function brokenDown({ message }) {
  return { ok: false, lastMs: null, falseUnreachable: 0, failure: message }
}

/** Total bytes on the loopback interface of that process, including headers. */
function trafficNow(pid) {
  const counters = readFileSync(`/proc/${pid}/net/dev`, 'latin1')
  return { atMs: performance.now(), bytes: Number(/^\s*lo:\s*(\d+)/m.exec(counters)[1]) }
}
