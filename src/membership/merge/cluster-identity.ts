/**
 * F5: decides whether a member of another cluster belongs to this deployment. Addresses are reused, so having
 * reached it proves nothing. A node joins or merges only if seeds, discovery or a common incarnation connect
 * the two sides. Either side may find the proof; it then vouches for it to the other.
 *
 * Each `initJoinAck` carries the result of `evidenceFor`, and `dispatch.ts` checks it with `accepts`.
 * Rule numbers such as F5 refer to `docs/internals/rules.md`.
 */

import {
  type Address,
  formatAddress,
  parseAddress,
  sameAddress,
  type Uid,
  type UniqueAddress,
} from '../../base/address.js'
import type { Context } from '../context/context.js'
import { configuredSeeds } from '../founding/contacts.js'
import { CORE_LIMITS } from '../model/limits.js'
import type { DiscoveredNode, IdentityEvidence } from '../model/model.js'

/** At most this many seeds, and this many incarnations, are sent. */
const EVIDENCE_MAX = 16

/** Beyond this, the oldest proof is forgotten. */
const RELATED_MAX = 256

const NO_EVIDENCE: IdentityEvidence = { isVouched: false, seeds: [], incarnations: [] }

export class ClusterIdentity {
  /** The peers that are proven to belong to this deployment, oldest proof first. */
  private readonly related = new Set<Uid>()
  private readonly seeds: readonly Address[]
  private discovered: readonly DiscoveredNode[] = []

  /**
   * `peerOf` returns the node at the other end of a link. `absentVoters` are incarnations that this node has known,
   * and that it may no longer remember as members.
   */
  constructor(
    private readonly context: Context,
    private readonly peerOf: (uid: Uid) => UniqueAddress | undefined,
    private readonly absentVoters: () => readonly UniqueAddress[],
  ) {
    this.seeds = configuredSeeds(context.settings)
  }

  noteDiscovered(incarnations = this.discovered): void {
    this.discovered = incarnations
  }

  /** `peer` answered a dial to `address`. Behind a load balancer, another node may answer the next one. */
  answered(address: Address, peer: UniqueAddress): void {
    if (this.trustedAddresses().some((at) => sameAddress(at, address))) this.noteRelated(peer.uid)
  }

  /** What this member sends with an `initJoinAck`. */
  evidenceFor(to: Uid): IdentityEvidence {
    const { state, settings, dials } = this.context
    const peer = this.peerOf(to)
    if (peer !== undefined && this.hasLocalProof(peer))
      return { isVouched: true, seeds: [], incarnations: [] }
    // Every node knows its own earlier incarnations, so those of the two ends are the best evidence.
    const all = [...state.members.values(), ...settings.lastMembers, ...this.absentVoters()]
    const ofBothEnds = all.filter(({ nodeId }) => nodeId === peer?.nodeId || nodeId === settings.self.nodeId)
    const some = [ofBothEnds.slice(-4), settings.lastMembers.slice(0, 4), all.slice(0, EVIDENCE_MAX)].flat()
    const uids = [state.lineage?.founder, ...some.map(({ uid }) => uid)].filter((uid) => uid !== undefined)
    return {
      isVouched: false,
      seeds: this.seeds
        .slice(0, EVIDENCE_MAX)
        .map((seed) => formatAddress(dials.resolve(seed)))
        .filter((text) => text.length <= CORE_LIMITS.configurationLineBytesMax),
      incarnations: [...new Set(uids)].slice(0, EVIDENCE_MAX),
    }
  }

  /** Whether the peer belongs to this deployment. */
  accepts(peer: UniqueAddress, evidence: IdentityEvidence = NO_EVIDENCE): boolean {
    const isRelated =
      evidence.isVouched ||
      this.hasLocalProof(peer) ||
      evidence.seeds
        .flatMap((text) => parseAddress(text) ?? [])
        .some((seed) => this.isTrustedAddress(seed) || this.hasMemberAt(seed, peer)) ||
      evidence.incarnations.some((uid) => this.hasKnown(uid))
    if (isRelated) this.noteRelated(peer.uid)
    return isRelated
  }

  private hasLocalProof({ uid, nodeId, address }: UniqueAddress): boolean {
    const { settings, dialTargets } = this.context
    if (this.related.has(uid) || this.isTrustedAddress(address) || this.hasKnown(uid)) return true
    // A related member has named this address as that of its leader.
    if (dialTargets.isTarget('meeting', address)) return true
    // Files of 0.2.0 have no uids.
    return settings.lastMembers.some(
      (m) => m.uid === undefined && m.nodeId === nodeId && sameAddress(m.address, address),
    )
  }

  private hasKnown(uid: Uid): boolean {
    const { state, settings } = this.context
    if (state.members.has(uid) || uid === state.lineage?.founder) return true
    return [settings.lastMembers, this.discovered].some((nodes) => nodes.some((node) => node.uid === uid))
  }

  /**
   * Whether one of the peer's seeds is a live member here. The peer's own address does not count: a dead
   * member stays in the view for a while, and the peer may have reused its address.
   */
  private hasMemberAt(seed: Address, peer: UniqueAddress): boolean {
    const { context } = this
    if (sameAddress(seed, peer.address)) return false
    return context
      .currentMembers()
      .some((m) => sameAddress(m.address, seed) && m.status !== 'down' && !context.isUnreachable(m.uid))
  }

  private isTrustedAddress(address: Address): boolean {
    return this.trustedAddresses().some(
      (at) => sameAddress(at, address) || sameAddress(this.context.dials.resolve(at), address),
    )
  }

  /**
   * Until a node has joined, it also trusts the addresses that it was sent to: by its previous incarnation or
   * by an operator. Where discovery names an incarnation, only that counts.
   */
  private trustedAddresses(): readonly Address[] {
    const { isMember, seeds } = this.context
    if (isMember) return this.seeds
    return seeds.filter((seed) => !this.discovered.some(({ address }) => sameAddress(address, seed)))
  }

  private noteRelated(uid: Uid): void {
    this.related.add(uid)
    if (this.related.size > RELATED_MAX) this.related.delete(this.related.values().next().value as Uid)
  }
}
