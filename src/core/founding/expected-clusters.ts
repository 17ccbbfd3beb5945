/** Where a node that is outside has reason to expect a cluster that it does not hear: it founds none beside that one, and names no founder. */

import type { Env } from '../context/context.js'
import {
  type Address,
  addressKey,
  NO_UID,
  parseAddress,
  sameAddress,
  type Uid,
  type UniqueAddress,
} from '../model/address.js'
import { LaterCluster } from './later-cluster.js'
import { WORD_HOLDS_MS } from './nomination.js'
import type { Outsider, Outsiders } from './outsiders.js'
import type { Refusals } from './refusals.js'
import { differing, VOTERS_MAX, type Voter } from './voters.js'

interface Parts {
  /** When this node began to wait, and when it waits no more. */
  sinceMs(): number
  foundsAloneMs(): number
  /** After which members that are cut off from most have ended. */
  quietMs(): number
  /** Voters besides this node whose processes may be there. */
  standing(): readonly Voter[]
  called(): readonly Address[]
  isSilentAt(address: Address): boolean
  /** As in `Nomination`. */
  lostToStrangers(): readonly Address[]
}

export class ExpectedClusters {
  /** Where a member has spoken last. */
  private clusterAt: Address | undefined
  /** It was outside together with this node, and has founded a cluster. */
  private newFounder: Uid | undefined
  /** That is the cluster which has spoken last: the members of an earlier one have no say on whether it goes on. */
  isLater: boolean
  readonly later: LaterCluster
  /** Members that have spoken, and are not among those remembered, by address; the latest last. */
  private readonly unremembered = new Map<string, { readonly address: Address; readonly atMs: number }>()

  constructor(
    private readonly env: Env,
    private readonly outsiders: Outsiders,
    private readonly refusals: Refusals,
    private readonly parts: Parts,
  ) {
    this.later = new LaterCluster(env)
    const { known } = this.later
    this.clusterAt = known?.address
    this.newFounder = known?.laterFounder
    this.isLater = env.settings.isClusterLater || known !== undefined
  }

  /** A member has spoken. To be told before it is forgotten as an outsider. */
  heard(peer: UniqueAddress, founder: Uid | undefined): void {
    const { address } = peer
    const { isClusterLater, clusterAt } = this.env.settings
    const wasSent = isClusterLater && clusterAt.some((at) => sameAddress(at, address))
    if (wasSent || this.outsiders.get(founder ?? NO_UID)?.isHeard === true) this.newFounder = founder
    this.isLater = founder !== undefined && founder === this.newFounder
    this.later.heard(peer, this.isLater ? founder : undefined)
    this.clusterAt = address
    this.noteMember(address)
  }

  start(): void {
    for (const address of this.env.settings.clusterAt) this.noteMember(address)
  }

  private noteMember(address: Address): void {
    const { unremembered, env } = this
    if (env.settings.lastMembers.some((m) => m.isFormer !== true && sameAddress(m.address, address))) return
    unremembered.delete(addressKey(address))
    unremembered.set(addressKey(address), { address, atMs: env.nowMs })
    for (const key of unremembered.keys()) if (unremembered.size > VOTERS_MAX) unremembered.delete(key)
  }

  /** No quorum of voters waits for these, and they run for as long as a silent voter may. */
  private mayStillRun(): readonly Address[] {
    const sinceMs = this.env.nowMs - this.parts.quietMs()
    return [...this.unremembered.values()].filter(({ atMs }) => atMs > sinceMs).map(({ address }) => address)
  }

  /** This node, or an earlier incarnation, has been told of one. */
  get wasOne(): boolean {
    return this.clusterAt !== undefined || this.env.settings.clusterAt.length > 0
  }

  /** The member that has spoken last did so there. */
  isAt(address: Address): boolean {
    return this.clusterAt !== undefined && sameAddress(this.clusterAt, address)
  }

  /** Nothing says that the member that has spoken last is gone. */
  get isMemberSilent(): boolean {
    return this.clusterAt !== undefined && this.parts.isSilentAt(this.clusterAt)
  }

  /** Where there was one, and nobody denies it: a short while where members are remembered, who decide then; else until nobody waits any more. */
  at(): readonly Address[] {
    const { nowMs, settings } = this.env
    const isEarly = nowMs < this.parts.sinceMs() + settings.seedNodeTimeoutMs
    const hasNoVoters =
      this.isLater || settings.lastMembers.length === 0 || this.parts.standing().length === 0
    const waits = hasNoVoters && nowMs < this.parts.foundsAloneMs()
    const known = isEarly || waits ? [...settings.clusterAt] : []
    if (this.clusterAt !== undefined && waits) known.push(this.clusterAt)
    if (nowMs < this.parts.foundsAloneMs()) known.push(...this.referee(), ...this.mayStillRun())
    const named = nowMs < this.parts.foundsAloneMs() ? this.parts.lostToStrangers() : []
    if (named.length > 0) return named
    // They have heard that this node is outside, which may be all that they lacked.
    const cutOff =
      waits && settings.lastMembers.length > 0 ? this.outsiders.silentSince(nowMs - WORD_HOLDS_MS) : []
    // One that stood itself may have needed nobody.
    const stood = (one: Outsider) =>
      one.named === one.peer.uid || this.outsiders.thatGaveNotice().includes(one)
    if (cutOff.length > 1 || cutOff.some(stood)) return cutOff.map(({ peer }) => peer.address)
    // The member that has told of it may have died since: the others need a moment to miss it, and to call here.
    const died = isEarly ? settings.clusterAt.filter((address) => this.refusals.has(address)) : []
    return differing([...known.filter((address) => this.parts.isSilentAt(address)), ...died])
  }

  /** It founds a cluster alone, also where it was no member of the last one that this node remembers. */
  private referee(): readonly Address[] {
    return this.env.settings.lastMembers.length === 0 ? [] : this.refereeAmong(this.parts.called())
  }

  refereeAmong(addresses: readonly Address[]): readonly Address[] {
    const { downing } = this.env.settings
    if (downing.keepsOne !== true) return []
    const referee = parseAddress(String(downing.settings?.['address']))
    return addresses.filter((address) => referee !== undefined && sameAddress(address, referee))
  }
}
