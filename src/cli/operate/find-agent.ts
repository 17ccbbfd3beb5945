/** Finds the local node that a command addresses: the only one, or the one that `--agent` names. */
import { existsSync } from 'node:fs'
import { basename } from 'node:path'
import { CONTROL_LIMITS } from '../../operate/control-socket/limits.js'
import {
  controlFolders,
  faultOf,
  removeIfAbandoned,
  socketPaths,
  socketPathsOf,
} from '../../operate/control-socket/socket-file.js'
import { JSON_LINES_SOCKET } from '../../wire/previous-release.js'
import { tableLines } from '../table.js'
import { NoAgent, type OperatorError } from './operator-error.js'
import { OLD_NODE, SocketClient } from './socket-client.js'

interface Found {
  readonly client: SocketClient
  /** Why the node has not identified itself. */
  readonly fault?: OperatorError
}

/**
 * `reference` is a nodeId, an address, a uid, or the path of a socket, with a slash. Rejects with
 * `OperatorError`.
 */
export async function findAgent(reference: string | undefined): Promise<SocketClient> {
  if (reference !== undefined && basename(reference) !== reference && existsSync(reference))
    return new SocketClient(reference).identify()
  // Try sockets with a matching file name first, to avoid waiting for other, unresponsive agents.
  const candidates = reference === undefined ? [] : await agentsAt(socketPathsOf(reference))
  const byFileName = agentsNamed(reference, candidates)
  if (byFileName.length === 1) return byFileName[0]!.client
  const agents = await agentsHere()
  const matches = agentsNamed(reference, agents)
  if (matches.length === 1) return matches[0]!.client
  // A file name is too short to identify a node, but it tells which failure to report.
  if (matches.length === 0 && candidates[0]?.fault !== undefined) throw candidates[0].fault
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
export function agentsHere(): Promise<Found[]> {
  return agentsAt(socketPaths())
}

/** Identifies the agent at each path, and removes stale sockets. */
async function agentsAt(paths: readonly string[]): Promise<Found[]> {
  const found = await Promise.all(
    paths.map(async (path): Promise<Found | undefined> => {
      const client = new SocketClient(path)
      try {
        return { client: await client.identify(CONTROL_LIMITS.whoTimeoutMs) }
      } catch (error) {
        return (await removeIfAbandoned(path)) ? undefined : { client, fault: error as OperatorError }
      }
    }),
  )
  return found.filter((agent) => agent !== undefined)
}

/** Without a name, all agents match. */
function agentsNamed(name: string | undefined, agents: readonly Found[]): readonly Found[] {
  if (name === undefined) return agents
  return agents.filter(({ client: { who } }) => [who?.nodeId, who?.address, who?.uid].includes(name))
}

function agentLines(agents: readonly Found[]): string[] {
  const rows = agents.map(({ client: { place, who }, fault }) =>
    who === undefined
      ? [
          '?',
          '',
          fault?.code === OLD_NODE ? `${JSON_LINES_SOCKET.releases}: use --url` : 'does not answer',
          '',
          place,
        ]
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
