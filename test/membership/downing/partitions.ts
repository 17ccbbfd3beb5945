/**
 * A notation for clean partitions: `A B* C? | D`, with this side left of the bar. `?` is joining, `*`
 * leaving, `!` exiting and `-` down.
 */
import type { Observation, ObservedMember } from '../../../src/membership/model/downing-strategy.js'
import type { MemberStatus } from '../../../src/membership/model/model.js'

const STATUSES: Readonly<Record<string, MemberStatus>> = {
  '?': 'joining',
  '*': 'leaving',
  '!': 'exiting',
  '-': 'down',
}

/** Parses the notation. A is the oldest member, and A to C have the role `core`. */
export function observe(partition: string): Observation {
  const [here = '', there = ''] = partition.split('|')
  const parse = (side: string, reachable: boolean): ObservedMember[] =>
    (side.match(/\S+/g) ?? []).map((word) => ({
      uid: word.charAt(0),
      nodeId: word.charAt(0),
      address: { host: word.charAt(0).toLowerCase(), port: 1 },
      status: STATUSES[word.charAt(1)] ?? 'up',
      roles: word.charAt(0) < 'D' ? ['core'] : [],
      upNumber: word.charCodeAt(0),
      reachable,
    }))
  return cleanPartition(
    [...parse(here, true), ...parse(there, false)].sort((a, b) => (a.uid < b.uid ? -1 : 1)),
  )
}

/** Builds an observation in which each member of this side is alive and suspects all of the other side. */
export function cleanPartition(members: readonly ObservedMember[]): Observation {
  const here = members.filter((m) => m.reachable).map((m) => m.uid)
  const there = members.filter((m) => !m.reachable).map((m) => m.uid)
  return {
    self: here[0] ?? '',
    members,
    accusations: here.flatMap((observer) => there.map((subject) => ({ observer, subject }))),
    seenBy: new Set(here),
  }
}

/** Returns the same partition as the other side sees it. */
export function mirrored(partition: string): string {
  return partition.split('|').reverse().join('|')
}
