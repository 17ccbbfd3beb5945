/**
 * Reads and writes the holder index through the coordinator. An optimisation for large clusters with leases:
 * the coordinator has a lane to every member already, and serves all units that move with one quorum round.
 *
 * An owner sends `locate` (read) or `publish` (write) to the coordinator. The coordinator batches these into
 * rounds of `survey` or `store` requests to the voters. This class plays all three roles.
 *
 * Safety does not depend on which node relays. Each round starts after the requests that it serves, and
 * counts the same quorum of voters as the owner would (A4). Rule numbers refer to docs/internals/rules.md.
 */
import { isUid, type Uid } from '../../../base/address.js'
import type { ShellClock } from '../../../base/time/clock.js'
import { sleep, waitAtMost } from '../../../base/time/delays.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Member } from '../../../membership/model/model.js'
import { sizesOf } from '../../../membership/model/size-thresholds.js'
import type { Authority, IndexQuorum } from '../../authority/authority.js'
import { isStamp } from '../../authority/codec.js'
import { readNames } from '../../storage/former-node-ids.js'
import { evictOldest } from '../cache-limit.js'
import { isClaim, isPosition } from '../format/metadata.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { SnapshotPosition } from '../model/backend.js'
import { newestFirst } from '../model/order.js'
import type { HolderIndex } from './holder-index.js'
import type { ReplicaClient } from './replica-client.js'
import {
  checkUnit,
  decodeRequest,
  encodeReply,
  type IndexQuestion,
  type Location,
  type UnitSummary,
  WIRE_TOPICS,
} from './replica-server.js'

/** A round waits for further requests for one millisecond per so many members. */
const MEMBERS_PER_GATHER_MS = 4
/** A chosen member counts as slow after the request timeout divided by this. */
const HEDGE_DIVISOR = 8
/** In request timeouts: a relayed request may wait for the running round before its own. */
const RELAY_TIMEOUTS = 3

type Entry = readonly [unit: string, record: unknown]
type Fields = Readonly<Record<string, unknown>>

export interface RelayParts {
  readonly runtime: ServiceRuntime
  readonly peers: ReplicaClient
  readonly holders: HolderIndex
  readonly authority: Authority
  /** What this node's disk has of each unit. Absent on a node that stores no snapshots. */
  summarize?(units: readonly string[]): Promise<readonly UnitSummary[]>
}

export class IndexRelay {
  readonly #parts: RelayParts
  readonly #coverage = new SurveyCoverage()
  readonly #reads: Batches<string, ReadonlyMap<string, Located> | undefined>
  readonly #writes: Batches<Entry, boolean>

