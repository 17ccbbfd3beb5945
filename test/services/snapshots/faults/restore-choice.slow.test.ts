/**
 * All small cases of the choice of the restored snapshot. The winning history has acknowledged version 3. The
 * cases vary three disks, the index entry, and what a losing history has done. Rule numbers refer to
 * docs/internals/rules.md.
 */
import { describe, expect, test } from 'vitest'
import type { SnapshotMeta, UnitRecord } from '../../../../src/services/snapshots/model/backend.js'
import { branchAfter } from '../../../../src/services/snapshots/model/branches.js'
import { newestFirst } from '../../../../src/services/snapshots/model/order.js'
import { chooseRestore, type Evidence } from '../../../../src/services/snapshots/model/restore-choice.js'
import { markOf } from '../backends.js'

const NODES = ['a', 'b', 'c']
const saved = (version: number) => ({ ...markOf('a', 10, version), branch: branchAfter(undefined, 'winner') })
const [V1, V2, ACKNOWLEDGED] = [saved(1), saved(2), saved(3)]

const DISKS = {
  current: { snapshots: [ACKNOWLEDGED, V2] },
  /** It predates the index entry. A holder is old only if it was restored from a backup. */
  old: { snapshots: [V1] },
  damaged: { snapshots: [V2], incomplete: ACKNOWLEDGED },
  lacksBase: { snapshots: [], incomplete: ACKNOWLEDGED },
  suspect: { snapshots: [V2], isSuspect: true },
  empty: { snapshots: [] },
  away: undefined,
} satisfies Record<string, Omit<UnitRecord, 'claim'> | undefined>
type DiskState = keyof typeof DISKS
const STATES = Object.keys(DISKS) as DiskState[]

/** The last write of the losing history. */
interface Loser {
  readonly meta: SnapshotMeta
  readonly isDiscard: boolean
}

function loserAfter(start: SnapshotMeta | undefined, fence: number, isDiscard = false): Loser {
  const meta = { ...markOf('b', fence, 7), from: start?.version ?? 0, branch: branchAfter(start, 'loser') }
  return { meta, isDiscard }
}

const LOSERS = {
  'does not exist': undefined,
  'has saved with a lower token': loserAfter(undefined, 5),
  'has started without state': loserAfter(undefined, 20),
  'has continued from version 1': loserAfter(V1, 20),
  'has continued from version 2': loserAfter(V2, 20),
  'has continued from the acknowledged version': loserAfter(ACKNOWLEDGED, 20),
  'has discarded the unit': loserAfter(undefined, 20, true),
}

interface Case {
  readonly states: readonly DiskState[]
  readonly holders: string
  /** The version in the winner's entry, which does not follow each save. */
  readonly indexed: number
  /** The disks that the loser has written to. */
  readonly reached: string
}

/** Omits the cases that differ from another only in the names of the disks. */
function* casesWith(loser: Loser | undefined): Generator<Case> {
  const kinds = STATES.flatMap((state) =>
    [false, true].flatMap((isHolder) =>
      (loser ? [false, true] : [false]).map((isReached) => ({ state, isHolder, isReached })),
    ),
  )
  const triples = kinds.flatMap((a, i) =>
    kinds.slice(i).flatMap((b, j) => kinds.slice(i + j).map((c) => [a, b, c])),
  )
  for (const disks of triples) {
    const holders = NODES.filter((_, i) => disks[i]!.isHolder).join('')
    const reached = NODES.filter((_, i) => disks[i]!.isReached).join('')
    if (holders === '' || (loser && reached === '')) continue
    for (const indexed of [2, 3]) yield { states: disks.map(({ state }) => state), holders, indexed, reached }
  }
}

function positionOf({ fence, owner, version, branch }: SnapshotMeta) {
  return { fence, owner, version, history: branch?.history }
}

function recordOf(contents: Omit<UnitRecord, 'claim'>, loser: Loser | undefined): UnitRecord {
  if (loser === undefined) return { claim: V1, ...contents }
  const { meta, isDiscard } = loser
  if (isDiscard) return { claim: { ...meta, discarded: positionOf(meta) }, snapshots: [] }
  const snapshots = [meta, ...contents.snapshots].sort(newestFirst)
  // A disk reports only the loss of what is later than its newest snapshot.
  return { ...(meta.fence < ACKNOWLEDGED.fence && contents), claim: snapshots[0], snapshots }
}

function evidenceOf({ states, holders, indexed, reached }: Case, loser?: Loser): Evidence {
  const disks = NODES.flatMap((nodeId, i) => {
    const contents = DISKS[states[i]!]
    const record = contents && recordOf(contents, reached.includes(nodeId) ? loser : undefined)
    return record ? { names: [nodeId], strangers: [], record } : []
  })
  const entry = { ...positionOf(saved(indexed)), at: [...holders] }
  const foreign = loser && { ...positionOf(loser.meta), at: loser.isDiscard ? [] : [...reached] }
  const entries =
    foreign && foreign.fence > entry.fence
      ? { foreign, replaced: entry, [loser.isDiscard ? 'tombstone' : 'awaited']: foreign }
      : { awaited: entry }
  const index = { ...entries, isOfOwnCluster: true }
  return { disks, index, lacksOwnDisk: false, history: 'winner', affiliationOf: () => 'member' }
}

