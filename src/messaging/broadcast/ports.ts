/** The world as those need it who ask everybody, pass a question on, or answer it. */
import type { Uid } from '../../core/model/address.js'
import type { ClusterState, Member } from '../../core/model/model.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { PeerLink } from '../peers/peer-link.js'

export interface AskingPorts {
  readonly endpoint: MessagingEndpoint
  state(): Pick<ClusterState, 'members' | 'quarantined'>
  /** Where more is to be done than to look it up. */
  linkTo?(member: Member): PeerLink
}

/** Throws where nothing can be sent to it. */
export function linkTo(ports: AskingPorts, member: Member): PeerLink {
  return (
    ports.linkTo?.(member) ?? ports.endpoint.plane.ensure(member.uid, member.address, member.nodeId).client
  )
}

/** Undefined for a stranger, and for one with which nothing is exchanged any more. */
export function memberOf(ports: AskingPorts, uid: Uid): Member | undefined {
  const { members, quarantined } = ports.state()
  if (quarantined.some((node) => node.uid === uid)) return undefined
  return members.find((member) => member.uid === uid && member.status !== 'down')
}
