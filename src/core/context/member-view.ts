/** Builds the `Member` objects that users see. */

import type { Member, MemberEntry } from '../model/model.js'
import type { ReadonlyContext } from './context.js'

const NO_METADATA: Member['metadata'] = Object.freeze({})

const sharedViews = new WeakMap<MemberEntry, Member>()

/**
 * Converts an entry to a public `Member`. Nodes in one process share the object if the member is reachable
 * and has no metadata.
 */
export function memberView(entry: MemberEntry, context: ReadonlyContext): Member {
  const { publishedStatus, state } = context
  const hasVerdict = publishedStatus.size > 0 && publishedStatus.has(entry.uid)
  if (hasVerdict || (state.metadata.size > 0 && state.metadata.has(entry.uid))) return viewOf(entry, context)
  let member = sharedViews.get(entry)
  if (member === undefined) {
    member = viewOf(entry, context)
    sharedViews.set(entry, member)
  }
  return member
}

function viewOf(entry: MemberEntry, { state, publishedStatus }: ReadonlyContext): Member {
  const metadataEntry = state.metadata.get(entry.uid)
  return {
    uid: entry.uid,
    nodeId: entry.nodeId,
    address: entry.address,
    roles: entry.roles,
    appVersion: entry.appVersion,
    status: entry.status,
    upNumber: entry.upNumber,
    metadata: metadataEntry === undefined ? NO_METADATA : Object.fromEntries(metadataEntry.metadata),
    metadataVersion: metadataEntry?.seq ?? 0,
    reachability: publishedStatus.get(entry.uid) ?? 'reachable',
    ...entry.site,
  }
}
