/**
 * The input phase of a step (see `machine.ts`): routes each input and peer message to its components. They
 * record it and may reply. The wider consequences follow when the rules are evaluated (`rules.ts`).
 * Rule numbers such as F5 refer to `docs/internals/rules.md`.
 */

import type { Uid, UniqueAddress } from '../base/address.js'
import type { Components } from './components.js'
import type { MemberMessage } from './input-kinds.js'
import type { Input } from './model/machine-io.js'
import type { Message } from './model/messages.js'
import { isValidDelta } from './state/validate-delta.js'

/** Passes one input to the components that it concerns. */
export function applyInput(components: Components, input: Input): void {
  const { context } = components
  switch (input.type) {
    case 'join':
      context.seeds = input.seeds ?? context.seeds
      components.clusterMerge.identity.noteDiscovered(input.discovered?.incarnations ?? input.incarnations)
      return components.joining.start(input.discovered)
    case 'linkUp':
      return linkUp(components, input.peer, input.session)
    case 'linkDown':
      return components.linkDown(input.uid, input.session)
    case 'message':
      return receive(components, input.from, input.message)
    case 'sendFailed':
      components.epochs.lost(input.to)
      return components.links.sendFailed(input.to)
    case 'suspicion':
      components.links.gossipPeers.healthChanged()
      components.restarts.suspicion(input.uid, input.suspected, input.silentMs)
      return components.localSuspicions.suspicion(input.uid, input.suspected, input.cause)
    case 'stalled':
      components.links.gossipPeers.healthChanged()
      return components.localSuspicions.stalled(input.uid, input.stalled, input.loopAgeMs)
    case 'identityChanged':
      context.dials.answered(input.address ?? input.actual.address, input.actual)
      components.clusterMerge.identity.answered(input.address ?? input.actual.address, input.actual)
      components.restarts.answered(input.expected, input.actual)
      components.admission.probed(input.expected, 'gone')
      components.joining.answers(input.actual)
      return components.admission.invite(input.actual)
    case 'probed':
      components.restarts.probed(input.uid, input.outcome)
      return components.admission.probed(input.uid, input.outcome)
    case 'quarantinedBy':
      return components.selfQuarantine.by(input.uid, input.reason, input.address)
    case 'quarantinedAnswers':
      return components.clusterMerge.quarantinedAnswers(input.address)
    case 'paused':
      return paused(components, input.gapMs)
    case 'lease':
      return components.downing.leaseAnswered(input.answer)
    case 'dialFailed':
      context.dials.failed(input.address, input.isRefused, input.isAnswered === true, context.nowMs)
      if (input.isRefused) components.restarts.refused(input.address)
      if (input.isRefused) components.clusterMerge.search.noteRefusal(input.address)
      components.downing.dialFailed(input.address, input.isRefused)
      if (input.isAnswered !== true) components.clusterMerge.search.seedRedial.scheduleRedial(input.address)
      components.scheduler.requestBy(components.clusterMerge.search.seedRedial.nextDeadline())
      if (!components.joining.done) components.scheduler.requestNow()
      return
    case 'recordStored':
      return components.formation.announceRecord()
    case 'absentVoters':
      components.formation.absentVoters = input.voters
      components.formation.movedVoters = input.moved
      return
    case 'probeAddresses':
      return components.formation.probe(input.addresses)
    case 'undiscovered':
      components.formation.undiscovered = input.addresses
      return
    case 'selfFound':
      context.dials.selfFound(input.address)
      return components.joining.selfFound()
    case 'deadline':
      return
    default:
      return components.commands.execute(input)
  }
}

function linkUp(components: Components, peer: UniqueAddress, session: number): void {
  const { context } = components
  if (components.quarantine.has(peer.uid)) return context.drop(peer.uid, 'removedIncarnation')
  if (components.links.peer(peer.uid) !== undefined) components.epochs.lost(peer.uid)
  components.links.up(peer, session)
  context.dials.linkUp(peer)
  components.localSuspicions.heard(peer.uid)
  components.rollCall.ask(peer.uid)
  components.directProbes.linkUp(peer.uid)
  components.joining.linkUp(peer)
  components.clusterMerge.linkUp(peer)
  if (components.clusterMerge.search.isSought(peer)) {
    components.admission.initJoin(peer.uid)
    components.scheduler.requestBy(components.clusterMerge.nextDeadline())
  } else components.admission.linkUp(peer)
  components.system.linkUp(peer.uid)
}

