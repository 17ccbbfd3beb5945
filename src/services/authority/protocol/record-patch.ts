/**
 * Encodes a record as a difference from an earlier one. An optimisation: without it, one join would make
 * the coordinator send N voters to each of N members.
 */
import { type AuthorityRecord, isStampOf, type Stamp, stampOf, type Voter } from './record.js'

/** A voter, or a range of the list that the patch refers to. */
export type PatchItem = Voter | readonly [start: number, end: number]

export interface RecordPatch extends Omit<AuthorityRecord, 'voters' | 'previous'> {
  /** The record that the receiver must have. Undefined: the patch is self-contained. */
  readonly base?: Stamp | undefined
  /** Ranges refer to the voters of `base`. */
  readonly voters: readonly PatchItem[]
  /** Ranges refer to the voters of this record. */
  readonly previous?: readonly PatchItem[] | undefined
}

export function patchOf(record: AuthorityRecord, base?: AuthorityRecord): RecordPatch {
  return {
    ...record,
    base: base && stampOf(base),
    voters: pack(record.voters, base?.voters ?? []),
    previous: record.previous && pack(record.previous, record.voters),
  }
}

/** Returns undefined if the patch needs another record than `own`. */
export function applyPatch(patch: RecordPatch, own?: AuthorityRecord): AuthorityRecord | undefined {
  const { base, history, term, version, leaseMs } = patch
  if (base !== undefined && (own === undefined || !isStampOf(base, own))) return undefined
  const voters = unpack(patch.voters, own?.voters ?? [])
  const previous = patch.previous && unpack(patch.previous, voters)
  return { history, term, version, leaseMs, voters, previous }
}

function pack(voters: readonly Voter[], base: readonly Voter[]): readonly PatchItem[] {
  const indexes = new Map(base.map((voter, index) => [voter, index]))
  const items: (Voter | [number, number])[] = []
  for (const voter of voters) {
    const [index, last] = [indexes.get(voter), items.at(-1)]
    if (index === undefined) items.push(voter)
    else if (Array.isArray(last) && last[1] === index) last[1] += 1
    else items.push([index, index + 1])
  }
  return items
}

function unpack(items: readonly PatchItem[], base: readonly Voter[]): readonly Voter[] {
  // Speed: `flatMap` copies element by element, and is many times slower.
  return ([] as Voter[]).concat(...items.map((item) => ('id' in item ? item : base.slice(...item))))
}
