/**
 * Which voters are enough to found a cluster, and for how long the silent ones are waited for: they may be members of the last cluster that go on
 * behind a cut.
 */

import type { Env } from '../context/context.js'
import { type Address, compareAddress, NO_UID, sameAddress } from '../model/address.js'
import type { Outsider } from './outsiders.js'
import { VOTERS_MAX, type Voter } from './voters.js'

/** Before silence is told of, and before anybody founds who has not heard all others: they may be members. */
export const LISTEN_MS = 1000

/** Until members that are cut off know it by themselves, before their own quiet time begins. */
const DETECTED_WITHIN_MS = 12_000

/** Of the voters: more than half of them, or half with the lowest address. */
type Share = 'most' | 'half'

interface Hearing {
  /** What a voter has said, if it is heard and outside. */
  heard(voter: Voter): Outsider | undefined
  /** No process answers there, now. */
  refuses(address: Address): boolean
  /** It has only just begun to refuse. */
  refusesOfLate(address: Address): boolean
}

export class FoundingQuorum {
  /** This node has left the others, who decide without it. */
  hasLeft = false
  /** Besides this node, also those whose processes are gone. */
  voters: readonly Voter[] = []

  constructor(
    private readonly env: Env,
    private readonly hearing: Hearing,
  ) {}

  /** Whether those that are `isFor` it are enough, with this node. `others`: all voters that may be there. */
  isMet(others: readonly Voter[], isFor: (voter: Voter) => boolean, startedMs: number): boolean {
    return this.env.nowMs >= startedMs + this.waitMs(others, isFor)
  }

  /** After which they would be, whoever is silent; infinite where that does not help. */
  waitMs(others: readonly Voter[], isFor: (voter: Voter) => boolean): number {
    const ownMs = this.waitAmongMs(others, this.voters.length, this.shareOf(others, isFor))
    return Math.max(ownMs, this.stayersWaitMs(others, this.voters))
  }

  /**
   * The voters of a large cluster say little of where most of its members are: the smaller side of a cut may have most of them. So the same has to hold
   * of the `others` that may be there, of `all` members besides this node. Undefined where it does; else after how long it would, whoever is silent.
   */
  restWaitMs(others: readonly Voter[], all: readonly Voter[], startedMs: number): number | undefined {
    if (this.mayHaveFormed(others)) return Number.POSITIVE_INFINITY
    const waitMs = Math.max(this.waitAmongMs(others, all.length, 'most'), this.stayersWaitMs(others, all))
    return this.env.nowMs >= startedMs + waitMs ? undefined : waitMs
  }

  /** Whoever has heard that all know of a removal counts without the removed. So those that are outside must be enough of the rest as well. */
  private stayersWaitMs(others: readonly Voter[], all: readonly Voter[]): number {
    if (!all.some(({ isRemoved }) => isRemoved)) return 0
    const stays = ({ isRemoved }: Voter): boolean => isRemoved !== true
    const stayers = others.filter(stays)
    if (stayers.length === 0) return 0
    const share = this.shareOf(stayers, (voter) => this.heard(voter) !== undefined)
    return this.waitAmongMs(stayers, all.filter(stays).length, share)
  }

  private waitAmongMs(others: readonly Voter[], count: number, share: Share | undefined): number {
    if (share === undefined) return Number.POSITIVE_INFINITY
    return this.areOutside(share, others) ? 0 : this.silentMs(share, others, count)
  }

  /**
   * A single refusal is enough of whoever could do nothing alone when its process is back. But other members of the last cluster may go on without
   * this side where it is only half of them, has not got the one that the strategy keeps, or a lease decides: they have to be heard, or gone for long enough not
   * to stand among them. Half of the seeds give a cluster that the other half may have left behind the time to call.
   */
  private areOutside(share: Share, others: readonly Voter[]): boolean {
    const { lastMembers, downing } = this.env.settings
    const mayGoOn =
      lastMembers.length > 0 &&
      (share === 'half' || downing.decidesByLease === true || (this.keepsOne && !this.mayEndSilent(others)))
    const isAway = ({ address }: Voter) =>
      this.hearing.refuses(address) && !(share === 'half' && this.hearing.refusesOfLate(address))
    return others.every((voter) => this.heard(voter) !== undefined || (!mayGoOn && isAway(voter)))
  }

  /** What those that are `isFor` it are, with this node, of all that may be there; undefined where that is too little. */
  private shareOf(others: readonly Voter[], isFor: (voter: Voter) => boolean): Share | undefined {
    if (this.mayHaveFormed(others)) return undefined
    const supporters = others.filter(isFor)
    const own = this.hasLeft ? 0 : 1
    const all = others.length + own
    const agreed = supporters.length + own
    if (agreed * 2 > all || this.hasTheOne(others)) return 'most'
    // Whoever remembers fewer may be about to found one alone, and says so.
    const isHalf = !this.hasLeft && agreed * 2 === all && !others.some((v) => this.isForAnother(v))
    return isHalf && this.holdsLowest(supporters, others) ? 'half' : undefined
  }

  /** Of those that were joining so many came up, perhaps, that the silent ones among them go on, while the others came too late for that. */
  private mayHaveFormed(others: readonly Voter[]): boolean {
    const { lastMembers, minMembers } = this.env.settings
    if (!lastMembers.some(({ isJoining }) => isJoining)) return false
    return others.filter((voter) => this.heard(voter) === undefined).length * 2 >= minMembers
  }

