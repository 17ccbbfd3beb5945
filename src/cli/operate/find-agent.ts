/** Finds the local node that a command addresses: the only one, or the one that `--agent` names. */
import { existsSync } from 'node:fs'
import { basename } from 'node:path'
import { ask } from '../../operate/control-socket/client.js'
import { CONTROL_LIMITS } from '../../operate/control-socket/limits.js'
import {
  controlFolders,
  faultOf,
  removeIfAbandoned,
  socketPaths,
  socketPathsOf,
} from '../../operate/control-socket/socket-file.js'
import { tableLines } from '../table.js'
import { NoAgent } from './operator-error.js'
import { SocketAgent } from './socket-agent.js'

/**
 * `reference` is a nodeId, an address, a uid, or the path of a socket, with a slash. Rejects with
 * `OperatorError`.
 */
export async function findAgent(reference: string | undefined): Promise<SocketAgent> {
  if (reference !== undefined && basename(reference) !== reference && existsSync(reference)) {
    const { who } = await new SocketAgent(reference, undefined).ask({ cmd: 'who' })
    return new SocketAgent(reference, who)
  }
  // Try sockets with a matching file name first, to avoid waiting for other, unresponsive agents.
  const byFileName =
    reference === undefined ? [] : agentsNamed(reference, await agentsAt(socketPathsOf(reference)))
  if (byFileName.length === 1) return byFileName[0]!
  const agents = await agentsHere()
  const matches = reference === undefined ? agents : agentsNamed(reference, agents)
  if (matches.length === 1) return matches[0]!
  if (agents.length === 0) throw new NoAgent(noAgentText())
  const fault =
    reference === undefined
      ? `${agents.length} agents are running on this machine; choose one with --agent <nodeId|path>`
      : matches.length === 0
        ? `no local agent or socket is called ${JSON.stringify(reference)}; pass --url for a remote node, or choose one of these`
        : `${matches.length} agents are called ${JSON.stringify(reference)}; pass the socket path instead`
  const listed = matches.length === 0 ? agents : matches
  throw new NoAgent([`${fault}:`, ...agentLines(listed)].join('\n'))
}

/** Lists this user's local agents, including unresponsive ones. */
export function agentsHere(): Promise<SocketAgent[]> {
  return agentsAt(socketPaths())
}

/** Identifies the agent at each path, and removes stale sockets. */
async function agentsAt(paths: readonly string[]): Promise<SocketAgent[]> {
  const found = await Promise.all(
    paths.map(async (path): Promise<SocketAgent | undefined> => {
      try {
        return new SocketAgent(path, (await ask(path, { cmd: 'who' }, CONTROL_LIMITS.whoTimeoutMs)).who)
      } catch {
        return (await removeIfAbandoned(path)) ? undefined : new SocketAgent(path, undefined)
      }
    }),
  )
  return found.filter((agent) => agent !== undefined)
}

function agentsNamed(name: string, agents: readonly SocketAgent[]): SocketAgent[] {
  return agents.filter(({ who }) => who?.nodeId === name || who?.address === name || who?.uid === name)
}

function agentLines(agents: readonly SocketAgent[]): string[] {
  const rows = agents.map(({ place, who }) =>
    who === undefined
      ? ['?', '', 'does not answer', '', place]
      : [who.nodeId, who.cluster, who.status, `pid ${who.pid}`, place],
  )
  return tableLines(['node', 'cluster', 'status', 'process', 'socket'], rows).map((line) => `  ${line}`)
}

function noAgentText(): string {
  const folders = controlFolders()
  const faults = folders.map(faultOf).filter((fault) => fault !== undefined)
  const looked = faults.length > 0 ? faults.join('; ') : `looked in ${folders.join(' and ')}`
  return (
    `no running node found (${looked}). If skein is embedded in your service or runs on another host, enable "management" and pass ` +
    '--url http://127.0.0.1:7626, or call serveControl(cluster). For a standalone node, run "skein agent"; for another socket, pass --agent <path>'
  )
}
