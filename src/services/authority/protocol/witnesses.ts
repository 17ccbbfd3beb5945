/**
 * The witnesses of a record: who they are (W1, W5), how long their echoes keep a lease valid (W3), and when their
 * reports let the coordinator drop a holder (W4). Rule numbers refer to docs/internals/rules.md.
 */
import type { Uid } from '../../../base/address.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import type { Member } from '../../../membership/model/model.js'
import { machineOf } from '../../../membership/model/site.js'
import type { Context } from './context.js'
import type { LeaseGrants } from './lease-grants.js'
import type { AuthoritySettings, View } from './machine-io.js'
import { type AnsweredPeer, idsOf, lacksEchoes } from './peers.js'
import { isQuorumOfSet, MAJORITY, type QuorumRule } from './quorum.js'
import { type AuthorityRecord, holderUidsOf, ISOLATING_RULES, type Voter, type Witnesses } from './record.js'
import { expiryMs } from './timing.js'

const WITNESSES_MAX = 9

/** Safety: holders and the coordinator count alike, so the witnesses that keep a lease include one that must report. */
function areQuorum(rule: QuorumRule, { members, isSample }: Witnesses, ids: ReadonlySet<string>): boolean {
  return members.length > 0 && isQuorumOfSet(isSample ? MAJORITY : rule, members, ISOLATING_RULES, ids)
}

/**
 * W3: the latest time at which this holder sent pings that a quorum of the witnesses has echoed. Only runs that began
 * before `runsBeforeMs` count.
 */
export function witnessedAtMs(
  { rule, echoes }: AuthoritySettings,
  witnesses: Witnesses,
  self: Uid | undefined,
  runsBeforeMs: number,
): number {
  const { members } = witnesses
  const times = (echoes?.read(members.map(({ uid }) => uid)) ?? []).map(({ echoedAtMs, runSinceMs }, at) => {
    if (members[at]!.uid === self) return Number.POSITIVE_INFINITY
    return runSinceMs < runsBeforeMs ? echoedAtMs : Number.NEGATIVE_INFINITY
  })
  const idsSince = (atMs: number) => new Set(members.flatMap(({ id }, at) => (times[at]! >= atMs ? id : [])))
  return Math.max(...times.filter((atMs) => areQuorum(rule, witnesses, idsSince(atMs))))
}

/**
 * W5: this leaver is in a list that may need it for a quorum. Unless a failure is known, one of the members that
 * seem to stay may have failed just now. Its work moves soon only if the others can report it.
 */
export function isNeededWitness(
  rule: QuorumRule,
  { witnesses = [], revocations }: AuthorityRecord,
  view: View,
): boolean {
  const stays = ({ uid }: Voter) => {
    const member = memberByUid(view.members, uid)
    return member?.status === 'up' && member.reachability !== 'unreachable'
  }
  return witnesses.some((list) => {
    const staying = list.members.filter(stays).map(({ id }) => id)
    const survive = (failed?: string) => areQuorum(rule, list, new Set(staying.filter((id) => id !== failed)))
    const areEnough = survive() && (revocations !== undefined || staying.every(survive))
    return !areEnough && list.members.some(({ uid }) => uid === view.self.uid)
  })
}

/** The coordinator's part, for one term. */
export class WitnessKeeper {
  /** The last round that was begun to ask for reports. */
  #asked = { round: 0, atMs: Number.NEGATIVE_INFINITY }
  /** Speed: a sample visits all voters, and those seldom change. */
  #sample: { readonly voters: readonly Voter[]; readonly members: readonly Voter[] } | undefined

