/** The wording of an ownership report, shared by `skein units` and the dashboard. */
import type { LockOwnership, Ownership } from '../diagnostics/ownership.js'

/** Formats ascending numbers as ranges: `0-2, 7`. */
export function shardRanges(shards: readonly number[] = []): string {
  const ranges: [first: number, last: number][] = []
  for (const shard of shards) {
    const range = ranges.at(-1)
    if (range?.[1] === shard - 1) range[1] = shard
    else ranges.push([shard, shard])
  }
  return ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join(', ')
}

export function waitersText({ waiting, waiters }: LockOwnership): string {
  return waiting === 0 ? '' : `${waiting} on ${waiters.join(', ')}`
}

/** Remarks on the report as a whole. */
export function ownershipNotes({ units, locks, wait, unanswered, isTruncated }: Ownership): string[] {
  const notes: string[] = []
  if (units.length + locks.length === 0) notes.push('No units or locks found.')
  if (wait !== undefined) notes.push(`Blocked: ${wait}.`)
  if (unanswered > 0) notes.push(`No report from ${unanswered} member(s), so the list may be incomplete.`)
  if (isTruncated) notes.push('The list is truncated. Filter by a name prefix to see the rest.')
  return notes
}
