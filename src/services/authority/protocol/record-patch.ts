/**
 * Encodes a record as a difference from an earlier one. An optimisation: without it, one join would make
 * the coordinator send N voters to each of N members.
 */
import {
  type AuthorityRecord,
  isStampOf,
  leaseLimitMs,
  type Stamp,
  stampOf,
  type Voter,
  type Witnesses,
} from './record.js'

/** A voter, or a range of the list that the patch refers to. */
export type PatchItem = Voter | readonly [start: number, end: number]

export interface PackedWitnesses extends Omit<Witnesses, 'members'> {
  readonly members: readonly PatchItem[]
}

export interface RecordPatch extends Omit<AuthorityRecord, 'voters' | 'previous' | 'holders' | 'witnesses'> {
  /** The record that the receiver must have. Undefined: the patch is self-contained. */
  readonly base?: Stamp | undefined
  /** Ranges refer to the voters of `base`. */
  readonly voters?: readonly PatchItem[] | undefined
  /** Another name of `voters`, which is read but never written. Stored patches have it since release 0.4.0. */
  readonly guardedVoters?: readonly PatchItem[] | undefined
  /** The ranges of these three refer to the voters of this record. */
  readonly previous?: readonly PatchItem[] | undefined
  readonly holders?: readonly PatchItem[] | undefined
  /**
   * Safety (W6): it has the record's `leaseMs`, and the patch has its `leaseLimitMs` under that name. Release 0.9.0
   * drops this field, and so waits for as long as witnesses can keep a lease.
   */
  readonly witnesses?: { readonly leaseMs: number; readonly lists: readonly PackedWitnesses[] } | undefined
}

export function patchOf(record: AuthorityRecord, base?: AuthorityRecord): RecordPatch {
  const lists = record.witnesses?.map((list) => ({ ...list, members: pack(list.members, record.voters) }))
  return {
    ...record,
    leaseMs: leaseLimitMs(record),
    witnesses: lists && { leaseMs: record.leaseMs, lists },
    base: base && stampOf(base),
    voters: pack(record.voters, base?.voters ?? []),
    previous: record.previous && pack(record.previous, record.voters),
    holders: record.holders && pack(record.holders, record.voters),
  }
}

/** Returns undefined if the patch needs another record than `own`. */
export function applyPatch(patch: RecordPatch, own?: AuthorityRecord): AuthorityRecord | undefined {
  const { base, history, term, version, rules, previousRules, revocations, copies, witnesses } = patch
  if (base !== undefined && (own === undefined || !isStampOf(base, own))) return undefined
  const voters = unpack(patch.voters ?? patch.guardedVoters ?? [], own?.voters ?? [])
  const [previous, holders] = [patch.previous, patch.holders].map((items) => items && unpack(items, voters))
  return {
    history,
    term,
    version,
    leaseMs: (witnesses ?? patch).leaseMs,
    voters,
    previous,
    rules,
    previousRules,
    holders,
    revocations,
    copies,
    witnesses: witnesses?.lists.map((list) => ({ ...list, members: unpack(list.members, voters) })),
  }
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
  const [first] = items
  // Most records keep the list of the one before, so they share it.
  if (items.length === 1 && Array.isArray(first) && first[0] === 0 && first[1] === base.length) return base
  // Speed: `flatMap` copies element by element, and is many times slower.
  return ([] as Voter[]).concat(...items.map((item) => ('id' in item ? item : base.slice(...item))))
}
