/**
 * The sans-IO state machine of a directory replica.
 *
 * A replica pushes each update to its neighbours, and in a large cluster they forward it. Anti-entropy
 * repairs losses: neighbours compare digests, and exchange the buckets that differ. Replicas that are in sync
 * or empty start no comparison, unless asked to.
 *
 * In a sparse graph (more than `densePeersMax` other members), a write can name a hub: a member that sends it to
 * all others directly. Hundreds of units start at once, and forwarding their records would cost every member
 * dozens of messages.
 */
import type { Uid } from '../../base/address.js'
import { ringPosition } from '../../base/hash.js'
import { memoized } from '../../membership/model/memoized.js'
import { SIZE_THRESHOLDS, type SizeThresholds, sizesOf } from '../../membership/model/size-thresholds.js'
import type { DirectoryRecord } from './directory.js'
import { DIRECTORY_LIMITS } from './limits.js'
import { type Entry, entryOf, precedence } from './record.js'
import { RecordMap } from './record-map.js'
import type { DirectoryMessage, ReplicaEffect, ReplicaInput, WireRecord } from './replica-io.js'
import { SyncSchedule } from './sync-schedule.js'

export interface ReplicaSettings {
  readonly self: Uid
  /** The nodeId. */
  readonly author: string
  readonly random: () => number
  readonly sizes?: SizeThresholds | undefined
}

/** Updates within this time are sent together. */
const GATHER_MS = 1
/** The minimum interval between pushes in a large cluster, where every member forwards every update. */
const PUSH_INTERVAL_MIN_MS = 50
/** The timeout of the initial sync. By then, a neighbour that has records has offered them repeatedly. */
const SYNC_TIMEOUT_MS = 5000
/**
 * A replica pulls from one neighbour at a time, for at most this long. In a large cluster this is also the
 * minimum interval. Under many writes digests always differ, and continuous pulls would starve the pushes.
 */
const PULL_MS = 1000
/** The longest that a stream of pushes can postpone a pull. */
const PULL_DELAY_MAX_MS = 5000

type RecordsMessage = Extract<DirectoryMessage, { readonly type: 'records' }>
type CompareMessage = Extract<DirectoryMessage, { readonly type: 'compare' }>
type BucketsMessage = Extract<DirectoryMessage, { readonly type: 'buckets' }>

/** The nodes of one process share the records of a broadcast, and so their entries. */
const sharedEntryOf = memoized(({ record, text }: WireRecord) => entryOf(record, text, undefined))

export class Replica {
  /** True if another member has confirmed the initial sync. */
  isCompared = false
  readonly #settings: ReplicaSettings
  readonly #map = new RecordMap()
  readonly #schedule: SyncSchedule
  /** The keys to push, each with the neighbour from which its update came. */
  readonly #updates = new Map<string, Uid | undefined>()
  readonly #broadcasts = new BroadcastQueue()
  readonly #hubRequests = new HubRequests()
  /** The other members on whose broadcasts this replica has relied. */
  readonly #hubs = new Set<Uid>()
  #others: readonly Uid[] = []
  #broadcastAtMs = Number.NEGATIVE_INFINITY
  #pushAtMs = 0
  #pushedAtMs = Number.NEGATIVE_INFINITY
  /** False in a small cluster, where the writer reaches all members directly. */
  #forwards = false
  #isSparse = false
  #pullPostponedAtMs: number | undefined
  #downstream: ReadonlySet<Uid> = new Set()
  #pull: { readonly from: Uid; readonly untilMs: number } | undefined
  /**
   * Keys written without a rank before the first sync. Each wins once over a received record of any version.
   * Undefined after that sync.
   */
  #preSyncWrites: Set<string> | undefined = new Set()
  /** When the initial sync counts as finished. */
  #syncedAtMs = Number.POSITIVE_INFINITY
  #isSyncRequested = false
  #isMember = false
  /** A node that offered records before this node had joined. The replica pulls from it after the join. */
  #earlyPeer: Uid | undefined
  #effects: ReplicaEffect[] = []
  #nowMs = 0

  constructor(settings: ReplicaSettings) {
    this.#settings = settings
    this.#schedule = new SyncSchedule(settings.random)
  }

