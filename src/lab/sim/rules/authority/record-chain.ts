/**
 * Checks that the committed authority records of a history form one chain and, if voters are durable, that
 * each is on the disks of a quorum ("check 2" in messages). See docs/internals/rules.md.
 */
import type { AuthorityRecord, Voter } from '../../../../services/authority/protocol/record.js'
import type { SimProcess } from '../../services/process.js'
import type { ServiceRule, SimProcesses } from '../../services/processes.js'
import { Violation } from '../rule.js'
import { hasQuorum, oldestFirst, recordText } from './quorum.js'

export class RecordsFormOneChain implements ServiceRule {
  readonly name = 'recordsFormOneChain'
  /** The committed records of each history, oldest first. */
  private readonly chains = new Map<string, readonly AuthorityRecord[]>()

  constructor(private readonly processes: SimProcesses) {}

  committed(_: SimProcess, record: AuthorityRecord): void {
    // A deposed coordinator can learn of its last commit late, so the record need not be the newest.
    const chain = [...(this.chains.get(record.history.id) ?? []), record].sort(oldestFirst)
    this.chains.set(record.history.id, chain)
    const index = chain.indexOf(record)
    this.expectLinked(chain[index - 1], record)
    this.expectLinked(record, chain[index + 1])
    this.expectSynced(record)
  }

  private expectLinked(before: AuthorityRecord | undefined, after: AuthorityRecord | undefined): void {
    if (before === undefined || after === undefined) return
    // Each term starts at version 0.
    const versionStep = after.version - (after.term === before.term ? before.version : -1)
    // A joint record that was cancelled leaves a gap.
    const isGap =
      versionStep === 2 && after.term === before.term && (before.previous ?? after.previous) === undefined
    const isNext = versionStep === 1 || isGap
    // With an arbiter, voters only hold leases, so they can change without a joint record.
    if (isNext && (this.processes.plan.settings.arbiter || isValidChange(before, after))) return
    throw new Violation(this.name, `check 2: ${recordText(after)} does not continue ${recordText(before)}`)
  }

  private expectSynced(record: AuthorityRecord): void {
    const { plan, byUid, areVotersDurable } = this.processes
    const isSame = (other: AuthorityRecord) =>
      other.history.id === record.history.id && oldestFirst(other, record) === 0
    const hasSynced = ({ uid, isDurable }: Voter) =>
      !isDurable || byUid.get(uid)?.disk.votes.some((vote) => isSame(vote.record)) === true
    if (areVotersDurable && !hasQuorum(plan, record, hasSynced))
      throw new Violation(this.name, `check 2: ${recordText(record)} was committed before a quorum synced it`)
  }
}

/** A4: the voters stay the same, enter a joint record, reverse it, or leave it. */
function isValidChange(before: AuthorityRecord, after: AuthorityRecord): boolean {
  const ids = (voters?: readonly Voter[]) => voters?.map(({ id, uid }) => `${id}/${uid}`).join()
  if (before.previous === undefined) return ids(after.previous ?? after.voters) === ids(before.voters)
  if (ids(after.voters) === ids(before.previous) && ids(after.previous) === ids(before.voters)) return true
  return (
    ids(after.voters) === ids(before.voters) &&
    ids(after.previous ?? before.previous) === ids(before.previous)
  )
}
