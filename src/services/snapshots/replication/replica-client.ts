/**
 * The client side of the replication protocol (replica-server.ts), for saves, claims and repairs. It also
 * tracks which members can hold replicas: a member without the handler has no `dataDir`. Most methods skip a
 * member that does not answer.
 */

import type { Uid } from '../../../base/address.js'
import { isSkeinError, type SkeinError } from '../../../base/errors.js'
import { whenAborted } from '../../../base/options/signals.js'
import { sleep, waitWhile } from '../../../base/time/delays.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import type { Member, MemberStatus } from '../../../membership/model/model.js'
import type { Stamp } from '../../authority/protocol/record.js'
import { encodeBatch } from '../format/change-record.js'
import { isClaim, isSnapshotMeta, readRecord } from '../format/metadata.js'
import { readSnapshot, snapshotHeader } from '../format/snapshot-file.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { Appended, SnapshotMeta, UnitRecord } from '../model/backend.js'
import { inOrder } from './placement.js'
import {
  collect,
  decodeReply,
  encodeRequest,
  type IndexQuestion,
  type Question,
  type ReadRequest,
  type Verdict,
  WIRE_TOPICS,
} from './replica-server.js'

const DEPARTING: ReadonlySet<MemberStatus> = new Set(['leaving', 'exiting', 'down', 'removed'])

export const isDeparting = ({ status }: Member): boolean => DEPARTING.has(status)

const UNAVAILABLE_EVENTS = ['unreachable', 'stalled'] as const

const SPARE_BUFFERS_MAX = 4
const SPARE_BYTES = 32 * 1024

export interface Answer {
  readonly member: Member
  readonly answer: unknown
}

/** Lets a round wait beyond the request timeout, for the answers that it cannot do without. */
export interface Patience {
  /** The caller's deadline. */
  readonly endMs: number
  needsMore(answered: readonly Uid[]): boolean
}

/** A member's answer to a write: null if its disk has failed or it has none, and undefined without a reply. */
export type DiskReply = Appended | null | undefined

export class ReplicaClient {
  readonly #cluster: ServiceRuntime['cluster']
  readonly #clock: ServiceRuntime['clock']
  readonly #formation: ServiceRuntime['formation']
  /** Incarnations without a `dataDir`. */
  readonly #diskless = new Set<string>()
  /** Incarnations that have answered the last snapshot with an error. */
  readonly #refusing = new Set<string>()
  /** Incarnations that have no handler for changes. */
  readonly #fullOnly = new Set<Uid>()
  /** The pending streams, with their targets. */
  readonly #streams = new Map<AbortController, Uid>()
  /** Aborts all requests to a member. */
  readonly #requestAborts = new Map<Uid, AbortController>()
  /** Speed: a batch reuses the buffer of one that has been answered. */
  readonly #spareBuffers: Buffer[] = []
  /** Caches `placesFor`, until the members or their disks change. */
  #placementCache:
    | { readonly members: readonly Member[]; readonly byUnit: Map<string, readonly Member[]> }
    | undefined

