/** Runs the directory's replica on a node: connects it to the clock, messaging and the optional disk. */
import type { Uid } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import { InvalidOptionError, NO_OPTIONS, redacted, refusal } from '../../base/options/invalid-option.js'
import type { Logger } from '../../base/options/types.js'
import { inCleanContext, isContextNeutral } from '../../base/platform/async-context.js'
import { OneTimer, type ShellClock } from '../../base/time/clock.js'
import { throwLater } from '../../base/time/unfaked.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { memberByUid } from '../../membership/model/member-index.js'
import { memoized } from '../../membership/model/memoized.js'
import type { Member } from '../../membership/model/model.js'
import { sizesOf } from '../../membership/model/size-thresholds.js'
import { parse } from '../../wire/json.js'
import type { Change, Storage, StoragePart } from '../storage/storage.js'
import { decodeMessage, encodeMessage, plainRecord, readRecord } from './codec.js'
import type { DirectoryRecord, JsonValue, SyncedDirectory } from './directory.js'
import { DIRECTORY_LIMITS } from './limits.js'
import { type AwaitedKeys, Lookups } from './lookups.js'
import { isName, jsonOf } from './record.js'
import { Replica } from './replica.js'
import type { DirectoryMessage, ReplicaEffect, ReplicaInput, WireRecord } from './replica-io.js'

const TOPIC = 'skein:directory'
/** Enough for the record of a unit's owner, with the longest names. */
const SMALL_RECORD_BYTES = 1024

type Listener = (record: DirectoryRecord) => void

/** A node can first see a member, itself included, in any of these statuses. */
const ARRIVALS = ['memberJoined', 'memberWeaklyUp', 'memberUp'] as const

const reachableUids = memoized((members: readonly Member[]) =>
  members.filter((m) => m.reachability === 'reachable' && m.status !== 'down').map(({ uid }) => uid),
)

export class LiveDirectory implements SyncedDirectory {
  /** Names a member that has lanes to all others, if it should broadcast this key. */
  hubOf: (key: string) => Uid | undefined = () => undefined
  readonly #runtime: ServiceRuntime
  #replica: Replica
  readonly #store: RecordStore | undefined
  readonly #timer: OneTimer
  readonly #lookups: Lookups
  /** Replaced on each change, so that a listener can subscribe or unsubscribe during a notification. */
  #listeners: readonly Listener[] = []
  /** Queued notifications. The queue preserves their order if a listener writes. */
  #pendingChanges: DirectoryRecord[] = []
  #isNotifying = false
  /** The membership has changed since it was last passed to the replica. */
  #haveMembersChanged = true
  #isListening = false
  #membersTimer: { cancel(): void } | undefined
  #syncRequestTimer: { cancel(): void } | undefined
  /** Set while a join waits for the initial sync. */
  #join: { readonly proceed: () => void; readonly timer: { cancel(): void } } | undefined
  #isClosed = false
  #malformed = 0
  #refused = 0

  constructor(
    runtime: ServiceRuntime,
    { nodeId, uid }: { readonly nodeId: string; readonly uid: Uid },
    storage: Storage | undefined,
  ) {
    const { cluster, clock, logger, random, sizes } = runtime
    this.#runtime = runtime
    this.#replica = new Replica({ self: uid, author: nodeId, random, sizes })
    this.#store = storage && new RecordStore(storage.part('directory'), clock, logger)
    this.#timer = new OneTimer(clock, () => this.#submit([]))
    // Every second attempt goes to a neighbour, because the link to the hub may be what has failed.
    this.#lookups = new Lookups(clock, (keys, attempt) =>
      this.#submit([{ type: 'lookUp', keys, hub: attempt % 2 === 0 ? this.hubOf(keys[0]!) : undefined }]),
    )
    cluster.handle(TOPIC, (bytes, { from }) => {
      const message = decodeMessage(bytes)
      if (message === undefined) this.#malformed += 1
      else if (!this.#accepts(from.uid, message)) this.#refused += 1
      else this.#submit([{ type: 'message', from: from.uid, message }])
    })
    // Coalesce membership events, because a thousand may arrive at once.
    const onMembers = () => {
      this.#haveMembersChanged = true
      if (this.#replica.isEmpty || this.#isClosed) return
      this.#membersTimer ??= clock.schedule(0, () => {
        this.#membersTimer = undefined
        this.#submit([])
      })
    }
    cluster.once('listening', () => {
      this.#isListening = true
      onMembers()
    })
    for (const type of [...ARRIVALS, 'memberDowned', 'memberRemoved'] as const) cluster.on(type, onMembers)
    for (const type of ['reachable', 'unreachable', 'recovered'] as const) cluster.on(type, onMembers)
    // A stalled hub broadcasts nothing.
    cluster.on('stalled', () => this.#isSparse && onMembers())
    for (const type of ARRIVALS)
      cluster.on(type, ({ member }) => {
        if (member.uid === cluster.self.uid)
          this.#submit([{ type: 'joined', isAlone: cluster.state.members.length === 1 }])
      })
    // The next incarnation starts from the current records, as if it had read them from disk.
    cluster.on('rejoining', ({ uid }) => {
      const records = this.#replica.records(clock.nowMs())
      this.#replica = new Replica({ self: uid, author: nodeId, random, sizes })
      this.#haveMembersChanged = true
      this.#submit([{ type: 'restore', records }])
    })
  }