  /** True if there are neither records nor tombstones. */
  get isEmpty(): boolean {
    return this.#map.size === 0
  }

  /** True once the initial sync has finished or timed out. A missing key then counts as absent everywhere. */
  isWhole(nowMs: number): boolean {
    return nowMs >= this.#syncedAtMs
  }

  get digest(): bigint {
    return this.#map.digest
  }

  get(key: string): DirectoryRecord | undefined {
    const record = this.#map.get(key)?.record
    return record?.value === undefined ? undefined : record
  }

  list(prefix: string): readonly DirectoryRecord[] {
    return this.#map.list(prefix)
  }

  /** All records, including tombstones. */
  records(nowMs: number): readonly WireRecord[] {
    return [...this.#map.entries()].map((entry) => wireRecordOf(entry, nowMs))
  }

  /** Whether a local write fits the limits. */
  hasRoom(key: string, text: string): boolean {
    return this.#map.hasRoomForWrite(key, this.#localEntry(key, null, text).bytes)
  }

  handle(inputs: readonly ReplicaInput[], nowMs: number): readonly ReplicaEffect[] {
    this.#nowMs = nowMs
    for (const input of inputs) this.#handleInput(input)
    for (const key of this.#map.expire(nowMs)) this.#effects.push({ type: 'forgotten', key })
    if (this.#updates.size > 0 && nowMs >= this.#pushAtMs) this.#pushUpdates()
    this.#broadcasts.flush(nowMs, this.#broadcast)
    this.#repeatRequests()
    if (this.#isSyncRequested && this.isWhole(nowMs)) this.#isSyncRequested = false
    if (!this.isEmpty || this.#isSyncRequested)
      for (const to of this.#schedule.due(nowMs)) this.#send(to, this.#comparison(false))
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  nextDeadline(): number | undefined {
    const all = [
      this.#map.nextDeadline(),
      this.#broadcasts.nextDeadline(),
      this.#hubRequests.nextDeadline(),
      this.#updates.size > 0 ? this.#pushAtMs : undefined,
      this.isEmpty && !this.#isSyncRequested ? undefined : this.#schedule.nextDeadline(),
    ].filter((at) => at !== undefined)
    return all.length === 0 ? undefined : Math.min(...all)
  }

  #handleInput(input: ReplicaInput): void {
    switch (input.type) {
      case 'members':
        return this.#setMembers(input.others, input.shared)
      case 'write':
        return this.#write(input)
      case 'joined':
        return this.#join(input.isAlone)
      case 'ask':
        this.#isSyncRequested = true
        return
      case 'askAnother':
        return this.#askAnother()
      case 'lookUp':
        return this.#lookUp(input.keys, input.hub)
      case 'restore':
        for (const wireRecord of input.records) this.#map.merge(this.#receivedEntry(wireRecord))
        return
      case 'message':
        return this.#onMessage(input.from, input.message)
    }
  }

  #setMembers(others: readonly Uid[], shared = others): void {
    const sizes = sizesOf(this.#settings)
    const { all, downstream } = neighboursOf(this.#settings.self, others, shared, sizes)
    this.#forwards = others.length > sizes.fewPeersMax
    this.#isSparse = others.length > sizes.densePeersMax
    const [[before], [successor]] = [this.#downstream, downstream]
    this.#downstream = downstream
    this.#schedule.replace(all, this.#nowMs)
    // The new successor may be an old neighbour, with which no broadcast was verified.
    if (successor !== before && successor !== undefined && Number.isFinite(this.#broadcastAtMs))
      this.#schedule.verifyLater(successor, this.#nowMs)
    this.#broadcasts.setMembers(others, this.#nowMs)
    this.#others = others
    // Liveness: a hub that has failed may have sent an update to only some members, or to none.
    for (const hub of this.#hubs) {
      if (others.includes(hub)) continue
      this.#hubs.delete(hub)
      this.#schedule.askAll(this.#nowMs)
    }
  }

  #onMessage(from: Uid, message: DirectoryMessage): void {
    if (message.type === 'records') this.#onRecords(from, message)
    else if (message.type === 'buckets') this.#onBuckets(from, message)
    else if (message.digest === this.digest) {
      this.#markInSync(from)
      // Before the join, the sender may not be a member. The replica compares again after the join.
      if (message.isWhole && this.#isMember) {
        this.#syncedAtMs = Math.min(this.#syncedAtMs, this.#nowMs)
        this.isCompared = true
      }
      if (!message.isAnswer) this.#send(from, this.#comparison(true))
    } else if (!message.isAnswer) this.#pullFrom(from)
    else if (this.#isMember) this.#answerLookup(from, message)
  }

  #join(isAlone: boolean): void {
    this.#isMember = true
    this.#syncedAtMs = Math.min(this.#syncedAtMs, this.#nowMs + (isAlone ? 0 : SYNC_TIMEOUT_MS))
    if (this.#earlyPeer !== undefined) this.#pullFrom(this.#earlyPeer)
    this.#earlyPeer = undefined
    this.#schedule.askAll(this.#nowMs)
  }

  #askAnother(): void {
    const to = this.#others[Math.floor(this.#settings.random() * this.#others.length)]
    // Liveness: the member from which this replica pulls may be frozen.
    this.#pull = undefined
    if (to !== undefined) this.#send(to, this.#comparison(false))
  }

  /** Pulls from one neighbour. Others wait, because this pull may already repair the difference. */
  #pullFrom(from: Uid): void {
    if (!this.#isMember) {
      this.#earlyPeer ??= from
      return
    }
    const isBusy = this.#pull !== undefined && this.#pull.untilMs > this.#nowMs
    if (isBusy && (this.#forwards || this.#pull?.from !== from)) return
    if (this.#postponesPull()) return
    this.#pullPostponedAtMs = undefined
    this.#pull = { from, untilMs: this.#nowMs + PULL_MS }
    this.#send(from, { type: 'buckets', buckets: this.#buckets(), isAnswer: false })
  }

  /** Optimisation: while updates are passing through, they most likely explain the difference. */
  #postponesPull(): boolean {
    const isPushing =
      this.#updates.size > 0 || this.#nowMs < Math.max(this.#pushedAtMs, this.#broadcastAtMs) + PULL_MS
    if (!this.#isSparse || !isPushing || !this.isWhole(this.#nowMs)) return false
    this.#pullPostponedAtMs ??= this.#nowMs
    return this.#nowMs < this.#pullPostponedAtMs + PULL_DELAY_MAX_MS
  }

  #buckets(): ReadonlyMap<number, bigint> {
    return new Map([...this.#map.buckets.entries()].filter(([, hash]) => hash !== 0n))
  }

  /** Sends the records of the buckets that differ, and requests the peer's. */
  #onBuckets(to: Uid, { buckets, isAnswer }: BucketsMessage): void {
    const own = this.#map.buckets
    const differing = new Set(own.flatMap((hash, at) => (hash === (buckets.get(at) ?? 0n) ? [] : at)))
    if (differing.size === 0) this.#markInSync(to)
    const entries = [...this.#map.entries()].filter(({ bucket }) => differing.has(bucket))
    this.#sendRecords(to, entries, 'last')
    if (!isAnswer && differing.size > 0)
      this.#send(to, { type: 'buckets', buckets: this.#buckets(), isAnswer: true })
  }

  #onRecords(from: Uid, { digest, records, part, isForAll, isBroadcast }: RecordsMessage): void {
    // In a sparse graph, forward pulled records too. A push that arrives later is a duplicate, and stops
    // here.
    const isPush = part === 'news' || (this.#isSparse && this.isWhole(this.#nowMs))
    const isHub = isForAll === true && this.#isSparse
    const wasEmpty = this.isEmpty
    let changes = 0
    for (const wireRecord of records) {
      this.#confirmRequest(wireRecord)
      // Optimisation: in a large cluster most records are duplicates, so skip hashing them.
      if (this.#map.knows(wireRecord)) continue
      const entry =
        isBroadcast && wireRecord.text !== '' ? sharedEntryOf(wireRecord) : this.#receivedEntry(wireRecord)
      if (this.#repeatsEarlyWrite(entry)) continue
      const outcome = this.#map.merge(entry)
      if (outcome === 'full') this.#effects.push({ type: 'refused', key: entry.record.key, from })
      if (outcome !== 'changed') continue
      changes += 1
      this.#effects.push({ type: 'changed', entry })
      if (isHub) this.#broadcasts.add(entry.record.key, this.#nowMs + GATHER_MS)
      else if (isPush && this.#forwards && !isBroadcast) this.#queueUpdate(entry.record.key, from)
    }
    const reachesAll = isHub || (isBroadcast && this.#isUsableHub(from))
    if (changes > 0 && reachesAll) this.#relyOn(isHub ? this.#settings.self : from, wasEmpty)
    else if (changes > 0) this.#scheduleComparisons(isPush)
    if (part === 'last' && this.#pull?.from === from && !this.#forwards) this.#pull = undefined
    if (digest !== this.digest) return
    this.#markInSync(from)
    // The reply confirms the initial sync.
    if (part === 'last') this.#send(from, this.#comparison(this.isWhole(this.#nowMs)))
  }

  /**
   * Repeats a write from before the first sync, above the received version. It does so only once, because two
   * nodes could otherwise outbid each other forever.
   */
  #repeatsEarlyWrite(theirs: Entry): boolean {
    const { key, version } = theirs.record
    const own = this.#map.get(key)
    if (own === undefined || this.#preSyncWrites?.has(key) !== true) return false
    this.#preSyncWrites.delete(key)
    if (own.text === theirs.text) return false
    this.#put(this.#localEntry(key, own.record.value, own.text, version))
    return true
  }

  #markInSync(uid: Uid): void {
    this.#schedule.agrees(uid)
    this.#preSyncWrites = this.#pullPostponedAtMs = undefined
  }

  #write({ key, value, text, rank = 0, hub }: Extract<ReplicaInput, { readonly type: 'write' }>): void {
    const before = this.#map.get(key)
    const isSame = (before?.text ?? '') === text && rank <= this.#map.versionOf(key)
    if (isSame && (text === '' || before?.record.author === this.#settings.author)) return
    // A ranked write is never repeated: its rank orders it, and another node may have written since.
    if (rank === 0) this.#preSyncWrites?.add(key)
    this.#put(this.#localEntry(key, value, text, Math.max(rank - 1, this.#map.versionOf(key))), hub)
  }

  #localEntry(
    key: string,
    value: DirectoryRecord['value'],
    text: string,
    above: number = this.#map.versionOf(key),
  ): Entry {
    const version = Math.min(above + 1, DIRECTORY_LIMITS.versionMax)
    const removedAtMs = text === '' ? this.#nowMs : undefined
    return entryOf({ key, value, version, author: this.#settings.author }, text, removedAtMs)
  }

  #put(entry: Entry, hub?: Uid): void {
    const wasEmpty = this.isEmpty
    if (this.#map.merge(entry) !== 'changed') return
    this.#effects.push({ type: 'changed', entry })
    if (hub === undefined || !this.#isUsableHub(hub)) {
      this.#queueUpdate(entry.record.key, undefined)
      return this.#scheduleComparisons(true)
    }
    if (hub === this.#settings.self) this.#broadcasts.add(entry.record.key, this.#nowMs + GATHER_MS)
    else {
      this.#hubRequests.add(entry.record.key, hub, this.#nowMs)
      this.#requestBroadcast(hub, entry)
    }
    this.#relyOn(hub, wasEmpty)
  }

  #requestBroadcast(hub: Uid, entry: Entry): void {
    for (const chunk of this.#chunksOf([entry], 'news')) this.#send(hub, { ...chunk, isForAll: true })
  }

  /** The broadcast of a record, or of a newer one, acknowledges its request. */
  #confirmRequest(received: WireRecord): void {
    const { key } = received.record
    const own = this.#hubRequests.has(key) ? this.#map.get(key) : undefined
    if (own !== undefined && precedence(received, own) >= 0) this.#hubRequests.confirm(key)
  }

  #repeatRequests(): void {
    for (const { key, hub } of this.#hubRequests.takeDue(this.#nowMs)) {
      const entry = this.#map.get(key)
      if (hub === undefined) {
        this.#queueUpdate(key, undefined)
        this.#scheduleComparisons(true)
      } else if (entry !== undefined) this.#requestBroadcast(hub, entry)
    }
  }

  #isUsableHub(uid: Uid): boolean {
    return (
      this.#isSparse && (this.#hubs.has(uid) || uid === this.#settings.self || this.#others.includes(uid))
    )
  }

  /** The hub sends a change to the neighbours too, so comparing with them is not urgent. */
  #relyOn(hub: Uid, wasEmpty: boolean): void {
    if (!this.isWhole(this.#nowMs)) return this.#scheduleComparisons(true)
    this.#broadcastAtMs = this.#nowMs
    if (hub !== this.#settings.self) this.#hubs.add(hub)
    // An empty replica has not compared. A neighbour that has other records offers them itself.
    if (wasEmpty) for (const uid of this.#schedule.uids()) this.#schedule.agrees(uid)
    // One ring connects all members, so a difference anywhere shows between some member and its successor.
    const [successor] = this.#downstream
    if (successor !== undefined) this.#schedule.verifyLater(successor, this.#nowMs)
  }

  /** Returns the number of messages. */
  readonly #broadcast = ({ keys, to }: Broadcast): number => {
    const entries = keys.flatMap((key) => this.#map.get(key) ?? [])
    const chunks = entries.length === 0 ? [] : this.#chunksOf(entries, 'news')
    for (const chunk of chunks) {
      const message = { ...chunk, isBroadcast: true }
      for (const uid of to) this.#send(uid, message)
    }
    return chunks.length * to.length
  }

  #lookUp(keys: readonly string[], hub: Uid | undefined): void {
    const neighbours = this.#schedule.uids()
    const to = hub ?? neighbours[Math.floor(this.#settings.random() * neighbours.length)]
    if (to === undefined || to === this.#settings.self) return
    const wanted = keys.map((key) => [key, this.#map.versionOf(key)] as const)
    // As an answer, the message starts no pull.
    this.#send(to, { ...this.#comparison(true), wanted })
  }

  #answerLookup(from: Uid, { wanted = [] }: CompareMessage): void {
    const newer = wanted.flatMap(([key, version]) => (this.#map.versionOf(key) > version ? key : []))
    this.#broadcast({ keys: [...new Set(newer)], to: [from] })
  }

  /** During the initial sync, compare again soon, because each change can spoil a comparison in flight. */
  #scheduleComparisons(isPushed: boolean): void {
    this.#schedule.changed(isPushed && this.isWhole(this.#nowMs), this.#nowMs)
  }

  #queueUpdate(key: string, from: Uid | undefined): void {
    if (this.#updates.size === 0)
      this.#pushAtMs = Math.max(
        this.#nowMs + GATHER_MS,
        this.#forwards ? this.#pushedAtMs + PUSH_INTERVAL_MIN_MS : 0,
      )
    this.#updates.set(key, from)
  }

  #pushUpdates(): void {
    for (const to of this.#schedule.uids()) {
      const keys = [...this.#updates].filter(
        ([, from]) => from === undefined || (from !== to && this.#downstream.has(to)),
      )
      const entries = keys.map(([key]) => this.#map.get(key)).filter((entry) => entry !== undefined)
      if (entries.length > 0) this.#sendRecords(to, entries, 'news')
    }
    this.#updates.clear()
    this.#pushedAtMs = this.#nowMs
  }

  #sendRecords(to: Uid, entries: readonly Entry[], end: 'news' | 'last'): void {
    for (const chunk of this.#chunksOf(entries, end)) this.#send(to, chunk)
  }

  #chunksOf(entries: readonly Entry[], end: 'news' | 'last'): readonly RecordsMessage[] {
    const chunks: RecordsMessage[] = []
    let records: WireRecord[] = []
    let bytes = 0
    const flush = (part: RecordsMessage['part']) => {
      chunks.push({ type: 'records', digest: this.digest, records, part })
      records = []
      bytes = 0
    }
    for (const entry of entries) {
      if (bytes >= DIRECTORY_LIMITS.chunkBytes) flush(end === 'last' ? 'more' : end)
      records.push(wireRecordOf(entry, this.#nowMs))
      bytes += entry.bytes
    }
    flush(end)
    return chunks
  }

  #receivedEntry({ record, text, removedForMs }: WireRecord): Entry {
    return entryOf(record, text, text === '' ? this.#nowMs - removedForMs : undefined)
  }

  #comparison(isAnswer: boolean): CompareMessage {
    return { type: 'compare', digest: this.digest, isWhole: this.isWhole(this.#nowMs), isAnswer }
  }

  #send(to: Uid, message: DirectoryMessage): void {
    this.#effects.push({ type: 'send', to, message })
  }
}

function wireRecordOf({ record, text, removedAtMs }: Entry, nowMs: number): WireRecord {
  return { record, text, removedForMs: removedAtMs === undefined ? 0 : Math.max(0, nowMs - removedAtMs) }
}

/** Bounds the hub's load, however often members write. Updates that arrive meanwhile share a batch. */
const MESSAGES_PER_SECOND_MAX = 2000
/** How long a key counts as recently sent. */
const RECENT_MS = 60_000
/**
 * A batch repeats the recent keys to at most this many members, so that new keys do not wait long behind it.
 */
const NEW_MEMBERS_PER_BATCH = 32

interface Broadcast {
  readonly keys: readonly string[]
  readonly to: readonly Uid[]
}

/**
 * The keys that a hub has yet to send to all members. A hub is a member that already has lanes to all others:
 * the coordinator. An isolated update is sent at once.
 */
export class BroadcastQueue {
  readonly #keys = new Set<string>()
  readonly #sentAtMs = new Map<string, number>()
  #members: readonly Uid[] = []
  /** The members that have yet to get the recent keys. */
  #newMembers: Uid[] = []
  #rateLimitedUntilMs = Number.NEGATIVE_INFINITY
  #wantedAtMs: number | undefined

  add(key: string, earliestMs: number): void {
    this.#keys.add(key)
    this.#wantedAtMs ??= earliestMs
  }

  /**
   * A member that the hub sees only now may have compared with its neighbours before they got a broadcast.
   */
  setMembers(members: readonly Uid[], nowMs: number): void {
    const before = this.#members
    this.#members = members
    if (this.#recentKeys(nowMs).length === 0) return
    const [known, present] = [new Set(before), new Set(members)]
    this.#newMembers = [
      ...this.#newMembers.filter((uid) => present.has(uid)),
      ...members.filter((uid) => !known.has(uid)),
    ]
    if (this.#newMembers.length > 0) this.#wantedAtMs ??= nowMs
  }

  nextDeadline(): number | undefined {
    return this.#wantedAtMs === undefined ? undefined : Math.max(this.#wantedAtMs, this.#rateLimitedUntilMs)
  }

  /** Sends the next batch, if it is due. `send` returns the number of messages that it has sent. */
  flush(nowMs: number, send: (broadcast: Broadcast) => number): void {
    if (nowMs < (this.nextDeadline() ?? Number.POSITIVE_INFINITY)) return
    const catchingUp = this.#newMembers.splice(0, NEW_MEMBERS_PER_BATCH)
    const repeated = catchingUp.length === 0 ? 0 : send({ keys: this.#recentKeys(nowMs), to: catchingUp })
    const messages = repeated + send({ keys: [...this.#keys], to: this.#members })
    for (const key of this.#keys) this.#sentAtMs.set(key, nowMs)
    this.#keys.clear()
    this.#rateLimitedUntilMs = nowMs + Math.ceil((1000 * messages) / MESSAGES_PER_SECOND_MAX)
    this.#wantedAtMs = this.#newMembers.length > 0 ? nowMs : undefined
  }

  #recentKeys(nowMs: number): readonly string[] {
    for (const [key, atMs] of this.#sentAtMs) if (nowMs >= atMs + RECENT_MS) this.#sentAtMs.delete(key)
    return [...this.#sentAtMs.keys()]
  }
}

const REPEAT_MS = 1000
const ATTEMPTS_MAX = 5

/**
 * The writes that this node has asked a hub to broadcast, and has not yet received back.
 * Attempts are counted instead of time, so that local event loop lag is not blamed on the hub.
 */
class HubRequests {
  readonly #unconfirmed = new Map<string, { readonly hub: Uid; attempts: number }>()
  #dueMs = 0

  add(key: string, hub: Uid, nowMs: number): void {
    if (this.#unconfirmed.size === 0) this.#dueMs = nowMs + REPEAT_MS
    this.#unconfirmed.set(key, { hub, attempts: this.#unconfirmed.get(key)?.attempts ?? 1 })
  }

  has(key: string): boolean {
    return this.#unconfirmed.has(key)
  }

  confirm(key: string): void {
    this.#unconfirmed.delete(key)
  }

  nextDeadline(): number | undefined {
    return this.#unconfirmed.size === 0 ? undefined : this.#dueMs
  }

  /**
   * Returns the keys to send again. One without a hub has had its last attempt, and goes to the neighbours.
   */
  takeDue(nowMs: number): readonly { readonly key: string; readonly hub?: Uid }[] {
    if (this.#unconfirmed.size === 0 || nowMs < this.#dueMs) return []
    this.#dueMs = nowMs + REPEAT_MS
    return [...this.#unconfirmed].map(([key, request]) => {
      if (request.attempts++ < ATTEMPTS_MAX) return { key, hub: request.hub }
      this.#unconfirmed.delete(key)
      return { key }
    })
  }
}

// Chooses the members with which a node compares its replica. The relation is symmetric and the graph is
// connected, so all replicas agree once all pairs do. The number of neighbours is bounded. They are its
// predecessor and successor on each of several hash rings.

/**
 * Above `densePeersMax`, a node uses two rings, and forwards updates only to its successors. An update
 * then takes more hops, but reaches each member twice instead of seven times.
 */
const SPARSE_RINGS = 2

interface Neighbours {
  readonly all: ReadonlySet<Uid>
  /** Those to which the node forwards the updates of other members. */
  readonly downstream: ReadonlySet<Uid>
}

/**
 * `shared` is an immutable list of the others, which may include `self`. Nodes that share it hash it once.
 */
export function neighboursOf(
  self: Uid,
  others: readonly Uid[],
  shared = others,
  { fewPeersMax, densePeersMax } = SIZE_THRESHOLDS,
): Neighbours {
  if (others.length <= fewPeersMax) return { all: new Set(others), downstream: new Set(others) }
  const isDense = others.length <= densePeersMax
  const length = isDense ? Math.ceil(fewPeersMax / 2) : SPARSE_RINGS
  const pairs = Array.from({ length }, (_, ring) => ringNeighbours(self, shared, ring))
  const all = new Set(pairs.flat())
  return { all, downstream: isDense ? all : new Set(pairs.map(([, after]) => after)) }
}

/** The positions of a list's members, by ring. */
const ringsOf = memoized((_: readonly Uid[]): number[][] => [])

/** Returns the predecessor and the successor of `self` on one hash ring. */
function ringNeighbours(self: Uid, uids: readonly Uid[], ring: number): [Uid, Uid] {
  const own = ringPosition(self, ring)
  let before = self
  let after = before
  let distanceMin = Number.POSITIVE_INFINITY
  let distanceMax = Number.NEGATIVE_INFINITY
  const rings = ringsOf(uids)
  rings[ring] ??= uids.map((uid) => ringPosition(uid, ring))
  const positions = rings[ring]
  for (let i = 0; i < uids.length; i++) {
    const uid = uids[i] as Uid
    const at = positions[i]!
    if (at === own && uid === self) continue
    // Uids break ties between equal positions.
    const isAfter = at > own || (at === own && uid > self)
    const distance = isAfter ? at - own : at - own + 2 ** 32
    if (distance < distanceMin || (distance === distanceMin && uid < after)) {
      distanceMin = distance
      after = uid
    }
    if (distance > distanceMax || (distance === distanceMax && uid > before)) {
      distanceMax = distance
      before = uid
    }
  }
  return [before, after]
}