const includesAcknowledged = (meta: SnapshotMeta | undefined) =>
  meta === ACKNOWLEDGED || meta?.from === ACKNOWLEDGED.version

function outcomeOf(given: Case, loser: Loser | undefined) {
  const evidence = evidenceOf(given, loser)
  const choice = chooseRestore(evidence)
  const { missing, snapshots } = choice.record
  const ofHolders = [...given.holders].map(
    (id) => evidence.disks.find(({ names }) => names[0] === id)?.record,
  )
  const starts = missing === undefined
  return { given, evidence, choice, ofHolders, starts, loses: starts && !includesAcknowledged(snapshots[0]) }
}

type Outcome = ReturnType<typeof outcomeOf>

/** The limit in A8: a holder has lost the save, and the loser's snapshot on that disk hides the loss. */
function isLossHidden({ ofHolders }: Outcome): boolean {
  return ofHolders.some((record) => record?.snapshots.some(({ fence }) => fence > ACKNOWLEDGED.fence))
}

const RULES: Record<string, (outcome: Outcome) => boolean> = {
  'never passes over the acknowledged save on a disk that has answered': ({ loses, evidence }) =>
    !loses || !evidence.disks.some(({ record }) => record.snapshots.some(includesAcknowledged)),
  'never falls back (P3)': (outcome) => !outcome.loses || isLossHidden(outcome),
  'starts if one holder has the acknowledged save': ({ starts, ofHolders }) =>
    starts || !ofHolders.some((record) => record?.snapshots.includes(ACKNOWLEDGED)),
  "waits only for the winner's holders (A8)": ({ starts, choice: { action, record }, given }) =>
    starts ? action !== 'wait' : action !== 'restore' && record.missing?.at.join('') === given.holders,
  "passes on no tombstone over the winner's snapshots (A8)": ({ choice }) =>
    choice.record.claim?.discarded === undefined,
  'does not depend on the order of the answers': ({ evidence, choice }) => {
    const { reason, record } = chooseRestore({ ...evidence, disks: evidence.disks.toReversed() })
    return reason === choice.reason && record.snapshots[0] === choice.record.snapshots[0]
  },
}

test.each(Object.entries(LOSERS))('every case follows the rules if the losing history %s', (_, loser) => {
  const counterexamples: Record<string, Case> = {}
  for (const given of casesWith(loser)) {
    const outcome = outcomeOf(given, loser)
    for (const [rule, holds] of Object.entries(RULES)) if (!holds(outcome)) counterexamples[rule] ??= given
  }
  expect(counterexamples).toEqual({})
})

describe('with one history', () => {
  test('exactly the disks whose changes lack a base get the newest intact version', () => {
    for (const given of casesWith(undefined)) {
      const choice = chooseRestore(evidenceOf(given))
      const [base] = given.states.flatMap((state) => DISKS[state]?.snapshots ?? []).sort(newestFirst)
      const needy = NODES.filter((_, i) => base && base !== ACKNOWLEDGED && given.states[i] === 'lacksBase')
      const copies =
        choice.action === 'repair' ? choice.disks.map(({ names }) => [names[0], choice.base]) : []
      expect(copies).toEqual(needy.map((nodeId) => [nodeId, base]))
    }
  })

  test('a corrupt store that has lost the index entry makes the unit wait, also after a copy', () => {
    const indexed = evidenceOf({ states: ['suspect', 'old', 'empty'], holders: 'a', indexed: 2, reached: '' })
    const earlier = { ...positionOf(markOf('a', 5)), at: ['a'] }
    for (const awaited of [undefined, earlier]) {
      const { record } = chooseRestore({ ...indexed, index: { awaited, isOfOwnCluster: false } })
      expect(record.missing).toMatchObject({ at: ['a'], isDamaged: true })
    }
  })

  test("only a unit without an index entry waits for its owner's unreadable disk", () => {
    const indexed = evidenceOf({
      states: ['away', 'current', 'away'],
      holders: 'ab',
      indexed: 2,
      reached: '',
    })
    const unindexed = { ...indexed, index: { isOfOwnCluster: false } }
    expect(chooseRestore({ ...indexed, lacksOwnDisk: true }).reason).toBe('latestFound')
    expect(chooseRestore({ ...unindexed, lacksOwnDisk: true }).reason).toBe('ownDiskUnreadable')
    expect(chooseRestore(unindexed).reason).toBe('notIndexed')
  })
})
