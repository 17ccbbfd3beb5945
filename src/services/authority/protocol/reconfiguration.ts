/** Which voters the next record has (A4, A6). */
import { compareAddress, sameAddress } from '../../../core/model/address.js'
import type { Member } from '../../../core/model/model.js'
import type { AnsweredPeer } from './peers.js'
import type { Voter } from './record.js'

export function voterOf({ member, status }: AnsweredPeer, since: number, id = status.id): Voter {
  const { uid, nodeId, address, roles, upNumber } = member
  return { id, uid, nodeId, address, roles, upNumber, isDurable: status.isDurable, since }
}

/** A leaver qualifies too: the requests that it finishes may be the first to take a lock. */
export function mayBecomeVoter({ member, status }: AnsweredPeer): boolean {
  return member.upNumber > 0 && member.status !== 'down' && !status.isReleased
}

export interface VoterFacts {
  readonly term: number
  /** Members that have accepted a record of this term, and so were running after the election. */
  readonly followers: readonly AnsweredPeer[]
  /** The highest term of a history that has lost against this one. */
  readonly loserTerm: number
  /** The voter has released its lease, or it is no member and its lease has expired. */
  hasLeft(voter: Voter): boolean
}

/** Returns undefined if nothing changes. */
export function nextVoters(voters: readonly Voter[], facts: VoterFacts): readonly Voter[] | undefined {
  const { term, followers, loserTerm } = facts
  const idOf = new Map(voters.map(({ uid, id }) => [uid, id]))
  const added = followers
    .filter((peer) => mayBecomeVoter(peer) && idOf.get(peer.member.uid) !== peer.status.id)
    .map((peer) => voterOf(peer, term))
  // Of two incarnations with one `dataDir`, only the later one can be running.
  const outlives = (next: Voter, voter: Voter) => voter.since < term || next.upNumber >= voter.upNumber
  const related = indexOfSuccessors(added.length === 0 ? [] : [...voters, ...added])
  const joining = added.filter((next) => related(next).every((other) => outlives(next, other)))
  const replaced = new Set(joining.flatMap(related))
  const staying = voters
    .filter((voter) => !replaced.has(voter) && !facts.hasLeft(voter))
    // A8: this aborts the work of holders whose fencing tokens may be below those of the loser.
    .map((voter) => (voter.since <= loserTerm ? { ...voter, since: term } : voter))
  if (joining.length === 0 && voters.every((voter, index) => voter === staying[index])) return undefined
  return [...staying, ...joining].sort((a, b) => compareAddress(a.address, b.address))
}

/** Returns a function that lists the entries for which `isSuccessor` holds, without a scan of all voters. */
function indexOfSuccessors(voters: readonly Voter[]): (next: Voter) => readonly Voter[] {
  const byName = new Map<string, readonly Voter[]>()
  const named = (name: string) => byName.get(name) ?? []
  for (const voter of voters)
    for (const name of [voter.id, voter.nodeId]) byName.set(name, [...named(name), voter])
  return (next) => [...named(next.id), ...named(next.nodeId)].filter((voter) => isSuccessor(next, voter))
}

/** A6: one process at a time has a `dataDir` or an address, so a successor ends the lease at once. */
function isSuccessor(next: Voter, voter: Voter): boolean {
  return next.id === voter.id || (next.nodeId === voter.nodeId && sameAddress(next.address, voter.address))
}

/** A1: the oldest member that is reachable and not stalled. A leaver serves only if no member stays. */
export function coordinatorOf(members: readonly Member[]): Member | undefined {
  let best: Member | undefined
  for (const member of members) {
    if (member.upNumber === 0 || member.status === 'down' || member.reachability !== 'reachable') continue
    const order = Number(best?.status === 'up') - Number(member.status === 'up')
    if (best === undefined || (order || member.upNumber - best.upNumber) < 0) best = member
  }
  return best
}
