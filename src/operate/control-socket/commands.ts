/** Executes control commands, for the control socket, the management server and the agent's IPC channel. */

import { formatAddress } from '../../base/address.js'
import { errorText, isSkeinError } from '../../base/errors.js'
import type { Membership } from '../../cluster/membership.js'
import { findMember } from '../../cluster/messaging/member-lookup.js'
import { nodeText } from '../../cluster/text/events.js'
import { type EntityRequest, executeEntityRequest } from './entities.js'
import type { Outsider } from './outsider.js'
import { overrideObstacle } from './override.js'
import type {
  AgentIdentity,
  ControlAnswer,
  ControlCommand,
  ControlErrorCode,
  ControlReply,
  ControlRequest,
} from './protocol.js'

/** The node that commands operate on. */
export interface Controlled {
  /** Undefined until this node has joined. */
  cluster(): Membership | undefined
  /** The node's status while it is not in a cluster. */
  readonly outsider?: () => Outsider | undefined
  /** Available before the node has joined. */
  readonly name: { readonly cluster: string; readonly nodeId: string }
  /** Starts a graceful leave, or aborts the join. */
  leave(): void
}

/** A command was refused, and nothing changed. */
class Refused extends Error {
  readonly code: ControlErrorCode

  constructor(code: ControlErrorCode, message: string) {
    super(message)
    this.code = code
  }
}

/** Executes a command synchronously, so that its result is a consistent snapshot. Never throws. */
export function answer(controlled: Controlled, request: ControlRequest): ControlReply {
  const { id } = request
  try {
    return { id, ok: true, ...execute(controlled, request) }
  } catch (error) {
    return refusalOf(id, error)
  }
}

/** Answers the asynchronous `units` command. Never rejects. */
export async function answerUnits(
  controlled: Controlled,
  { id, prefix }: { readonly id: number; readonly prefix?: string | undefined },
): Promise<ControlReply> {
  try {
    return { id, ok: true, ownership: await requireJoined(controlled).operator.ownership({ prefix }) }
  } catch (error) {
    return refusalOf(id, error)
  }
}

/** Answers the asynchronous `entities` command. Never rejects. */
export async function answerEntities(
  controlled: Controlled,
  { id, request }: { readonly id: number; readonly request?: unknown },
): Promise<ControlReply> {
  try {
    const { operator } = requireJoined(controlled)
    return { id, ok: true, result: await executeEntityRequest(operator, request as EntityRequest) }
  } catch (error) {
    return refusalOf(id, error)
  }
}

function refusalOf(id: number, error: unknown): ControlReply {
  const known = isSkeinError(error) || error instanceof Refused
  const message = errorText(error)
  return { id, ok: false, code: known ? error.code : 'ERR_UNKNOWN', message }
}

function execute(controlled: Controlled, command: ControlCommand): ControlAnswer {
  switch (command.cmd) {
    case 'who':
      return { who: who(controlled) }
    case 'state':
      return { state: requireJoined(controlled).state }
    case 'explain':
      return { explanation: requireJoined(controlled).explain() }
    case 'detection':
      return { detection: requireJoined(controlled).detection() }
    case 'decide':
      return { decisions: requireJoined(controlled).operator.whatIf() }
    case 'counters':
      return { counters: requireJoined(controlled).counters() }
    case 'peers':
      return { peers: requireJoined(controlled).peers() }
    case 'leave':
      return leave(controlled, command.node)
    case 'down':
      return down(requireJoined(controlled), command)
    case 'found':
      return found(controlled)
    case 'goOnWithout':
      return goOnWithout(requireJoined(controlled), command.nodes)
    default:
      throw new Refused('ERR_UNKNOWN_COMMAND', 'no such command; nothing changed')
  }
}

function requireJoined(controlled: Controlled): Membership {
  const cluster = controlled.cluster()
  const why = controlled.outsider?.()?.why
  if (cluster !== undefined && why === undefined) return cluster
  const when = cluster === undefined ? 'has not joined yet' : 'is not in a cluster now'
  throw new Refused('ERR_NOT_JOINED', `this agent ${when}${why === undefined ? '' : `: ${why}`}`)
}

function who(controlled: Controlled): AgentIdentity {
  const isOutside = controlled.outsider?.()?.why !== undefined
  const self = isOutside ? undefined : controlled.cluster()?.self
  const { pid } = process
  if (self === undefined) return { pid, ...controlled.name, status: 'starting' }
  const { uid, nodeId, status } = self
  return { pid, cluster: controlled.name.cluster, nodeId, uid, address: formatAddress(self.address), status }
}

function leave(controlled: Controlled, node: string | undefined): ControlAnswer {
  if (node === undefined) {
    controlled.leave()
    return {}
  }
  const cluster = requireJoined(controlled)
  const { uid } = findMember(cluster.state.members, checkNodeReference(node))
  if (uid === cluster.self.uid) controlled.leave()
  // The client observes the outcome in the cluster state.
  else cluster.leave({ uid }).catch(() => {})
  return {}
}

function down(cluster: Membership, command: Extract<ControlCommand, { cmd: 'down' }>): ControlAnswer {
  const member = findMember(cluster.state.members, checkNodeReference(command.node))
  if (command.onlyUnreachable === true && member.reachability !== 'unreachable') {
    throw new Refused(
      'ERR_REACHABLE',
      `${nodeText(member)} is ${member.reachability} again and was not downed`,
    )
  }
  cluster.down(member)
  return {}
}

function found(controlled: Controlled): ControlAnswer {
  if (controlled.outsider?.()?.found() || controlled.cluster()?.found()) return {}
  const cluster = controlled.cluster()
  const members = cluster?.state.members ?? []
  const obstacle = members.length > 0 ? overrideObstacle(cluster?.operator.authority(), members) : undefined
  throw new Refused(
    'ERR_NOT_WAITING',
    `${obstacle ?? 'this node is not waiting to form a cluster'}; nothing changed`,
  )
}

function goOnWithout(cluster: Membership, nodes: unknown): ControlAnswer {
  if (!Array.isArray(nodes))
    throw new Refused('ERR_INVALID_ARGUMENT', 'nodes must be a list; nothing changed')
  cluster.goOnWithout(nodes.map(checkNodeReference))
  return {}
}

/** Validates an untrusted node reference. */
function checkNodeReference(node: unknown): string {
  if (typeof node === 'string') return node
  throw new Refused('ERR_INVALID_ARGUMENT', 'node must be a nodeId, an address or a uid; nothing changed')
}