  constructor(parts: RelayParts) {
    const { cluster } = parts.runtime
    const gatherMs = () => Math.ceil(cluster.state.members.length / MEMBERS_PER_GATHER_MS)
    this.#parts = parts
    this.#reads = new Batches(parts.runtime, gatherMs, (units) => this.#survey(units))
    this.#writes = new Batches(parts.runtime, gatherMs, (entries) => this.#store(entries))
    cluster.handle(WIRE_TOPICS.index, async (bytes, { from }) =>
      encodeReply(await this.#answer(from.uid, (decodeRequest(bytes) ?? {}) as Fields)),
    )
  }

  get isInUse(): boolean {
    const { runtime, authority } = this.#parts
    return (
      runtime.cluster.state.members.length - 1 > sizesOf(runtime).fewPeersMax &&
      authority.coordinator !== undefined &&
      authority.indexQuorum() !== undefined
    )
  }

  /** Reads the unit's entry from a quorum. Returns the members to query, or undefined if it needs a retry. */
  async locate(unit: string, endMs: number): Promise<Located | undefined> {
    const { runtime, holders, authority } = this.#parts
    const [relay, stamp] = [authority.coordinator, authority.indexQuorum()?.stamp]
    if (relay === undefined || stamp === undefined) return undefined
    const found: Location = (await this.#askRelay(relay, { type: 'locate', unit, stamp }, endMs)) || {}
    if (!Array.isArray(found.sources) || !Array.isArray(found.required)) return undefined
    if (!this.#learn(relay, unit, found.holders)) return undefined
    const at = [holders.of(unit), holders.own(unit)].flatMap((holding) => holding?.at ?? [])
    const indexed = runtime.cluster.state.members.filter(({ nodeId }) => at.includes(nodeId))
    const sources = [...found.sources.filter(isUid), ...indexed.map(({ uid }) => uid)]
    return { sources, required: found.required.filter(isUid) }
  }

  /** Resolves with true once a quorum has stored this node's entry of the unit. */
  async publish(unit: string, { stamp }: IndexQuorum, endMs: number): Promise<boolean> {
    const { holders, authority } = this.#parts
    const relay = authority.coordinator
    const question = { type: 'publish', unit, record: holders.record(unit), stamp } as const
    return relay !== undefined && (await this.#askRelay(relay, question, endMs)) === true
  }

  /** The answer counts until `endMs`, the caller's deadline, unless another member becomes the coordinator. */
  #askRelay(relay: Uid, question: IndexQuestion, endMs: number): Promise<unknown> {
    const { runtime, peers, authority } = this.#parts
    const timeoutMs = Math.max(
      RELAY_TIMEOUTS * peers.requestTimeoutMs,
      Math.ceil(endMs - runtime.clock.nowMs()),
    )
    return peers.awaitRound(this.#ask(relay, question, timeoutMs), () => authority.coordinator === relay)
  }

  #ask(uid: Uid, question: IndexQuestion, timeoutMs = SNAPSHOT_LIMITS.lateAnswerMs): Promise<unknown> {
    const { runtime, peers } = this.#parts
    if (uid !== runtime.cluster.self.uid) return peers.askIndex(uid, question, timeoutMs)
    // Liveness: rounds are serial, so a stalled local disk must count as a silent member.
    return waitAtMost(this.#answer(uid, question), runtime.clock, timeoutMs)
  }

  #learn(from: Uid, unit: string, record: unknown): boolean {
    return record === undefined || this.#parts.holders.learn(from, unit, record)
  }

  async #answer(from: Uid, question: Fields): Promise<unknown> {
    const { holders, authority } = this.#parts
    const { type, unit, record, stamp } = question
    if (!isStamp(stamp)) throw new Error('malformed request for the index')
    if (type === 'survey' || type === 'store') return this.#answerAsVoter(from, question)
    if (type !== 'locate' && type !== 'publish') throw new Error('malformed request for the index')
    const name = checkUnit(unit, 'unit')
    // Safety: a quorum of another history proves nothing to the caller.
    const isSameHistory = () => authority.history === stamp.history
    if (!isSameHistory()) return false
    if (type === 'publish')
      return (
        holders.learn(from, name, record) &&
        (await this.#writes.add([name, record])) === true &&
        isSameHistory()
      )
    const located = (await this.#reads.add(name))?.get(name)
    return isSameHistory() && ({ ...located, holders: holders.record(name) } satisfies Location)
  }

  async #answerAsVoter(from: Uid, { type, units, records, stamp }: Fields): Promise<unknown> {
    const { holders, authority, summarize } = this.#parts
    if (!Array.isArray(units) || units.length > SNAPSHOT_LIMITS.indexBatchUnits)
      throw new Error('malformed list of units')
    const names = units.map((unit) => checkUnit(unit, 'units'))
    if (authority.isOutdated(stamp)) return false
    if (type === 'store') {
      const isMerged =
        Array.isArray(records) && names.every((unit, i) => holders.learn(from, unit, records[i]))
      return isMerged && holders.stored()
    }
    const onDisk = await summarize?.(names)
    return names.map(
      (unit, i): UnitSummary => ({
        ...onDisk?.[i],
        holders: holders.record(unit),
        ownHolders: holders.own(unit),
      }),
    )
  }

  /** Merges a quorum's entries into this node's index, and returns the members to query for each unit. */
  async #survey(units: readonly string[]): Promise<ReadonlyMap<string, Located> | undefined> {
    const { runtime, authority, holders, peers } = this.#parts
    const quorum = authority.indexQuorum()
    if (quorum === undefined) return undefined
    const answers = new Map<Uid, readonly UnitSummary[]>()
    const pages = pagesOf(units)
    const merged = new Set<string>()
    const read = async (uid: Uid): Promise<boolean> => {
      const summaries: UnitSummary[] = []
      const replies = await Promise.all(
        pages.map((page) => this.#ask(uid, { type: 'survey', units: page, stamp: quorum.stamp })),
      )
      for (const [i, reply] of replies.entries()) {
        if (!Array.isArray(reply) || reply.length !== pages[i]!.length || reply.includes(null)) return false
        summaries.push(...reply)
      }
      for (const [i, { holders: record }] of summaries.entries()) {
        // Optimisation: most members send the same entry.
        const text = `${i} ${JSON.stringify(record)}`
        if (!merged.has(text) && !this.#learn(uid, units[i]!, record)) return false
        merged.add(text)
      }
      answers.set(uid, summaries)
      return true
    }
    // A disk can bring snapshots that the index lacks, so also wait for members that were never asked.
    const notYetAsked = this.#coverage.begin(units, runtime.cluster.state.members)
    const reads = new Map(
      this.#reachableByPreference().flatMap((uid) => (notYetAsked.has(uid) ? [[uid, read(uid)]] : [])),
    )
    const [isMet] = await Promise.all([
      this.#askQuorum(quorum, (uid) => reads.get(uid) ?? read(uid)),
      waitAtMost(Promise.all(reads.values()), runtime.clock, peers.requestTimeoutMs),
    ])
    if (!isMet) return undefined
    const sourcesOf = (unit: string, i: number) => {
      const isOwn =
        runtime.affiliationOf(holders.of(unit)?.owner.uid ?? runtime.cluster.self.uid) === 'member'
      const summaries = new Map([...answers].map(([uid, all]) => [uid, all[i]!]))
      return this.#coverage.end(unit, runtime.cluster.state.members, summaries, isOwn)
    }
    return new Map(units.map((unit, i) => [unit, sourcesOf(unit, i)]))
  }

  async #store(entries: readonly Entry[]): Promise<boolean> {
    const quorum = this.#parts.authority.indexQuorum()
    if (quorum === undefined) return false
    const questions = pagesOf(entries).map((page): IndexQuestion => {
      const [units, records] = [page.map(([unit]) => unit), page.map(([, record]) => record)]
      return { type: 'store', units, records, stamp: quorum.stamp }
    })
    return this.#askQuorum(quorum, async (uid) => {
      const replies = await Promise.all(questions.map((question) => this.#ask(uid, question)))
      return replies.every((reply) => reply === true)
    })
  }

  async #askQuorum(quorum: IndexQuorum, ask: (uid: Uid) => Promise<boolean>): Promise<boolean> {
    const { runtime, peers, authority } = this.#parts
    const { members } = runtime.cluster.state
    const hedgeMs = Math.ceil(peers.requestTimeoutMs / HEDGE_DIVISOR)
    let hasFailure = false
    const round = askQuorum({
      members: this.#reachableByPreference(),
      clock: runtime.clock,
      hedgeMs,
      isQuorum: quorum.isMetBy,
      ask: async (uid) => {
        const hasSucceeded = await ask(uid)
        hasFailure ||= !hasSucceeded
        return hasSucceeded
      },
    })
    // Liveness: the next round may reach further members, or one that has failed or refused.
    const needsMore = () =>
      !hasFailure && members === runtime.cluster.state.members && !authority.isOutdated(quorum.stamp)
    return (await peers.awaitRound(round, needsMore)) === true
  }

  /** This node, and then the voters, oldest first. */
  #reachableByPreference(): readonly Uid[] {
    const { runtime, peers, authority } = this.#parts
    const voters = new Set(authority.record?.voters.map(({ uid }) => uid))
    const rank = ({ uid, upNumber }: Member) => (voters.has(uid) ? upNumber : Number.MAX_SAFE_INTEGER)
    return [runtime.cluster.self, ...peers.witnesses.sort((a, b) => rank(a) - rank(b))].map(({ uid }) => uid)
  }
}

function pagesOf<T>(items: readonly T[]): readonly (readonly T[])[] {
  const size = SNAPSHOT_LIMITS.indexBatchUnits
  return Array.from({ length: Math.ceil(items.length / size) }, (_, i) =>
    items.slice(i * size, (i + 1) * size),
  )
}

// Asks the shortest prefix of the members that is a quorum, and the rest after a failure or a delay.
// `IndexRelay` uses it, so that a round in a large cluster need not contact every member.

/** `isQuorum` visits all voters, so a round calls it only about this often, not for each reply. */
const QUORUM_CHECKS_MAX = 16

interface QuorumRound {
  /** In order of preference. */
  readonly members: readonly Uid[]
  readonly clock: ShellClock
  /** Liveness: the remaining members are asked after this time, or as soon as a chosen one fails. */
  readonly hedgeMs: number
  isQuorum(uids: ReadonlySet<Uid>): boolean
  /** Resolves with true if the member has done what was asked. */
  ask(uid: Uid): Promise<boolean>
}

/** Resolves with true once a quorum has succeeded, and with false if too many members have failed. */
function askQuorum({ members, clock, hedgeMs, isQuorum, ask }: QuorumRound): Promise<boolean> {
  if (!isQuorum(new Set(members))) return Promise.resolve(false)
  const prefixLength = shortestQuorum(members, isQuorum)
  const stride = Math.ceil(members.length / QUORUM_CHECKS_MAX)
  const succeeded = new Set<Uid>()
  let [asked, replied, isMet] = [0, 0, false]
  return new Promise((resolve, reject) => {
    const hedge = clock.schedule(hedgeMs, () => askUpTo(members.length))
    const onReply = (uid: Uid, hasSucceeded: boolean) => {
      if (isMet) return
      replied += 1
      if (hasSucceeded) succeeded.add(uid)
      else askUpTo(members.length)
      if (replied === asked || succeeded.size === prefixLength || replied % stride === 0)
        isMet = isQuorum(succeeded)
      if (!isMet && replied < members.length) return
      hedge.cancel()
      resolve(isMet)
    }
    const askUpTo = (end: number) => {
      for (const uid of members.slice(asked, end))
        ask(uid).then((hasSucceeded) => onReply(uid, hasSucceeded), reject)
      asked = end
    }
    askUpTo(prefixLength)
  })
}

/** The length of the shortest prefix that is a quorum, by binary search. */
function shortestQuorum(members: readonly Uid[], isQuorum: QuorumRound['isQuorum']): number {
  let [low, high] = [1, members.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (isQuorum(new Set(members.slice(0, middle)))) high = middle
    else low = middle + 1
  }
  return high
}

interface Round<Item, Result> {
  /** By their JSON text, so that a retry adds no work. */
  readonly items: Map<string, Item>
  readonly result: Promise<Result>
}

/**
 * Combines concurrent calls into bounded rounds, which run one at a time. `IndexRelay` uses it to serve the
 * index requests of many units with one quorum round.
 */
class Batches<Item, Result> {
  /** The rounds that have not started yet. Only the last one can have room. */
  readonly #waiting: Round<Item, Result>[] = []
  #lastRound: Promise<unknown> = Promise.resolve()
  #hasWarned = false

