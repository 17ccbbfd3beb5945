/**
 * The request and response formats of a probe. A node that uses discovery probes contact points (the
 * management servers of other nodes) to learn whether they know a cluster to join.
 */
import { type Address, formatAddress, isUid, parseAddress, type Uid } from '../../base/address.js'
import type { ClusterState, DiscoveredNode, MemberStatus } from '../../membership/model/model.js'
import * as json from '../../wire/json.js'
import { BOOTSTRAP_LIMITS } from './limits.js'

/** The response of `GET /bootstrap/contact`. */
export interface ContactAnswer {
  readonly cluster: string
  readonly nodeId: string
  readonly uid: Uid
  /** The advertised cluster address. */
  readonly address: Address
  /** At most five members that admit joiners. Empty if this node knows no cluster to join. */
  readonly members: readonly Address[]
  /** The uids of `members`, in the same order. */
  readonly memberUids?: readonly Uid[] | undefined
  readonly mayFound: boolean
}

/** The answer of a member, else undefined. It lists itself first, to spread joiners over the members. */
export function memberContact({ cluster, self, members }: ClusterState): ContactAnswer | undefined {
  if (!members.includes(self)) return undefined
  const admitting = members.filter(
    ({ status, reachability }) => reachability === 'reachable' && ADMITTING_STATUSES.has(status),
  )
  const selfFirst = admitting.includes(self) ? [self, ...admitting.filter((m) => m !== self)] : admitting
  const named = selfFirst.slice(0, BOOTSTRAP_LIMITS.membersNamedMax)
  const { nodeId, uid, address } = self
  return {
    cluster,
    nodeId,
    uid,
    address,
    members: named.map((member) => member.address),
    memberUids: named.map((member) => member.uid),
    mayFound: false,
  }
}

/** The incarnations that an answer vouches for: its sender, and the members that it names. */
export function incarnationsIn({
  uid,
  address,
  members,
  memberUids = [],
}: ContactAnswer): readonly DiscoveredNode[] {
  const named = memberUids.slice(0, members.length).map((one, i) => ({ uid: one, address: members[i]! }))
  return [{ uid, address }, ...named.filter((member) => member.uid !== uid)]
}

const ADMITTING_STATUSES: ReadonlySet<MemberStatus> = new Set(['joining', 'weaklyUp', 'up'])

const ADDRESS = json.where(json.converted(json.text, parseAddress, formatAddress), ({ port }) => port !== 0)
const ANSWER = json.object<ContactAnswer>({
  cluster: json.text,
  nodeId: json.text,
  uid: json.uid,
  address: ADDRESS,
  members: json.list(ADDRESS, BOOTSTRAP_LIMITS.membersNamedMax),
  memberUids: json.optional(json.list(json.uid, BOOTSTRAP_LIMITS.membersNamedMax)),
  mayFound: json.flag,
})

export const contactJson = (answer: ContactAnswer) =>
  ANSWER.write(answer) as Readonly<Record<string, unknown>>

/** Parses a response body. Returns undefined if it is invalid. */
export const readContact = (text: string) => json.decode(ANSWER, text)

/** The sender of a probe. It is not authenticated, and only used to probe the sender sooner. */
export interface Asker {
  readonly contactPoint: string
  readonly uid: Uid
  readonly isMember: boolean
}

export function askerText({ contactPoint, uid, isMember }: Asker): string {
  return `${uid}${isMember ? '!' : ''}@${contactPoint}`
}

/** Returns undefined if the text is missing or invalid. */
export function readAsker(text: string | undefined): Asker | undefined {
  if (text === undefined || text.length > BOOTSTRAP_LIMITS.askerBytesMax) return undefined
  const [, uid, mark, contactPoint] = /^([0-9a-f]{16})(!?)@(.+)$/.exec(text) ?? []
  return isUid(uid) && contactPoint !== undefined ? { uid, contactPoint, isMember: mark === '!' } : undefined
}
