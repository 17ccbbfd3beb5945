/** Resolves a uid, node ID or address to a member. */

import { type Address, formatAddress, parseAddress, sameAddress } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { memberByUid } from '../../membership/model/member-index.js'
import type { Member } from '../../membership/model/model.js'

/** An error lists at most this many members. It must be cheap: each send to a removed member throws one. */
export const MEMBERS_LISTED_MAX = 12

/** A member object, uid, node ID or address (`'host:port'` or `{ host, port }`). */
export type NodeReference = string | { readonly uid: string } | Address

/** Converts a reference to a string. Throws `ERR_SKEIN_INVALID_OPTION` if it has the wrong type. */
export function nameOf(reference: NodeReference): string {
  if (typeof reference === 'string') return reference
  const { uid, host, port } = (reference ?? {}) as Partial<Address & { uid: string }>
  if (typeof uid === 'string') return uid
  if (typeof host === 'string' && typeof port === 'number') return formatAddress({ host, port })
  throw new InvalidOptionError('node', reference, 'a member, a uid, a nodeId or an address')
}

/** Returns the matching member. Throws `ERR_SKEIN_NOT_MEMBER` unless exactly one matches. */
export function findMember<M extends Member>(members: readonly M[], reference: NodeReference): M {
  const name = nameOf(reference)
  const isUid = typeof reference !== 'string' && 'uid' in reference
  const indexed = isUid ? memberByUid(members, name) : undefined
  if (indexed !== undefined) return indexed
  const address = parseAddress(name)
  const isThere = (m: M) => address !== undefined && sameAddress(m.address, address)
  const found = members.filter((m) => m.uid === name || (!isUid && (m.nodeId === name || isThere(m))))
  if (found.length === 1) return found[0]!
  if (members.length === 0) throw outside()
  const quoted = JSON.stringify(name)
  const fault =
    found.length === 0
      ? `no member is called ${quoted}. Nothing changed. ${list(members)}`
      : `${found.length} members are called ${quoted}. Nothing changed: name the uid instead. ${list(found)}`
  throw new SkeinError('ERR_SKEIN_NOT_MEMBER', fault)
}

/** The error for calls made while the node is rejoining. */
export function outside(): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_NOT_MEMBER',
    'this node is rejoining and is not in a cluster at the moment. Nothing was done: try again when it is a member (event rejoined)',
    { retryable: true },
  )
}

function list(members: readonly Member[]): string {
  if (members.length > MEMBERS_LISTED_MAX) return `There are ${members.length} members`
  return `Members: ${members.map((m) => `${m.nodeId} at ${formatAddress(m.address)}, uid ${m.uid}`).join('; ')}`
}