  /** `gatherMs`: how long a round waits for further items. */
  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly gatherMs: () => number,
    private readonly run: (items: readonly Item[]) => Promise<Result>,
  ) {}

  /** Safety: the result is that of a round that starts after this call. Undefined if the queue is full. */
  add(item: Item): Promise<Result> | undefined {
    const key = JSON.stringify(item)
    const round =
      this.#waiting.find(({ items }) => items.has(key) || items.size < SNAPSHOT_LIMITS.indexRoundUnits) ??
      (this.#waiting.length < SNAPSHOT_LIMITS.indexRoundsMax ? this.#enqueue() : this.#refuse())
    round?.items.set(key, item)
    return round?.result
  }

  #enqueue(): Round<Item, Result> {
    const items = new Map<string, Item>()
    const result = this.#lastRound.then(async () => {
      await sleep(this.runtime.clock, this.gatherMs())
      this.#waiting.shift()
      if (this.#waiting.length === 0) this.#hasWarned = false
      return this.run([...items.values()])
    })
    this.#lastRound = result.catch(() => {})
    this.#waiting.push({ items, result })
    return { items, result }
  }

  #refuse(): undefined {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.runtime.logger.warn(
      { unitsMax: SNAPSHOT_LIMITS.indexRoundUnits * SNAPSHOT_LIMITS.indexRoundsMax },
      'the snapshot index queue is full, so owners must retry their claims and saves. Check for slow disks',
    )
  }
}

