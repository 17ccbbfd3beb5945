/**
 * Tracks the voters of a stored record that the cluster has continued without. If all seeds have changed, those
 * voters may know no address of this cluster. A candidate dials them only until it has a quorum, so the search
 * for other clusters takes over (F5 in docs/internals/rules.md).
 */
import { sameAddress } from '../../base/address.js'
import { missingVoters } from './protocol/histories.js'
import { type AuthorityRecord, holdersOf, type Voter } from './protocol/record.js'

export class AbsentVoters {
  /** The stored voters and holders that no record has listed as a new incarnation. */
  #awaited: readonly Voter[]
  #absent: readonly Voter[] = []
  #record: AuthorityRecord
  /** The stored entries of the voters whose disks have returned at another address. */
  moved: readonly Voter[] = []

  constructor(stored: AuthorityRecord) {
    this.#awaited = missingVoters({ ...stored, voters: [...holdersOf(stored), ...stored.voters] }, new Set())
    this.#record = stored
  }

  /** The voters that the node's current record lacks. Returns the same array until the record changes. */
  in(record: AuthorityRecord | undefined): readonly Voter[] {
    if (record === undefined || record === this.#record) return this.#absent
    this.#record = record
    const holders = holdersOf(record)
    // A voter may return with its disk under another nodeId, or under its nodeId with another disk.
    const byId = new Map(holders.map(({ id, uid }) => [id, uid]))
    const byNodeId = new Map(holders.map(({ nodeId, uid }) => [nodeId, uid]))
    const uidOf = ({ id, nodeId }: Voter) => byId.get(id) ?? byNodeId.get(nodeId)
    const addresses = new Map(holders.map(({ id, address }) => [id, address]))
    const hasMoved = ({ id, address }: Voter) => !sameAddress(addresses.get(id) ?? address, address)
    this.moved = [...this.moved, ...this.#awaited.filter(hasMoved)]
    this.#awaited = this.#awaited.filter((voter) => (uidOf(voter) ?? voter.uid) === voter.uid)
    this.#absent = this.#awaited.filter((voter) => uidOf(voter) === undefined)
    return this.#absent
  }
}
