/**
 * The member lists of a snapshot. The nodes of a large cluster in one process share equal lists, and with them
 * everything that services derive from a list.
 */
import { compareAddress } from '../../base/address.js'
import type { ClusterState, Member } from '../model/model.js'
import { areSame } from '../state/member-counts.js'

export type MemberLists = Pick<ClusterState, 'members' | 'unreachable' | 'stalled'>

/** Cache size. While changes spread, the nodes of one process see a few different lists. */
const RECENT_MAX = 16
/** Shorter lists are cheap to build. */
const UNSHARED_MEMBERS_MAX = 128

const recent: { readonly inUidOrder: readonly Member[]; readonly lists: MemberLists }[] = []

export function memberListsOf(inUidOrder: readonly Member[]): MemberLists {
  const known = recent.find((other) => areSame(other.inUidOrder, inUidOrder))
  if (known !== undefined) return known.lists
  const members = inUidOrder.toSorted(byAddress)
  const lists = {
    members,
    unreachable: members.filter((m) => m.reachability === 'unreachable'),
    stalled: members.filter((m) => m.reachability === 'stalled'),
  }
  if (members.length <= UNSHARED_MEMBERS_MAX) return lists
  if (recent.unshift({ inUidOrder: [...inUidOrder], lists }) > RECENT_MAX) recent.pop()
  return lists
}

export function byAddress(a: Member, b: Member): number {
  return compareAddress(a.address, b.address) || (a.uid < b.uid ? -1 : 1)
}