  constructor({ cluster, clock, formation }: ServiceRuntime) {
    this.#formation = formation
    this.#clock = clock
    this.#cluster = cluster
    for (const type of UNAVAILABLE_EVENTS) cluster.on(type, () => this.#abortUnreachable())
    cluster.on('memberRemoved', ({ member: { uid } }) => {
      this.#diskless.delete(uid)
      this.#refusing.delete(uid)
      this.#fullOnly.delete(uid)
      this.#requestAborts.delete(uid)
    })
  }

  /** The other reachable members. */
  get witnesses(): Member[] {
    const { members, self } = this.#cluster.state
    return members.filter(({ uid, reachability }) => uid !== self.uid && reachability === 'reachable')
  }

  /** The other reachable members that may store snapshots. */
  get others(): Member[] {
    return this.witnesses.filter(({ uid }) => !this.#diskless.has(uid))
  }

  /** The other reachable members that are known to store no snapshots. */
  get diskless(): Member[] {
    return this.witnesses.filter(({ uid }) => this.#diskless.has(uid))
  }

  /** Where copies can go: the members that stay. If all leave together, they keep copies for each other. */
  get places(): Member[] {
    const { self } = this.#cluster.state
    // Q8 knows the disks. A joiner without one answers only once it is up, and each save would wait for it.
    const others = this.#formation.countedAmong([self, ...this.others]).filter((member) => member !== self)
    const staying = others.filter((member) => !isDeparting(member))
    if (staying.length > 0 || !isDeparting(self)) return staying
    return others.filter(({ status }) => status !== 'down')
  }

  /** `places`, in the order in which the unit's owner prefers them. */
  placesFor(unit: string): readonly Member[] {
    const { members, self } = this.#cluster.state
    if (this.#placementCache?.members !== members) this.#placementCache = { members, byUnit: new Map() }
    const { byUnit } = this.#placementCache
    const known = byUnit.get(unit)
    if (known !== undefined) return known
    const places = inOrder(unit, this.places, [self])
    byUnit.set(unit, places)
    if (byUnit.size * members.length > SNAPSHOT_LIMITS.placesKnownMax) byUnit.clear()
    return places
  }

  /** Members that stay and may have a disk, but are stalled or unreachable. */
  get absent(): Member[] {
    return this.#cluster.state.members.filter(
      ({ uid, status, reachability }) =>
        status === 'up' && reachability !== 'reachable' && !this.#diskless.has(uid),
    )
  }

  get requestTimeoutMs(): number {
    return requestTimeoutFor(this.#cluster.state.members.length)
  }

  /** True if the member's disk has refused the last snapshot that this node sent. */
  isRefusing({ uid }: Member): boolean {
    return this.#refusing.has(uid)
  }

  /** Asks all of `others`, or those in `only`. Returns the replies that arrive in time. */
  askAll(question: Question, only?: ReadonlySet<Uid>, patience?: Patience): Promise<readonly Answer[]> {
    const asked = this.others.filter(({ uid }) => only?.has(uid) !== false)
    return this.#gather(asked, patience, (uid, timeoutMs) => this.#tryAsking(uid, question, timeoutMs))
  }

  /**
   * Waits for a round of requests for the request timeout, and then again for as long as it `needsMore`, because a
   * new round would be just as slow. Undefined if the round has not ended by then.
   */
  awaitRound<T>(round: Promise<T>, needsMore: () => boolean): Promise<T | undefined> {
    return waitWhile(round, this.#clock, this.requestTimeoutMs, needsMore)
  }

  /** Returns undefined if the request fails. */
  async askIndex(uid: Uid, question: IndexQuestion, timeoutMs: number): Promise<unknown> {
    try {
      return await this.#ask(uid, question, WIRE_TOPICS.index, timeoutMs)
    } catch (error) {
      if (!isSkeinError(error)) throw error
      return undefined
    }
  }

  /** Sends `look` to all witnesses, or to those in `only`. Returns the replies that arrive in time. */
  queryWitnesses(
    unit: string,
    stamp?: Stamp,
    only?: ReadonlySet<Uid>,
    patience?: Patience,
  ): Promise<readonly Answer[]> {
    const asked = this.witnesses.filter(({ uid }) => only?.has(uid) !== false)
    return this.#gather(asked, patience, (uid, timeoutMs) =>
      this.#askWitness(uid, { type: 'look', unit, stamp }, timeoutMs).catch((error) =>
        hasErrorCode(error, 'ERR_SKEIN_NO_HANDLER') ? {} : undefined,
      ),
    )
  }

  async #gather(
    asked: readonly Member[],
    patience: Patience | undefined,
    ask: (uid: Uid, timeoutMs: number) => Promise<unknown>,
  ): Promise<readonly Answer[]> {
    const timeoutMs = Math.max(this.requestTimeoutMs, Math.ceil((patience?.endMs ?? 0) - this.#clock.nowMs()))
    const replies = new Map<Uid, unknown>()
    const requests = asked.map(async ({ uid }) => replies.set(uid, await ask(uid, timeoutMs)))
    const { members } = this.#cluster.state
    // Liveness: a new round may reach further members, or one that has failed or refused.
    const mayRetryHelp = () =>
      members !== this.#cluster.state.members || ![...replies.values()].every(Boolean)
    const needsMore = () => patience?.needsMore([...replies.keys()]) === true && !mayRetryHelp()
    await this.awaitRound(Promise.all(requests), needsMore)
    return asked
      .map((member) => ({ member, answer: replies.get(member.uid) }))
      .filter(({ answer }) => answer !== undefined)
  }

  /** A member's newest snapshot of each unit. `unknown` if it rejects the request, undefined if silent. */
  async newestAt(
    { uid }: Member,
    units: readonly string[],
  ): Promise<readonly (SnapshotMeta | undefined)[] | 'unknown' | undefined> {
    try {
      const answer = await this.#ask(uid, { type: 'newest', units })
      if (!Array.isArray(answer) || answer.length !== units.length) return 'unknown'
      return answer.map((mark) => (isSnapshotMeta(mark) ? mark : undefined))
    } catch (error) {
      this.#noteFailure(uid, error)
      return isSkeinError(error) && error.code === 'ERR_SKEIN_REMOTE_ERROR' ? 'unknown' : undefined
    }
  }

  /**
   * Sends an index entry, and returns true once it is stored. Unless voters are counted (`stamp`), a rejection
   * counts as stored, because that member gets the entry from the directory.
   */
  async sendIndexEntry(
    { uid }: Member,
    unit: string,
    record: unknown,
    stamp?: Stamp,
    timeoutMs?: number,
  ): Promise<boolean> {
    try {
      return (await this.#askWitness(uid, { type: 'holders', unit, record, stamp }, timeoutMs)) === true
    } catch (error) {
      return hasErrorCode(error, 'ERR_SKEIN_REMOTE_ERROR', 'ERR_SKEIN_NO_HANDLER') && stamp === undefined
    }
  }

  /** Reads one member's record. */
  async lookAt({ uid }: Member, unit: string): Promise<UnitRecord | undefined> {
    return readRecord(await this.#tryAsking(uid, { type: 'look', unit }))
  }

  /**
   * Like `lookAt`, but retries for `forMs`, so that a slow member is not mistaken for an empty disk. Stops
   * early if the member is removed, or is unreachable and not up, or if this node leaves.
   */
  async lookWithRetry({ uid }: Member, unit: string, forMs: number): Promise<UnitRecord | undefined> {
    const cluster = this.#cluster
    const asker = cluster.self.uid
    const endMs = this.#clock.nowMs() + forMs
    const stays = () => cluster.self.uid === asker && !isDeparting(cluster.self)
    const mayAnswer = ({ status, reachability }: Member) => status === 'up' || reachability !== 'unreachable'
    const mayStillAnswer = () =>
      cluster.state.members.some((member) => member.uid === uid && mayAnswer(member))
    do {
      try {
        return readRecord(await this.#ask(uid, { type: 'look', unit }))
      } catch (error) {
        this.#noteFailure(uid, error)
        if (hasErrorCode(error, 'ERR_SKEIN_REMOTE_ERROR', 'ERR_SKEIN_NO_HANDLER', 'ERR_SKEIN_CLOSED')) break
      }
      await sleep(this.#clock, SNAPSHOT_LIMITS.witnessesAgainMs)
    } while (this.#clock.nowMs() < endMs && stays() && mayStillAnswer())
    return undefined
  }

  /** `refused` means that the member answered, but has no working disk. */
  async outcomeAt({ uid }: Member, question: Question): Promise<'answered' | 'refused' | 'silent'> {
    if (!this.#isReachable(uid)) return 'silent'
    try {
      await this.#ask(uid, question)
      return 'answered'
    } catch (error) {
      return hasErrorCode(error, 'ERR_SKEIN_REMOTE_ERROR', 'ERR_SKEIN_NO_HANDLER') ? 'refused' : 'silent'
    }
  }

  /** Sends a new snapshot (`keep`) or a repair (`copy`). */
  async write(
    { uid }: Member,
    topic: 'keep' | 'copy',
    parts: readonly [header: Uint8Array, bytes: Uint8Array],
  ): Promise<DiskReply> {
    const answer = await this.#exchange(uid, WIRE_TOPICS[topic], parts, transferTimeoutFor(parts[1].length))
    if (answer === 'refused') this.#refusing.add(uid)
    else this.#refusing.delete(uid)
    if (answer === 'failed') return undefined
    return answer === 'refused' || answer.length === 0 ? null : (decodeReply(answer) as Verdict | undefined)
  }

  /** Sends change records as one message. The result is empty if the member does not reply. */
  async append({ uid }: Member, records: readonly Uint8Array[]): Promise<DiskReply[]> {
    if (this.#fullOnly.has(uid)) return records.map(() => ({ has: 0 }))
    if (!this.#isReachable(uid)) return []
    const space = this.#spareBuffers.pop()
    const batch = encodeBatch(records, space)
    const timeoutMs = transferTimeoutFor(batch.length)
    try {
      const reply = decodeReply(
        await (batch.length > SNAPSHOT_LIMITS.requestBytesMax
          ? this.#stream(uid, WIRE_TOPICS.appendLarge, [batch], timeoutMs)
          : this.#request(uid, WIRE_TOPICS.append, batch, timeoutMs)),
      )
      if (this.#spareBuffers.length < SPARE_BUFFERS_MAX)
        this.#spareBuffers.push(space ?? Buffer.allocUnsafeSlow(SPARE_BYTES))
      if (!Array.isArray(reply) || reply.length !== records.length) return []
      if (reply.includes(null)) this.#refusing.add(uid)
      else this.#refusing.delete(uid)
      return reply.map((one) => (isAppended(one) ? one : null))
    } catch (error) {
      if (hasErrorCode(error, 'ERR_SKEIN_REMOTE_ERROR')) return records.map(() => null)
      if (!hasErrorCode(error, 'ERR_SKEIN_NO_HANDLER')) return []
      this.#fullOnly.add(uid)
      return records.map(() => ({ has: 0 }))
    }
  }

  /** Sends a repair, and returns true if the member has stored it. */
  async copyTo(
    { member, canRepair }: { readonly member: Member; readonly canRepair: boolean },
    unit: string,
    mark: SnapshotMeta,
    bytes: Uint8Array,
  ): Promise<boolean> {
    const header = await snapshotHeader(unit, mark, bytes)
    const verdict = await this.write(member, canRepair ? 'copy' : 'keep', [header, bytes])
    return !!verdict && verdict.later === undefined
  }

  /** Returns undefined if the member has no intact copy, and `failed` if that is unknown. */
  async readAt(
    { uid }: Member,
    unit: string,
    mark: SnapshotMeta,
  ): Promise<Uint8Array | undefined | 'failed'> {
    const question: ReadRequest = { unit, mark }
    const timeoutMs = transferTimeoutFor(SNAPSHOT_LIMITS.snapshotBytesMax)
    const file = await this.#exchange(uid, WIRE_TOPICS.read, [encodeRequest(question)], timeoutMs)
    return typeof file === 'string' ? 'failed' : readSnapshot(file)
  }

  async #tryAsking(uid: Uid, question: Question, timeoutMs?: number): Promise<unknown> {
    try {
      return await this.#ask(uid, question, WIRE_TOPICS.ask, timeoutMs)
    } catch (error) {
      this.#noteFailure(uid, error)
      return undefined
    }
  }

  async #askWitness(uid: Uid, question: Question, timeoutMs?: number): Promise<unknown> {
    try {
      if (!this.#diskless.has(uid)) return await this.#ask(uid, question, WIRE_TOPICS.ask, timeoutMs)
    } catch (error) {
      this.#noteFailure(uid, error)
      if (!this.#diskless.has(uid)) throw error
    }
    return this.#ask(uid, question, WIRE_TOPICS.witness, timeoutMs)
  }

  async #ask(
    uid: Uid,
    question: Question | IndexQuestion,
    topic = WIRE_TOPICS.ask,
    timeoutMs = this.requestTimeoutMs,
  ): Promise<unknown> {
    const bytes = encodeRequest(question)
    // No attempt of a save waits long for an index write, so it stays pending while its member is stalled.
    const reply =
      question.type === 'holders'
        ? this.#cluster.request({ uid }, topic, bytes, { timeoutMs })
        : this.#request(uid, topic, bytes, timeoutMs)
    return decodeReply(await reply)
  }

  #request(uid: Uid, topic: string, bytes: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const { signal } = this.#requestAborts.get(uid) ?? this.#addRequestAbort(uid)
    return this.#cluster.request({ uid }, topic, bytes, { timeoutMs, signal })
  }

  #addRequestAbort(uid: Uid): AbortController {
    const control = new AbortController()
    if (memberByUid(this.#cluster.state.members, uid) !== undefined) this.#requestAborts.set(uid, control)
    // Speed: this also keeps the signal's listener attached between requests.
    whenAborted(control.signal, () => this.#requestAborts.delete(uid))
    return control
  }

  /** Streams a request. The reply is empty if the member has no disk, and `refused` if its handler threw. */
  async #exchange(
    uid: Uid,
    topic: string,
    parts: readonly Uint8Array[],
    timeoutMs: number,
  ): Promise<Buffer | 'refused' | 'failed'> {
    if (this.#diskless.has(uid)) return Buffer.alloc(0)
    if (!this.#isReachable(uid)) return 'failed'
    try {
      return await this.#stream(uid, topic, parts, timeoutMs)
    } catch (error) {
      this.#noteFailure(uid, error)
      if (this.#diskless.has(uid)) return Buffer.alloc(0)
      return hasErrorCode(error, 'ERR_SKEIN_REMOTE_ERROR') ? 'refused' : 'failed'
    }
  }

  async #stream(uid: Uid, topic: string, parts: readonly Uint8Array[], timeoutMs: number): Promise<Buffer> {
    async function* source(): AsyncGenerator<Uint8Array> {
      yield* parts
    }
    const control = new AbortController()
    this.#streams.set(control, uid)
    const timer = this.#clock.schedule(timeoutMs, () => control.abort())
    try {
      const { signal } = control
      const stream = this.#cluster.stream({ uid }, topic, source(), { signal })
      // Reading the reply reports the same failure.
      stream.sent.catch(() => {})
      return await collect(stream, SNAPSHOT_LIMITS.incomingBytesMax)
    } finally {
      timer.cancel()
      this.#streams.delete(control)
    }
  }

  #isReachable(uid: Uid): boolean {
    return memberByUid(this.#cluster.state.members, uid)?.reachability === 'reachable'
  }

  /** Liveness: aborts requests to unreachable members, because a unit blocks while its save is pending. */
  #abortUnreachable(): void {
    for (const [control, uid] of this.#streams) if (!this.#isReachable(uid)) control.abort()
    for (const [uid, control] of this.#requestAborts) if (!this.#isReachable(uid)) control.abort()
  }

  #noteFailure(uid: string, error: unknown): void {
    if (!isSkeinError(error)) throw error
    if (error.code !== 'ERR_SKEIN_NO_HANDLER') return
    this.#diskless.add(uid)
    this.#placementCache = undefined
  }
}

function isAppended(value: Appended | null): value is Appended {
  if (typeof value !== 'object' || value === null) return false
  return Number.isSafeInteger(value.has ?? 0) && (value.later === undefined || isClaim(value.later))
}

/** Rethrows anything but a `SkeinError`. */
function hasErrorCode(error: unknown, ...codes: readonly SkeinError['code'][]): boolean {
  if (!isSkeinError(error)) throw error
  return codes.includes(error.code)
}

/** The timeout grows with the cluster. Otherwise a large one would time out and retry forever. */
function requestTimeoutFor(members: number): number {
  const { answerTimeoutMs, answerEachMs, answerTimeoutMaxMs, fewMembers } = SNAPSHOT_LIMITS
  return Math.min(answerTimeoutMaxMs, answerTimeoutMs + answerEachMs * Math.max(0, members - 1 - fewMembers))
}

function transferTimeoutFor(bytes: number): number {
  return SNAPSHOT_LIMITS.copyTimeoutMs + Math.ceil(bytes / SNAPSHOT_LIMITS.copyBytesPerMs)
}
