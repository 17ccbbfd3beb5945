/**
 * Which holders and voters the next record has (A4, A6, V1, V2). A holder may have a lease, and a voter
 * counts in the quorum. They differ because a downed member loses its vote at once, but stays a holder until
 * its lease has ended. Rule numbers refer to docs/internals/rules.md.
 */

import { compareAddress, sameAddress } from '../../../base/address.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import { memoized } from '../../../membership/model/memoized.js'
import type { Member } from '../../../membership/model/model.js'
import type { Context } from './context.js'
import { hasMemory } from './histories.js'
import { type AnsweredPeer, isInReach, type Peer } from './peers.js'
import { isQuorum, type QuorumRule } from './quorum.js'
import { type AuthorityRecord, allVoters, isIsolating, type Voter } from './record.js'

export function voterOf({ member, status }: AnsweredPeer, since: number, id = status.id): Voter {
  const { uid, nodeId, address, roles, upNumber } = member
  return { id, uid, nodeId, address, roles, upNumber, isDurable: status.isDurable, since }
}

/** A leaver qualifies too: the requests that it finishes may be the first to take a lock. */
export function mayBecomeHolder({ member, status }: AnsweredPeer): boolean {
  return member.upNumber > 0 && member.status !== 'down' && !status.isReleased
}

export interface HolderFacts {
  readonly term: number
  /** Members in reach that have answered in this term, and so were running after the election. */
  readonly followers: readonly AnsweredPeer[]
  /** The highest term of a history that has lost against this one. */
  readonly loserTerm: number
  /** The holder has released its lease, or its lease has ended and its work may move. */
  hasLeft(holder: Voter): boolean
}

/** Returns the same list if nothing changes. */
export function nextHolders(holders: readonly Voter[], facts: HolderFacts): readonly Voter[] {
  const { term, followers, loserTerm } = facts
  const idOf = idsByUid(holders)
  const added = followers
    .filter((peer) => mayBecomeHolder(peer) && idOf.get(peer.member.uid) !== peer.status.id)
    .map((peer) => voterOf(peer, term))
  // Of two incarnations with one `dataDir`, only the later one can be running. Its `upNumber` can be lower, because
  // the numbers of removed members are given out again. Uids order only the incarnations of one nodeId.
  const outlives = (next: Voter, holder: Voter) =>
    holder.since < term ||
    next.upNumber >= holder.upNumber ||
    (next.nodeId === holder.nodeId && next.uid > holder.uid)
  const related = indexOfSuccessors(added.length === 0 ? [] : [...holders, ...added])
  const joining = added.filter((next) => related(next).every((other) => outlives(next, other)))
  const replaced = new Set(joining.flatMap(related))
  const staying = holders
    .filter((holder) => !replaced.has(holder) && !facts.hasLeft(holder))
    // A8: this aborts the work of holders whose fencing tokens may be below those of the loser.
    .map((holder) => (holder.since <= loserTerm ? { ...holder, since: term } : holder))
  return merged(holders, staying, joining)
}

/** V1, V2: the members that the downing strategy counts. Returns the same list if nothing changes. */
export function countedVoters(
  voters: readonly Voter[],
  holders: readonly Voter[],
  context: Context,
): readonly Voter[] {
  const { peers, settings, isQuorumAtRisk } = context
  const voting = setOf(voters)
  const mayJoin = (holder: Voter): boolean => {
    const peer = voting.has(holder) ? undefined : peers.get(holder.uid)
    return keepsVote(peer) && peer.member.status === 'up'
  }
  let byNodeId: ReadonlyMap<string, Peer> | undefined
  // A process that restarts with its `dataDir` casts the same vote, even before it is up.
  const isRestarting = ({ nodeId, id }: Voter): boolean => {
    byNodeId ??= new Map(peers.all.filter(keepsVote).map((peer) => [peer.member.nodeId, peer]))
    const successor = byNodeId.get(nodeId)
    return successor !== undefined && isInReach(successor) && (successor.status?.id ?? id) === id
  }
  // Liveness (V2): there may be time for only one change, so it drops all leavers once one has retired.
  const dropsLeavers = isQuorumAtRisk && voters.some(({ uid }) => peers.get(uid)?.status?.isRetiring)
  const mayStay = (voter: Voter) =>
    !(dropsLeavers && isLeaver(peers.get(voter.uid)?.member)) &&
    (keepsVote(peers.get(voter.uid)) || isRestarting(voter))
  const diskStays = (one: Voter) =>
    one.isDurable && (voting.has(one) ? mayStay(one) && !isLeaver(peers.get(one.uid)?.member) : mayJoin(one))
  if (!voters.some(diskStays) && !holders.some(diskStays) && onlyDisksRemember(voters, context)) return voters
  const needsDisk =
    settings.formation.countsOnlyDisks() &&
    (voters.some((one) => one.isDurable && mayStay(one)) ||
      holders.some((one) => one.isDurable && mayJoin(one)))
  const qualifies = ({ isDurable }: Voter) => isDurable || !needsDisk
  const joining = holders.filter((holder) => qualifies(holder) && mayJoin(holder))
  const replaced = new Set(joining.flatMap(indexOfSuccessors(joining.length === 0 ? [] : voters)))
  const staying = voters.filter((voter) => qualifies(voter) && !replaced.has(voter) && mayStay(voter))
  return merged(voters, staying, joining)
}

