/** Builds the `Member` objects that users see. */

import { compareAddress } from '../../base/address.js'
import type { Handled } from '../model/handled.js'
import type { Member, MemberEntry } from '../model/model.js'
import { shownStatus } from '../state/member-status.js'
import type { ReadonlyContext } from './context.js'

const NO_METADATA: Member['metadata'] = Object.freeze({})

const sharedViews: Readonly<Record<Member['reachability'], WeakMap<MemberEntry, Member>>> = {
  reachable: new WeakMap(),
  stalled: new WeakMap(),
  unreachable: new WeakMap(),
}

/** Converts an entry to a public `Member`. Nodes in one process share the object if it has no metadata. */
export function memberView(entry: MemberEntry, context: ReadonlyContext): Member {
  const { publishedStatus, state } = context
  if (state.metadata.size > 0 && state.metadata.has(entry.uid)) return viewOf(entry, context)
  const views = sharedViews[(publishedStatus.size > 0 && publishedStatus.get(entry.uid)) || 'reachable']
  let member = views.get(entry)
  if (member === undefined) {
    member = viewOf(entry, context)
    views.set(entry, member)
  }
  return member
}

/** Users do not see the fields after `upNumber`. */
export type ShownEntry = Handled<
  MemberEntry,
  | 'uid'
  | 'nodeId'
  | 'address'
  | 'roles'
  | 'appVersion'
  | 'site'
  | 'status'
  | 'upNumber'
  | 'cause'
  | 'downReason'
  | 'hasDisk'
  | 'unknownLabels'
  | 'knowsQuorumSteps'
  | 'origin'
  | 'seq'
>

function viewOf(entry: ShownEntry, { state, publishedStatus }: ReadonlyContext): Member {
  const metadataEntry = state.metadata.get(entry.uid)
  return {
    uid: entry.uid,
    nodeId: entry.nodeId,
    address: entry.address,
    roles: entry.roles,
    appVersion: entry.appVersion,
    status: shownStatus(entry),
    upNumber: entry.upNumber,
    metadata: metadataEntry === undefined ? NO_METADATA : Object.fromEntries(metadataEntry.metadata),
    metadataVersion: metadataEntry?.seq ?? 0,
    reachability: publishedStatus.get(entry.uid) ?? 'reachable',
    ...entry.site,
  }
}

export function byAddress(a: Member, b: Member): number {
  return compareAddress(a.address, b.address) || (a.uid < b.uid ? -1 : 1)
}
