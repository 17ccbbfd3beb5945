/** What a node says of itself at its contact point, and how it is read. */
import { type Address, formatAddress, isUid, parseAddress, type Uid } from '../core/model/address.js'
import type { ClusterState, MemberStatus } from '../core/model/model.js'
import { BOOTSTRAP_LIMITS } from './limits.js'

/** The answer of `GET /bootstrap/contact`. Addresses are texts there. */
export interface ContactAnswer {
  readonly cluster: string
  readonly nodeId: string
  readonly uid: Uid
  /** Where the node is dialled by other members. */
  readonly address: Address
  /** Members that let newcomers in, at most five. Empty: there is no cluster to join through this node. */
  readonly members: readonly Address[]
  /** Whether this node may found a cluster. */
  readonly mayFound: boolean
  /** Whom this node would have found the cluster. Undefined until it has heard from as many as it must. */
  readonly founder: Uid | undefined
}

/** The answer of a node that belongs to a cluster; undefined for any other. Its own name comes first, so that newcomers spread. */
export function memberContact({ cluster, self, members }: ClusterState): ContactAnswer | undefined {
  if (!members.includes(self)) return undefined
  const welcoming = members.filter(
    ({ status, reachability }) => reachability === 'reachable' && WELCOMING.has(status),
  )
  const named = welcoming.includes(self) ? [self, ...welcoming.filter((m) => m !== self)] : welcoming
  const { nodeId, uid, address } = self
  return {
    cluster,
    nodeId,
    uid,
    address,
    members: named.slice(0, BOOTSTRAP_LIMITS.membersNamedMax).map((member) => member.address),
    mayFound: false,
    founder: undefined,
  }
}

const WELCOMING: ReadonlySet<MemberStatus> = new Set(['joining', 'weaklyUp', 'up'])

/** As it goes over HTTP. */
export function contactJson(answer: ContactAnswer): Readonly<Record<string, unknown>> {
  return {
    ...answer,
    address: formatAddress(answer.address),
    members: answer.members.map(formatAddress),
    founder: answer.founder ?? null,
  }
}

/** Reads what came over HTTP; undefined for anything that is no contact point's answer. Never throws. */
export function readContact(text: string): ContactAnswer | undefined {
  let json: Record<string, unknown>
  try {
    json = JSON.parse(text) as Record<string, unknown>
  } catch {
    return undefined
  }
  if (typeof json !== 'object' || json === null) return undefined
  const { cluster, nodeId, uid, mayFound, founder } = json
  const address = readAddress(json['address'])
  const members = readMembers(json['members'])
  if (typeof cluster !== 'string' || typeof nodeId !== 'string' || !isUid(uid)) return undefined
  if (address === undefined || members === undefined || typeof mayFound !== 'boolean') return undefined
  if (founder !== null && !isUid(founder)) return undefined
  return { cluster, nodeId, uid, address, members, mayFound, founder: founder ?? undefined }
}

function readAddress(value: unknown): Address | undefined {
  const address = typeof value === 'string' ? parseAddress(value) : undefined
  return address === undefined || address.port === 0 ? undefined : address
}

function readMembers(value: unknown): readonly Address[] | undefined {
  if (!Array.isArray(value) || value.length > BOOTSTRAP_LIMITS.membersNamedMax) return undefined
  const members = value.map(readAddress)
  return members.includes(undefined) ? undefined : (members as Address[])
}

/** Who asks: its own contact point and uid. It is believed only in so far as it may be asked back sooner. */
export interface Asker {
  readonly contactPoint: string
  readonly uid: Uid
  /** It belongs to a cluster since a moment ago. */
  readonly isMember: boolean
}

export function askerText({ contactPoint, uid, isMember }: Asker): string {
  return `${uid}${isMember ? '!' : ''}@${contactPoint}`
}

/** Undefined where nothing usable was told. */
export function readAsker(text: string | undefined): Asker | undefined {
  if (text === undefined || text.length > BOOTSTRAP_LIMITS.askerBytesMax) return undefined
  const [, uid, mark, contactPoint] = /^([0-9a-f]{16})(!?)@(.+)$/.exec(text) ?? []
  return isUid(uid) && contactPoint !== undefined ? { uid, contactPoint, isMember: mark === '!' } : undefined
}