/**
 * Safety (V4): the other members would forget the history when they restart, and a returning disk would start a
 * second one. They may take the votes only where D4 accepts that risk, with the durable voters as the seeds that they are.
 */
function onlyDisksRemember(voters: readonly Voter[], context: Context): boolean {
  const { formation } = context.settings
  const disks = voters.filter(({ isDurable }) => isDurable)
  if (disks.length === 0 || !formation.countsOnlyDisks()) return false
  const others = context.peers.answeredSince(0).filter(({ status }) => !status.isDurable)
  const hasSeed = (some: readonly Pick<Voter, 'address'>[]) =>
    some.some(({ address }) => formation.isSeed(address))
  return (hasSeed(disks) && !hasSeed(others.map(({ member }) => member))) || !hasMemory(context, others)
}

/** V4: all members with disks, and all other leavers, have finished their work. The disks exit with their votes. */
export function haveLastDisksFinished({ voters }: AuthorityRecord, context: Context): boolean {
  const { peers } = context
  // Liveness: a disk that stays, but is unreachable now, needs these votes to take over.
  const hasFinished = (peer: Peer | undefined) =>
    peer === undefined || peer.status?.isReleased || (!isInReach(peer) && peer.member.status !== 'up')
  const staysWithoutDisk = ({ member, status }: Peer) => status?.isDurable === false && !isLeaver(member)
  return (
    voters.every(({ uid }) => hasFinished(peers.get(uid))) &&
    peers.all.every((peer) => staysWithoutDisk(peer) || hasFinished(peer)) &&
    onlyDisksRemember(voters, context)
  )
}

/** V1: the voters of a first record. */
export function firstVoters(holders: readonly Voter[], { settings }: Context): readonly Voter[] {
  const disks = settings.formation.countsOnlyDisks() ? holders.filter(({ isDurable }) => isDurable) : []
  return disks.length === 0 ? holders : disks
}

/** A4: only a coordinator that stays changes the voters. It is one of them, unless it lacks a disk. */
export function mayInstall(voters: readonly Voter[], { peers, settings, self }: Context): boolean {
  if (voters.some(({ uid }) => uid === self.uid)) return true
  return !settings.isDurable && voters.some(({ isDurable }) => isDurable) && keepsVote(peers.get(self.uid))
}

/** V2: true if several members leave, and the voters that stay are no quorum yet, but can become one. */
export function quorumNeedsLeavers(
  rule: QuorumRule,
  record: AuthorityRecord,
  members: readonly Member[],
): boolean {
  if (countLeavers(members) < 2 || !isIsolating(record)) return false
  const voters = allVoters(record)
  const staying = voters.filter(({ uid }) => memberByUid(members, uid)?.status === 'up')
  if (staying.some(({ uid }) => memberByUid(members, uid)?.reachability === 'unreachable')) return false
  // Durable voters do not hurry to leave the history to members that forget it when they restart.
  const isDurable = (voter: Voter) => voter.isDurable
  if (staying.length === 0 || voters.some(isDurable) !== staying.some(isDurable)) return false
  return !isQuorum(rule, record, new Set(staying.map(({ id }) => id)))
}

const isLeaver = (member: Member | undefined) => member?.status === 'leaving' || member?.status === 'exiting'
const countLeavers = memoized((members: readonly Member[]) => members.filter(isLeaver).length)

/** The same voters, each with its entry among the holders if it has one. */
export function withEntriesOf(holders: readonly Voter[], voters: readonly Voter[]): readonly Voter[] {
  const byUid = new Map(holders.map((holder) => [holder.uid, holder]))
  return voters.map((voter) => {
    const holder = byUid.get(voter.uid)
    return holder?.id === voter.id ? holder : voter
  })
}

function keepsVote(peer: Peer | undefined): peer is Peer {
  return (
    peer !== undefined &&
    peer.member.status !== 'down' &&
    !peer.status?.isRetiring &&
    !peer.status?.isReleased
  )
}

function merged(before: readonly Voter[], staying: readonly Voter[], joining: readonly Voter[]) {
  if (joining.length === 0 && before.every((entry, index) => entry === staying[index])) return before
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

/** Speed: the coordinator reads these in every step, and the lists seldom change. */
const idsByUid = memoized((voters: readonly Voter[]) => new Map(voters.map(({ uid, id }) => [uid, id])))
const setOf = memoized((voters: readonly Voter[]) => new Set(voters))
