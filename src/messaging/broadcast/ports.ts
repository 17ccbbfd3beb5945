/** The dependencies and member lookups shared by the caller, delegate and responder of `requestAll`. */
import type { Uid } from '../../base/address.js'
import type { ClusterState, Member } from '../../membership/model/model.js'
import type { MessagingEndpoint } from '../endpoint.js'
import type { PeerLink } from '../peers/peer-link.js'

export interface RequestAllPorts {
  readonly endpoint: MessagingEndpoint
  state(): Pick<ClusterState, 'members' | 'quarantined'>
  /** Overrides the default lookup of a member's link. */
  linkTo?(member: Member): PeerLink
}

/** Returns the link to a member. Throws if nothing can be sent to it. */
export function linkTo(ports: RequestAllPorts, member: Member): PeerLink {
  return (
    ports.linkTo?.(member) ?? ports.endpoint.plane.ensure(member.uid, member.address, member.nodeId).client
  )
}

/** Returns undefined for an unknown, downed or quarantined node. */
export function memberOf(ports: RequestAllPorts, uid: Uid): Member | undefined {
  const { members, quarantined } = ports.state()
  if (quarantined.some((node) => node.uid === uid)) return undefined
  return members.find((member) => member.uid === uid && member.status !== 'down')
}
