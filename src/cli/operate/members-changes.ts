/** Describes the differences between two views, one per line, for `members --watch` in a pipe. */
import type { MemberRow, MembersView } from './members-view.js'

export function changeLines(before: MembersView, after: MembersView): string[] {
  const known = new Map(before.members.map((m) => [m.uid, m]))
  const lines = after.members.flatMap((m) => memberChanges(known.get(m.uid), m))
  const remainingUids = new Set(after.members.map((m) => m.uid))
  const gone = before.members.filter((m) => !remainingUids.has(m.uid)).map((m) => `${nameOf(m)}: removed`)
  const [oldLeader, newLeader] = [before, after].map(leaderOf)
  return [...gone, ...lines, ...(oldLeader === newLeader ? [] : [`leader: ${oldLeader} -> ${newLeader}`])]
}

function memberChanges(before: MemberRow | undefined, after: MemberRow): string[] {
  if (before === undefined) return [`${nameOf(after)}: new, ${after.status}, ${after.reachability}`]
  const changes = (['status', 'reachability'] as const).filter((field) => before[field] !== after[field])
  return changes.map((field) => `${nameOf(after)}: ${before[field]} -> ${after[field]}`)
}

function leaderOf({ members }: MembersView): string {
  const leader = members.find((m) => m.leader)
  return leader === undefined ? 'none' : nameOf(leader)
}

function nameOf({ nodeId, address }: MemberRow): string {
  return nodeId === address ? address : `${nodeId} (${address})`
}
