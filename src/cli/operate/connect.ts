/** Connects to a node through its local control socket or, with `--url`, its management server. */

import type { Closed } from '../../cluster/events/events.js'
import type { ClusterState } from '../../membership/model/model.js'
import type { AgentClient } from './agent-client.js'
import { findAgent } from './find-agent.js'
import { follow } from './follow.js'
import { NoAgent, wrongUsage } from './operator-error.js'

export interface ConnectFlags {
  readonly agent?: string
  readonly url?: string
  /** The tokens read from the file. */
  readonly tokenFile?: readonly string[]
  readonly caFile?: string
}

export async function connectAgent({ agent, url, tokenFile, caFile }: ConnectFlags): Promise<AgentClient> {
  if (url !== undefined) return (await import('./url-client.js')).urlClient(url, tokenFile, caFile)
  if (tokenFile !== undefined) throw wrongUsage('--token-file requires --url')
  if (caFile !== undefined) throw wrongUsage('--ca-file requires --url')
  return findAgent(agent)
}

/** Yields each state, and finally the close reason unless the node was killed. */
export async function* views(
  client: AgentClient,
  signal?: AbortSignal,
): AsyncGenerator<ClusterState | Closed, void> {
  for await (const { state, closed } of follow(client, signal)) {
    if (state !== undefined) yield state
    if (closed !== undefined) yield closed
  }
}

export function disconnectedError({ place }: AgentClient): NoAgent {
  return new NoAgent(`the agent at ${place} disconnected unexpectedly`)
}