// Decides which members a survey must ask about a unit, and which of them its next owner must query. A survey
// is the coordinator's read of the holder index on behalf of owners.

interface Located {
  /** The members that know something of the unit, or have yet to say. */
  readonly sources: readonly Uid[]
  /**
   * The sources that must answer, because each is the one chosen to supply the latest claim, tombstone or
   * index entry. The owner does not ask the other members that have it.
   */
  readonly required: readonly Uid[]
}

/**
 * The index covers everything that members have saved under leases. But a member can bring other snapshots
 * on its disk, saved without a lease or in another history. So each incarnation is asked about each unit.
 */
class SurveyCoverage {
  /** Numbers the members in the order in which this node has seen them. */
  #arrivals = new Map<Uid, number>()
  #lastArrival = 0
  /** For each unit: the members up to the number `askedUpTo` have nothing to add, except for `sources`. */
  readonly #units = new Map<string, Located & { readonly askedUpTo: number }>()

  /** Starts a survey. Returns the members that have not been asked about all these units. */
  begin(units: readonly string[], members: readonly Member[]): ReadonlySet<Uid> {
    this.#arrivals = new Map(members.map(({ uid }) => [uid, this.#arrivals.get(uid) ?? ++this.#lastArrival]))
    const reachable = new Set(members.flatMap((one) => (one.reachability === 'reachable' ? one.uid : [])))
    // Safety: any member may know what a lost source stood for.
    for (const unit of units)
      if (this.#units.get(unit)?.required.some((uid) => !reachable.has(uid))) this.#units.delete(unit)
    const askedUpTo = units.reduce(
      (least, unit) => Math.min(least, this.#units.get(unit)?.askedUpTo ?? 0),
      this.#lastArrival,
    )
    return new Set([...this.#arrivals].flatMap(([uid, arrival]) => (arrival > askedUpTo ? uid : [])))
  }

  /**
   * Completes the survey of a unit. `isOwnEntry`: it has no index entry, or one by an owner in this cluster.
   */
  end(
    unit: string,
    members: readonly Member[],
    summaries: ReadonlyMap<Uid, UnitSummary>,
    isOwnEntry: boolean,
  ): Located {
    const unanswered = this.#possibleSources(unit, members).filter((uid) => !summaries.has(uid))
    const stillRequired = this.#units.get(unit)?.required.filter((uid) => !summaries.has(uid)) ?? []
    const required = [...new Set([...stillRequired, ...requiredIn(summaries, isOwnEntry)])]
    const sources = [...new Set([...unanswered, ...sourcesIn(summaries, members), ...required])]
    this.#units.set(unit, { askedUpTo: this.#lastArrival, sources, required })
    evictOldest(this.#units)
    return { sources, required }
  }

  #possibleSources(unit: string, members: readonly Member[]): readonly Uid[] {
    const { askedUpTo = 0, sources } = this.#units.get(unit) ?? {}
    const known = new Set(sources)
    const isNew = (uid: Uid) => (this.#arrivals.get(uid) ?? Number.POSITIVE_INFINITY) > askedUpTo
    return members.map(({ uid }) => uid).filter((uid) => isNew(uid) || known.has(uid))
  }
}

/** The holders, the founders, and the members that those wait for. */
function sourcesIn(summaries: ReadonlyMap<Uid, UnitSummary>, members: readonly Member[]): readonly Uid[] {
  const all = [...summaries]
  const founders = all.filter(([, { awaits }]) => awaits !== undefined)
  const awaited = new Set(founders.flatMap(([, { awaits }]) => readNames(awaits)))
  return [
    ...[...all.filter(([, { mayHold }]) => mayHold === true), ...founders].map(([uid]) => uid),
    ...members.filter(({ nodeId }) => awaited.has(nodeId)).map(({ uid }) => uid),
  ]
}

/** Every member may have a claim, a tombstone or an index entry. One with the latest of each suffices. */
function requiredIn(summaries: ReadonlyMap<Uid, UnitSummary>, isOwnEntry: boolean): readonly Uid[] {
  const withLatest = (positionIn: (summary: UnitSummary) => unknown): Uid[] => {
    let latest: readonly [Uid, SnapshotPosition] | undefined
    for (const [uid, summary] of summaries) {
      const position = positionIn(summary)
      if (isPosition(position) && (latest === undefined || newestFirst(position, latest[1]) < 0))
        latest = [uid, position]
    }
    return latest === undefined ? [] : [latest[0]]
  }
  return [
    ...withLatest(({ claim }) => claim && isClaim(claim) && { ...claim, version: 0 }),
    ...withLatest(({ claim }) => claim && isClaim(claim) && claim.discarded),
    // The members' own entries matter only if one from another cluster has replaced them.
    ...(isOwnEntry ? [] : withLatest(({ ownHolders }) => ownHolders)),
  ]
}