  /** True once the initial sync has finished, or has timed out. */
  get isWhole(): boolean {
    return this.#replica.isWhole(this.#runtime.clock.nowMs())
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** True if a small record with a new key would be refused. */
  get isFull(): boolean {
    return !this.#replica.hasRoom('', ' '.repeat(SMALL_RECORD_BYTES))
  }

  get isCompared(): boolean {
    return this.#replica.isCompared
  }

  /** Requests the initial sync, even if the local replica is empty. */
  ask(): void {
    if (this.#syncRequestTimer !== undefined || this.#isClosed) return
    // Defer: the membership machine calls this during a step, when its state cannot be read.
    this.#syncRequestTimer = this.#runtime.clock.schedule(0, () => {
      this.#syncRequestTimer = undefined
      if (this.isWhole) return
      this.#haveMembersChanged = false
      this.#submit([this.#membersInput(), { type: 'ask' }])
    })
  }

  /** Calls `proceed` once the initial sync has finished or timed out, unless the incarnation ends first. */
  whenWhole(proceed: () => void): void {
    if (this.isWhole) return proceed()
    this.ask()
    this.#awaitSync(proceed)
  }

  #awaitSync(proceed: () => void): void {
    const timer = this.#runtime.clock.schedule(DIRECTORY_LIMITS.joinRetryMs, () => {
      this.#awaitSync(proceed)
      this.#submit(this.isWhole ? [] : [{ type: 'askAnother' }])
    })
    this.#join = { proceed, timer }
  }

  /** Returns the callback of the join that was waiting. */
  stopWaiting(): (() => void) | undefined {
    const join = this.#join
    this.#join = undefined
    join?.timer.cancel()
    return join?.proceed
  }

  get #isSparse(): boolean {
    return this.#runtime.cluster.state.members.length > sizesOf(this.#runtime).densePeersMax
  }

  /** Asks other members for newer versions of broadcast records. A small cluster has no broadcasts. */
  lookUp(keys: AwaitedKeys): void {
    if (this.#isListening && !this.#isClosed && this.#isSparse) this.#lookups.add(keys)
  }

  /** Loads the persisted records. Call it before joining. Rejects with `ERR_SKEIN_STORAGE`. */
  async load(): Promise<void> {
    const records = await this.#store?.load()
    if (records !== undefined) this.#submit([{ type: 'restore', records }])
  }

  /** Resolves when the pending writes have succeeded or failed. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer.arm(undefined)
    this.#membersTimer?.cancel()
    this.#syncRequestTimer?.cancel()
    this.#lookups.close()
    await this.#store?.close()
  }

  get(key: string): DirectoryRecord | undefined {
    return this.#replica.get(key)
  }

  list(prefix: string): readonly DirectoryRecord[] {
    return this.#replica.list(prefix)
  }

  put(key: string, value: JsonValue, rank = 0): void {
    this.#refuseIfClosed()
    // Only services pass a rank. A program may mistake this argument for options.
    if (typeof rank !== 'number') throw refusal('options', redacted(rank), NO_OPTIONS)
    const { keyBytesMax, valueBytesMax, recordsMax, bytesMax, withTombstonesMax } = DIRECTORY_LIMITS
    if (!isName(key, keyBytesMax))
      throw new InvalidOptionError(
        'key',
        key,
        `a string of 1 to ${keyBytesMax} bytes without control characters`,
      )
    const json = jsonOf(value)
    if (json === undefined)
      throw new InvalidOptionError('value', value, `JSON of at most ${valueBytesMax} bytes`)
    if (!this.#replica.hasRoom(key, json.text)) {
      const most = `${recordsMax} records and ${bytesMax} bytes, or ${withTombstonesMax} times as many including those removed in the last 24 hours`
      throw new InvalidOptionError('key', key, `an existing key: the directory is full, with ${most}`)
    }
    this.#submit([{ type: 'write', key, ...json, rank, hub: this.hubOf(key) }])
  }

  remove(key: string): void {
    this.#refuseIfClosed()
    this.#submit([{ type: 'write', key, value: undefined, text: '' }])
  }

  handOut(key: string): unknown {
    const record = this.get(key)
    return record && plainRecord({ record, text: JSON.stringify(record.value), removedForMs: 0 })
  }

  takeIn(from: Uid, key: string, record: unknown): boolean {
    const wireRecord = readRecord(record)
    if (wireRecord?.record.key !== key) return false
    // The digest -1 never matches, so the sender is not marked as in sync.
    const message = { type: 'records', digest: -1n, records: [wireRecord], part: 'news' } as const
    if (this.#isClosed || !this.#accepts(from, message)) return false
    this.#submit([{ type: 'message', from, message }])
    return true
  }

  async stored(): Promise<boolean> {
    return this.#store?.stored() ?? true
  }

  onChange(listener: Listener): () => void {
    // Wrap the listener, so that the same function can subscribe twice.
    const own: Listener = isContextNeutral(listener)
      ? (record) => listener(record)
      : (record) => inCleanContext(() => listener(record))
    this.#listeners = [...this.#listeners, own]
    return () => {
      this.#listeners = this.#listeners.filter((other) => other !== own)
    }
  }

  /** `directoryRefused` counts messages from non-members, and records that exceeded the limits. */
  counters(): Readonly<Record<string, number>> {
    return { directoryMalformed: this.#malformed, directoryRefused: this.#refused }
  }

  #submit(inputs: readonly ReplicaInput[]): void {
    if (this.#isClosed) return
    const nowMs = this.#runtime.clock.nowMs()
    const effects = [...this.#replica.handle(this.#withNeighbours(inputs), nowMs)]
    // Optimisation: an empty replica sends nothing, so it does not need the member list.
    if (this.#haveMembersChanged && this.#isListening && !this.#replica.isEmpty) {
      this.#haveMembersChanged = false
      effects.push(...this.#replica.handle([this.#membersInput()], nowMs))
    }
    for (const effect of effects) this.#apply(effect)
    this.#timer.arm(this.#replica.nextDeadline())
    this.#notify()
    if (this.#join !== undefined && this.isWhole) this.stopWaiting()?.()
  }

  /**
   * An empty replica needs its neighbours before its first update, or it cannot forward it. Each hop would
   * then need a comparison and a pull, and a sparse graph has many hops.
   */
  #withNeighbours(inputs: readonly ReplicaInput[]): readonly ReplicaInput[] {
    if (!this.#haveMembersChanged || !this.#isListening || !this.#replica.isEmpty) return inputs
    if (!inputs.some(({ type }) => type === 'write' || type === 'message' || type === 'lookUp')) return inputs
    if (!this.#isSparse) return inputs
    this.#haveMembersChanged = false
    return [this.#membersInput(), ...inputs]
  }

  /** Accepts messages only from members. Before this node has joined, it accepts `compare` from any node. */
  #accepts(from: Uid, { type }: DirectoryMessage): boolean {
    const { members, self } = this.#runtime.cluster.state
    const isKnown = (uid: Uid) => memberByUid(members, uid) !== undefined
    return isKnown(from) || (type === 'compare' && !isKnown(self.uid))
  }

  #membersInput(): ReplicaInput {
    const { members, self } = this.#runtime.cluster.state
    const uids = reachableUids(members)
    const own = uids.indexOf(self.uid)
    return { type: 'members', others: own < 0 ? uids : uids.toSpliced(own, 1), shared: uids }
  }

  #apply(effect: ReplicaEffect): void {
    if (effect.type === 'send') this.#send(effect.to, effect.message)
    else if (effect.type === 'refused') this.#refused += 1
    else if (effect.type === 'forgotten') this.#store?.note(effect.key, undefined)
    else {
      const { record, text, removedAtMs } = effect.entry
      const removedForMs = removedAtMs === undefined ? 0 : this.#runtime.clock.nowMs() - removedAtMs
      this.#store?.note(record.key, { record, text, removedForMs })
      this.#pendingChanges.push(record)
    }
  }

  /** A failed send is only logged, because anti-entropy repairs the loss. */
  #send(to: Uid, message: DirectoryMessage): void {
    const { cluster, logger } = this.#runtime
    try {
      const member = memberByUid(cluster.state.members, to)
      if (member !== undefined) cluster.send(member, TOPIC, encodeMessage(message))
    } catch (err) {
      logger.debug({ err, to }, 'a directory message was not sent')
    }
  }

  #notify(): void {
    if (this.#isNotifying || this.#pendingChanges.length === 0) return
    this.#isNotifying = true
    // The loop also visits the changes that listeners add.
    inCleanContext(() => {
      for (const record of this.#pendingChanges)
        for (const listener of this.#listeners) this.#callListener(listener, record)
    })
    this.#pendingChanges = []
    this.#isNotifying = false
  }

  #callListener(listener: Listener, record: DirectoryRecord): void {
    try {
      listener(record)
    } catch (err) {
      this.#runtime.logger.error(
        { err, key: record.key },
        'a directory listener threw an error; the directory is unaffected',
      )
      throwLater(err)
    }
  }

  #refuseIfClosed(): void {
    if (this.#isClosed)
      throw new SkeinError('ERR_SKEIN_CLOSED', 'the node is closed; nothing was written to its directory')
  }
}

/** The delay after a failed write. */
const RETRY_MS = 5000

/** Persists the directory in `dataDir`. Changes are written in batches, one batch at a time. */
export class RecordStore {
  readonly #part: StoragePart
  readonly #clock: ShellClock
  readonly #logger: Logger
  #queued = new Map<string, WireRecord | undefined>()
  #writing: Promise<void> | undefined
  /** The latest write. */
  #batch: Promise<void> | undefined
  #retry: { cancel(): void } | undefined
  #isClosing = false

  constructor(part: StoragePart, clock: ShellClock, logger: Logger) {
    this.#part = part
    this.#clock = clock
    this.#logger = logger
  }

  /** Skips malformed records with a warning. Rejects with `ERR_SKEIN_STORAGE`. */
  async load(): Promise<WireRecord[]> {
    const records: WireRecord[] = []
    let damaged = 0
    for await (const [, bytes] of this.#part.entries()) {
      const stored = parse(bytes)
      const [atMs, plain] = Array.isArray(stored) ? stored : []
      const record = readRecord(plain)
      if (record === undefined) damaged += 1
      else if (record.text === '' && Number.isFinite(atMs))
        records.push({ ...record, removedForMs: Math.max(0, Date.now() - atMs) })
      else records.push(record)
    }
    if (damaged > 0)
      this.#logger.warn({ damaged }, `${damaged} records of the directory on disk could not be read`)
    return records
  }

  /** Queues a write. Undefined deletes the key. */
  note(key: string, record: WireRecord | undefined): void {
    this.#queued.set(key, record)
    this.#start()
  }

  /**
   * Resolves with whether the queued changes have been written. They are in this batch or the next, so it
   * waits twice.
   */
  async stored(): Promise<boolean> {
    await this.#batch
    await this.#batch
    return this.#retry === undefined && !this.#isClosing
  }

  /** Makes one last attempt to write the queued changes. */
  async close(): Promise<void> {
    this.#isClosing = true
    this.#retry?.cancel()
    await this.#writing
    if (this.#queued.size > 0) await this.#write()
  }

  #start(): void {
    if (this.#writing !== undefined || this.#retry !== undefined) return
    this.#writing = this.#writeAll()
  }

  async #writeAll(): Promise<void> {
    // Batch the changes of one turn.
    await undefined
    while (this.#queued.size > 0 && this.#retry === undefined && !this.#isClosing) {
      this.#batch = this.#write()
      await this.#batch
    }
    this.#writing = undefined
  }

  async #write(): Promise<void> {
    const batch = this.#queued
    this.#queued = new Map()
    try {
      await this.#part.write(
        [...batch].map(([key, record]) => ({ key, value: record && bytesOf(record) }) satisfies Change),
      )
    } catch (err) {
      this.#queued = new Map([...batch, ...this.#queued])
      this.#logger.warn({ err }, 'the directory could not be written to disk; retrying until the node closes')
      if (this.#isClosing) return
      this.#retry = this.#clock.schedule(RETRY_MS, () => {
        this.#retry = undefined
        this.#start()
      })
    }
  }
}

/** Includes the wall-clock time of a removal, because the monotonic clock restarts with the process. */
function bytesOf(record: WireRecord): Uint8Array {
  return Buffer.from(JSON.stringify([Date.now() - record.removedForMs, plainRecord(record)]))
}
