/** Rules about the member lifecycle, as each node observes it. */
import type { Uid } from '../../../base/address.js'
import type { ClusterEvent, Member, MemberStatus } from '../../../membership/model/model.js'
import { statusRank } from '../../../membership/state/entry-order.js'
import type { SimNode } from '../sim-node.js'
import { type Rule, type Step, Violation } from './rule.js'

/** The members that an event refers to. */
export function membersOf(event: ClusterEvent): readonly Member[] {
  switch (event.type) {
    case 'memberJoined':
    case 'memberWeaklyUp':
    case 'memberUp':
    case 'memberLeft':
    case 'memberExited':
    case 'memberDowned':
    case 'memberRemoved':
    case 'metadataChanged':
      return [event.member]
    case 'reachable':
    case 'unreachable':
    case 'stalled':
    case 'recovered':
      return event.members
    default:
      return []
  }
}

/** Seen from any one node, the status of an incarnation only ever moves up. */
export class StatusOnlyRises implements Rule {
  readonly name = 'statusOnlyRises'
  private readonly known = new Map<SimNode, Map<Uid, MemberStatus>>()

  step({ node, events }: Step): void {
    for (const event of events) for (const member of membersOf(event)) this.note(node, member)
  }

  private note(node: SimNode, { uid, nodeId, status }: Member): void {
    const known = this.known.get(node) ?? new Map<Uid, MemberStatus>()
    this.known.set(node, known)
    const before = known.get(uid)
    if (before !== undefined && statusRank(status) < statusRank(before))
      throw new Violation(this.name, `${node.nodeId} saw ${nodeId} fall back from ${before} to ${status}`)
    known.set(uid, status)
  }
}

/** After a node has seen an incarnation removed, it publishes no further member event for it. */
export class RemovedStaysOut implements Rule {
  readonly name = 'removedStaysOut'
  private readonly removed = new Map<SimNode, Set<Uid>>()

  step({ node, events }: Step): void {
    if (events.length === 0) return
    const removed = this.removed.get(node) ?? new Set<Uid>()
    this.removed.set(node, removed)
    for (const event of events) {
      for (const { uid, nodeId } of membersOf(event)) {
        if (removed.has(uid))
          throw new Violation(
            this.name,
            `${node.nodeId} published ${event.type} of ${nodeId} (${uid}), which it had seen removed`,
          )
      }
      if (event.type === 'memberRemoved') removed.add(event.member.uid)
    }
  }
}

/**
 * A node neither sends to a quarantined incarnation nor acts on its messages, and never quarantines itself.
 */
export class QuarantineHolds implements Rule {
  readonly name = 'quarantineHolds'
  private readonly quarantined = new Map<SimNode, Set<Uid>>()

  step({ node, inputs, effects, after, before }: Step): void {
    const quarantinedUids = this.quarantined.get(node)
    if (quarantinedUids !== undefined) {
      for (const effect of effects) {
        if (effect.type === 'send' && quarantinedUids.has(effect.to))
          throw new Violation(
            this.name,
            `${node.nodeId} sends ${effect.message.type} to ${effect.to}, which it has quarantined`,
          )
      }
      const [only] = inputs
      if (
        inputs.length === 1 &&
        only?.type === 'message' &&
        quarantinedUids.has(only.from) &&
        after.members !== before.members
      )
        throw new Violation(
          this.name,
          `${node.nodeId} acts on a ${only.message.type} of ${only.from}, which it has quarantined`,
        )
    }
    for (const effect of effects) {
      if (effect.type !== 'quarantine') continue
      if (effect.uid === node.uid) throw new Violation(this.name, `${node.nodeId} quarantines itself`)
      const known = this.quarantined.get(node) ?? new Set<Uid>()
      this.quarantined.set(node, known.add(effect.uid))
    }
  }
}

/** No view has two members that are up with the same nodeId or address. */
export class OneHolder implements Rule {
  readonly name = 'oneHolder'
  step({ node, before, after }: Step): void {
    if (after.members === before.members) return
    const holders = new Map<string, Member>()
    for (const member of after.members) {
      // A joiner that leaves was never up.
      if (member.status !== 'up' && (member.status !== 'leaving' || member.upNumber === 0)) continue
      for (const name of [member.nodeId, `${member.address.host}:${member.address.port}`]) {
        const other = holders.get(name)
        if (other !== undefined)
          throw new Violation(
            this.name,
            `${node.nodeId} sees ${name} held by ${other.uid} and ${member.uid}, both up`,
          )
        holders.set(name, member)
      }
    }
  }
}