/** Dispatches a peer's message, unless the peer is quarantined or its link has closed. */
function receive(components: Components, from: Uid, message: Message): void {
  const { context } = components
  const isDowned = context.state.members.get(from)?.cause === 'downed'
  if (isDowned || components.quarantine.has(from)) return context.drop(from, 'removedIncarnation')
  const peer = components.links.peer(from)
  if (peer === undefined) return context.drop(from, 'staleSession')
  components.localSuspicions.heard(from)
  switch (message.type) {
    case 'initJoin':
      if (message.predecessor !== undefined) components.restarts.succeeds(peer, message.predecessor)
      components.joining.askedBy(from, message.isAboutToFound === true)
      return components.admission.initJoin(from)
    case 'initJoinAck':
      if (!components.clusterMerge.identity.accepts(peer, message.evidence)) {
        // This node has no proof that both belong to one deployment (F5). The peer may find it in our card.
        components.clusterMerge.offerCard(from)
        return components.joining.foreignAck(from)
      }
      // Without `founder`, the message is a card, which describes a cluster (`merge/cluster-merge.ts`).
      if (message.founder === undefined) components.clusterMerge.receiveCard(peer, message)
      else components.clusterMerge.receiveJoinAck(peer, message.founder)
      return components.joining.ack(from, message.founder ?? message.lineage?.founder, message.lineage?.peak)
    case 'initJoinNack':
      components.clusterMerge.declinedBy(from)
      return components.joining.nack(from, message)
    case 'join':
      return components.admission.join(peer, message.request)
    case 'welcome':
      if (!isValidDelta(context.state, message.state)) return context.drop(from, 'malformed')
      return welcomed(components, from, message)
    case 'joinRefused':
      return components.joining.refused(from, message.reason, message.configuration, message.above)
    case 'joinPending':
      return components.joining.pending(from)
    case 'dataCenter':
      // This node has no data centre yet, as during a rolling upgrade that introduces them.
      return
    default:
      return receiveFromMember(components, peer, message)
  }
}

/** Dispatches a message between members, after checking the sender's status. */
function receiveFromMember(components: Components, peer: UniqueAddress, message: MemberMessage): void {
  const { context } = components
  const { state } = context
  const from = peer.uid
  const entry = state.members.get(from)
  // The sender acts as a member, but was removed so long ago that its tombstone is pruned.
  if (context.isMember && state.isForgotten(from)) return components.quarantine.add(peer, 'removedAfterDown')
  if (components.staleYield.has(from)) return context.drop(from, 'senderDown')
  switch (message.type) {
    case 'follow':
    case 'unfollow':
      return components.links.receiveFollow(from, message.type === 'follow')
    case 'vector':
      components.links.receiveVector(from, message)
      components.joining.orphanedJoiner.knownTo(from)
      return components.fence.receive(from, message)
    case 'digest':
      if (!context.isMember) return
      if (message.answers !== undefined) return components.fence.receive(from, message)
      return components.links.receiveDigest(from, message)
    // `report` is the wire name of epoch acks.
    case 'report':
      if (!context.isMember || entry === undefined) return context.drop(from, 'notMember')
      if (entry.status === 'down') return context.drop(from, 'senderDown')
      // This node's own ack is forwarded too, and implies that it has published the epoch's changes:
      // evaluate now.
      if (components.epochs.trackHighest()) components.scheduler.requestNow()
      return components.acks.receive(from, message)
    case 'gossip': {
      if (!context.isMember || entry === undefined) return context.drop(from, 'notMember')
      if (!isValidDelta(state, message.delta)) return context.drop(from, 'malformed')
      const delta = components.links.expandGossip(from, message)
      if (delta === undefined) return
      if (components.staleYield.markIfStale(from, delta)) return context.drop(from, 'senderDown')
      if (components.lostPromotions.rejects(entry, delta)) return context.drop(from, 'senderDown')
      const { learned } = state.log
      if (entry.status === 'down') components.exitConfirmations.receive(from, delta)
      else state.merge(delta, from)
      if (message.rollCalls !== undefined && entry.status !== 'down')
        components.links.receiveAnswers(from, message.rollCalls)
      context.work.newEntries += state.log.learned - learned
      return
    }
    case 'system':
      if (!context.isMember || entry === undefined || entry.status === 'removed')
        return context.drop(from, 'notMember')
      if (entry.status === 'down') return context.drop(from, 'senderDown')
      return components.system.receive(from, message.number, message.notice)
    case 'systemAck':
      return components.system.acknowledge(from, message.number)
  }
}

/** Merges the full state from a member that has admitted this node, and completes the join. */
function welcomed(components: Components, from: Uid, welcome: Extract<Message, { type: 'welcome' }>): void {
  const { state, date, rollCalls } = welcome
  const { context } = components
  if (!components.joining.expectsWelcome(from, state)) return context.drop(from, 'unexpected')
  if (components.joining.isOutdatedBy(state))
    return components.joining.removed(components.links.peer(from)?.address)
  context.dates.receive(date, context.nowMs)
  context.state.merge(state, from)
  if (rollCalls !== undefined) context.state.answers.merge(rollCalls)
  if (components.joining.done) return
  components.joining.enter()
  components.restarts.welcomed(components.joining.firstAskedMs)
}

/** Handles a pause of this process, which must not count as silence of its peers. */
function paused(components: Components, gapMs: number): void {
  const { context } = components
  context.publish({ type: 'selfPaused', gapMs })
  context.discountPauseFromLag(gapMs)
  components.downing.restart(gapMs)
  if (gapMs >= context.settings.fenceAfterMs) components.restarts.discardEvidence()
  components.registry.discountPause(gapMs)
  components.localSuspicions.paused(gapMs)
  components.fence.paused(gapMs)
}