  /**
   * How long silent voters are waited for. They may be members that go on: of the last cluster until their quiet time is over, and longer
   * where the others are not enough by its strategy to end them, or are only half, whose last words may have left it to them.
   */
  private silentMs(share: Share, others: readonly Voter[], count: number): number {
    const { lastMembers, seedNodeTimeoutMs } = this.env.settings
    if (!this.areMostHeard(others, count) && !this.hasTheOne(others)) return Number.POSITIVE_INFINITY
    if (lastMembers.length === 0) return share === 'most' ? LISTEN_MS : seedNodeTimeoutMs
    const doEnd = this.mayEndSilent(others) || this.mustSilentEnd(others)
    if (share === 'half' || !doEnd) return Number.POSITIVE_INFINITY
    return this.quietMs() - this.spentMs(others)
  }

  /** The part of their quiet time that had passed when this node went down. A whole one is always left: they may have heard it until then. */
  private spentMs(others: readonly Voter[]): number {
    const { stableAfterMs, downRemovalMarginMs = stableAfterMs } = this.env.settings.downing
    return others
      .filter((voter) => !this.isSurelyHeard(voter))
      .reduce(
        (ms, { missedForMs = 0 }) => Math.min(ms, missedForMs),
        Math.min(stableAfterMs, downRemovalMarginMs),
      )
  }

  /** Of all voters: those that have gone may have been in a cluster with the silent ones until they did. */
  private areMostHeard(others: readonly Voter[], count: number): boolean {
    const own = this.hasLeft ? 0 : 1
    const heard = others.filter((voter) => this.isSurelyHeard(voter)).length
    return (heard + own) * 2 > count + own
  }

  /** Whoever speaks from another address may be a second process of that name, while the remembered one goes on with the silent. */
  private isSurelyHeard(voter: Voter): boolean {
    const address = this.heard(voter)?.peer.address
    return (
      address !== undefined && (sameAddress(address, voter.address) || this.hearing.refuses(voter.address))
    )
  }

  /** Neither a process nor its host answers. */
  isSilent(voter: Voter): boolean {
    return this.heard(voter) === undefined && !this.hearing.refuses(voter.address)
  }

  /** After which those that were cut off from more than half have ended. */
  quietMs(): number {
    const { stableAfterMs, downRemovalMarginMs = stableAfterMs } = this.env.settings.downing
    return DETECTED_WITHIN_MS + stableAfterMs + downRemovalMarginMs
  }

  /** Whoever the strategy keeps is outside: the others have ended without it, and had no time to found another cluster. */
  private hasTheOne(others: readonly Voter[]): boolean {
    return this.keepsOne && this.mayEndSilent(others) && !this.env.settings.wasRefereeAway
  }

  private get keepsOne(): boolean {
    const { downing, lastMembers } = this.env.settings
    return downing.keepsOne === true && lastMembers.length > 0
  }

  /** Those that are outside were enough to remove the others. */
  private mayEndSilent(others: readonly Voter[]): boolean {
    return this.isEverEnough(others, (isHeard) => isHeard) === 'always'
  }

  /** Those that are silent are not enough to go on: where there are more members than a static quorum is made for nobody is. */
  private mustSilentEnd(others: readonly Voter[]): boolean {
    if (this.env.settings.downing.decidesByLease === true) return false
    return this.isEverEnough(others, (isHeard) => !isHeard) === 'never'
  }

  /** By the strategy; undefined where that cannot be told, or depends on who was the oldest, which is not remembered. */
  private isEverEnough(
    others: readonly Voter[],
    isMeant: (isHeard: boolean) => boolean,
  ): 'always' | 'never' | undefined {
    const { downing, self } = this.env.settings
    // Which roles the others had is not remembered.
    if (downing.isEnough === undefined || downing.settings?.['role'] !== undefined) return undefined
    const seen = others.map((voter, i) => ({
      uid: `${i}`,
      nodeId: voter.nodeId ?? '',
      address: voter.address,
    }))
    const meant = seen.filter((_, i) => isMeant(this.heard(others[i] as Voter) !== undefined))
    const members = (this.hasLeft ? seen : [...seen, self])
      .map((member) => ({ status: 'up' as const, roles: [], upNumber: 2, reachable: true, ...member }))
      .sort((a, b) => compareAddress(a.address, b.address))
    const reached = new Set((isMeant(true) ? [...meant, self] : meant).map(({ uid }) => uid))
    // Among many it matters on which side the oldest is, not who it is.
    const oneOf = (isReached: boolean) => members.find(({ uid }) => reached.has(uid) === isReached) ?? []
    const candidates = members.length > VOTERS_MAX ? [true, false].flatMap(oneOf) : members
    const verdicts = candidates.map((oldest) =>
      downing.isEnough?.(
        members.map((member) => (member === oldest ? { ...member, upNumber: 1 } : member)),
        reached,
      ),
    )
    if (verdicts.every((isEnough) => isEnough)) return 'always'
    return verdicts.some((isEnough) => isEnough) ? undefined : 'never'
  }

  private isForAnother(voter: Voter): boolean {
    const { named, remembers = false } = this.heard(voter) ?? {}
    // Whoever names nobody waits for a cluster that it remembers.
    return named === NO_UID ? remembers : named !== undefined && named !== this.env.self
  }

  private holdsLowest(supporters: readonly Voter[], others: readonly Voter[]): boolean {
    const own = this.env.settings.self.address
    const lowest = (voters: readonly Voter[]) =>
      voters.reduce((low, { address }) => (compareAddress(address, low) < 0 ? address : low), own)
    return sameAddress(lowest(supporters), lowest(others))
  }

  private heard(voter: Voter): Outsider | undefined {
    return this.hearing.heard(voter)
  }
}