  /** W4: when the lease of a holder that is not renewed any more has surely ended. */
  endsAtMs(context: Context, { witnesses = [] }: AuthorityRecord, grants: LeaseGrants, uid: Uid): number {
    const { peers, settings, nowMs } = context
    const expiresAtMs = grants.expiresAtMs(uid)
    if (nowMs < expiresAtMs || witnesses.length === 0) return expiresAtMs
    // Safety: the holder may begin a run until its grant expires, so an earlier report proves nothing.
    if (this.#asked.atMs < expiresAtMs) this.#asked = { round: ++peers.round, atMs: nowMs }
    const reporters = idsOf(peers.reportersSince(this.#asked.round).filter(reports(uid)))
    const reached = witnesses.findIndex(({ id }) => id === peers.get(uid)?.status?.witnesses)
    const unreported = witnesses
      .slice(Math.max(0, reached))
      .filter((list) => !areQuorum(settings.rule, list, reporters))
    const limitMs = Math.max(0, ...unreported.map((list) => list.limitMs))
    return Math.max(expiresAtMs, grants.requestedByMs(uid) + expiryMs(limitMs))
  }

  /**
   * W1: adds a list if the voters call for another one. `id` is that of the record to be written. Returns the same
   * record if nothing changes.
   */
  withNewest(context: Context, record: AuthorityRecord, id: string): AuthorityRecord {
    const { peers, settings } = context
    const { voters, witnesses = [] } = record
    const isSample = voters.length > WITNESSES_MAX
    const chosen = isSample ? this.#sampleOf(context, record) : voters
    const members = settings.echoes === undefined || peers.all.some(lacksEchoes) ? [] : chosen
    const limitMs = members.length === 0 ? 0 : settings.echoes!.limitMs
    const newest = witnesses.at(-1) ?? { members: [], limitMs: 0, isSample }
    const added = members.filter(
      ({ uid, id }) => !newest.members.some((one) => one.uid === uid && one.id === id),
    )
    const isSame = added.length === 0 && members.length === newest.members.length
    if (isSame && limitMs === newest.limitMs && (isSample === newest.isSample || limitMs === 0)) return record
    // W6: a member that has not answered may lack echoes, and would then close a link on which it is pinged.
    if (added.some(({ uid }) => peers.get(uid)?.status === undefined)) return record
    return { ...record, witnesses: [...witnesses, { id, members, limitMs, isSample }] }
  }

  /** W5: removes the older lists of a committed record once no lease can rest on them. */
  withoutOlder(context: Context, record: AuthorityRecord, grants: LeaseGrants): AuthorityRecord {
    const { witnesses = [] } = record
    if (witnesses.length < 2) return record
    const newest = witnesses.at(-1)!
    const hasMovedOn = (uid: Uid): boolean => {
      const peer = context.peers.get(uid)
      if (peer !== undefined && (peer.status?.witnesses === newest.id || lacksEchoes(peer))) return true
      return context.nowMs >= this.endsAtMs(context, record, grants, uid)
    }
    return [...holderUidsOf(record)].every(hasMovedOn) ? { ...record, witnesses: [newest] } : record
  }

  #sampleOf({ peers }: Context, record: AuthorityRecord): readonly Voter[] {
    const { voters } = record
    if (this.#sample?.voters !== voters) {
      const holders = holderUidsOf(record)
      const uids = spread(voters.flatMap(({ uid }) => (holders.has(uid) && peers.get(uid)?.member) || []))
      this.#sample = { voters, members: voters.filter(({ uid }) => uids.has(uid)) }
    }
    return this.#sample.members
  }
}

const reports = (holder: Uid) => (peer: AnsweredPeer) => peer.status.silent?.includes(holder)

/**
 * W1: picks each witness from the zone with the fewest so far, and within that from the host with the fewest. In a tie,
 * a zone or host that has most of the candidates comes first, because a quorum needs it anyway. Then the oldest does.
 */
function spread(candidates: readonly Member[]): ReadonlySet<Uid> {
  const chosen: Member[] = []
  const loadBy = (domainOf: (member: Member) => string | undefined) => {
    const sizes = new Map<string | undefined, number>()
    for (const domain of candidates.map(domainOf)) sizes.set(domain, (sizes.get(domain) ?? 0) + 1)
    return (member: Member) =>
      chosen.filter((other) => domainOf(other) === domainOf(member)).length -
      (2 * sizes.get(domainOf(member))! > candidates.length ? 0.5 : 0)
  }
  const [zoneLoad, hostLoad] = [loadBy(({ zone }) => zone), loadBy(machineOf)]
  const precedes = (a: Member, b: Member) =>
    (zoneLoad(a) - zoneLoad(b) || hostLoad(a) - hostLoad(b) || a.upNumber - b.upNumber) < 0
  while (chosen.length < Math.min(WITNESSES_MAX, candidates.length)) {
    const rest = candidates.filter((member) => !chosen.includes(member))
    chosen.push(rest.reduce((best, member) => (precedes(member, best) ? member : best)))
  }
  return new Set(chosen.map(({ uid }) => uid))
}
