/** The directory of a live node: the machine with a clock, messages to other members, and a disk where there is one. */

import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Uid } from '../../core/model/address.js'
import { SkeinError } from '../../errors.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { inCleanContext } from '../../platform/async-context.js'
import { OneTimer } from '../../time/clock.js'
import type { Storage } from '../storage/storage.js'
import { decodeMessage, encodeMessage, plainRecord, readRecord } from './codec.js'
import type { DirectoryRecord, HandedDirectory, JsonValue } from './directory.js'
import { DIRECTORY_LIMITS } from './limits.js'
import { isName, jsonOf } from './record.js'
import { RecordStore } from './record-store.js'
import { Replica } from './replica.js'
import type { DirectoryMessage, ReplicaEffect, ReplicaInput } from './replica-io.js'

/** Reserved for it. */
const TOPIC = 'skein:directory'

type Listener = (record: DirectoryRecord) => void

export class LiveDirectory implements HandedDirectory {
  readonly #runtime: ServiceRuntime
  #replica: Replica
  readonly #store: RecordStore | undefined
  readonly #timer: OneTimer
  readonly #listeners = new Set<Listener>()
  /** Told in the order in which they came to be, also where a listener writes. */
  #untold: DirectoryRecord[] = []
  #isTelling = false
  /** Others have come, gone or changed their reachability since the machine was told. */
  #isStale = true
  #isListening = false
  #looking: { cancel(): void } | undefined
  #asking: { cancel(): void } | undefined
  #isClosed = false
  #malformed = 0
  #refused = 0

  constructor(
    runtime: ServiceRuntime,
    { nodeId, uid }: { readonly nodeId: string; readonly uid: Uid },
    storage: Storage | undefined,
  ) {
    const { cluster, clock, logger, random } = runtime
    this.#runtime = runtime
    this.#replica = new Replica({ self: uid, author: nodeId, random })
    this.#store = storage && new RecordStore(storage.part('directory'), clock, logger)
    this.#timer = new OneTimer(clock, () => this.#submit([]))
    cluster.handle(TOPIC, (bytes, { from }) => {
      const message = decodeMessage(bytes)
      if (message === undefined) this.#malformed += 1
      else if (!this.#mayTell(from.uid, message)) this.#refused += 1
      else this.#submit([{ type: 'message', from: from.uid, message }])
    })
    // A thousand may come at once, and are looked at together.
    const onMembers = () => {
      this.#isStale = true
      if (this.#replica.isEmpty || this.#isClosed) return
      this.#looking ??= clock.schedule(0, () => {
        this.#looking = undefined
        this.#submit([])
      })
    }
    cluster.once('listening', () => {
      this.#isListening = true
      onMembers()
    })
    for (const type of ['memberJoined', 'memberUp', 'memberDowned', 'memberRemoved'] as const)
      cluster.on(type, onMembers)
    for (const type of ['reachable', 'unreachable', 'recovered'] as const) cluster.on(type, onMembers)
    for (const type of ['memberJoined', 'memberUp'] as const)
      cluster.on(type, ({ member }) => {
        if (member.uid === cluster.self.uid)
          this.#submit([{ type: 'joined', isAlone: cluster.state.members.length === 1 }])
      })
    // The next incarnation begins with what this one knows, as another process would with what is on disk.
    cluster.on('rejoining', ({ uid }) => {
      const records = this.#replica.records(clock.nowMs())
      this.#replica = new Replica({ self: uid, author: nodeId, random })
      this.#isStale = true
      this.#submit([{ type: 'restore', records }])
    })
  }

  /** What is not known here was not known to anybody when this node joined. */
  get isWhole(): boolean {
    return this.#replica.isWhole(this.#runtime.clock.nowMs())
  }

  get isCompared(): boolean {
    return this.#replica.isCompared
  }

  /** Finds out whether the others know something, where this node has not heard yet. */
  ask(): void {
    if (this.#asking !== undefined || this.#isClosed) return
    // Asked by the membership in the midst of a step, when there is no state to be read.
    this.#asking = this.#runtime.clock.schedule(0, () => {
      this.#asking = undefined
      if (this.isWhole) return
      this.#isStale = false
      this.#submit([{ type: 'members', others: this.#others() }, { type: 'ask' }])
    })
  }

  /** What was kept on disk. Before the join; rejects with `ERR_SKEIN_STORAGE`. */
  async load(): Promise<void> {
    const records = await this.#store?.load()
    if (records !== undefined) this.#submit([{ type: 'restore', records }])
  }

  /** Resolves when all is on disk, as far as the disk takes it. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer.arm(undefined)
    this.#looking?.cancel()
    this.#asking?.cancel()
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
    const { keyBytesMax, valueBytesMax, recordsMax, bytesMax } = DIRECTORY_LIMITS
    if (!isName(key, keyBytesMax))
      throw new InvalidOptionError(
        'key',
        key,
        `a text of 1 to ${keyBytesMax} bytes without control characters`,
      )
    const json = jsonOf(value)
    if (json === undefined)
      throw new InvalidOptionError('value', value, `JSON of at most ${valueBytesMax} bytes`)
    if (!this.#replica.hasRoom(key, json.text)) {
      const most = `${recordsMax} records and ${bytesMax} bytes, with what was removed within a day`
      throw new InvalidOptionError(
        'key',
        key,
        `one that is there already: the directory is full, with ${most}`,
      )
    }
    this.#submit([{ type: 'write', key, ...json, rank }])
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
    const carried = readRecord(record)
    if (carried?.record.key !== key) return false
    // Nothing is said of the rest of the sender's map.
    const message = { type: 'records', digest: -1n, records: [carried], part: 'news' } as const
    if (this.#isClosed || !this.#mayTell(from, message)) return false
    this.#submit([{ type: 'message', from, message }])
    return true
  }

  async stored(): Promise<void> {
    await this.#store?.stored()
  }

  onChange(listener: Listener): () => void {
    // Its own, so that a listener given twice is called twice, and ended one by one.
    const own: Listener = (record) => listener(record)
    this.#listeners.add(own)
    return () => this.#listeners.delete(own)
  }

  /** `directoryMalformed`: messages that were none. `directoryRefused`: words of strangers, and records for which there was no room. */
  counters(): Readonly<Record<string, number>> {
    return { directoryMalformed: this.#malformed, directoryRefused: this.#refused }
  }

  #submit(inputs: readonly ReplicaInput[]): void {
    if (this.#isClosed) return
    const nowMs = this.#runtime.clock.nowMs()
    const effects = [...this.#replica.handle(inputs, nowMs)]
    // Who is there matters only to those that have something to tell.
    if (this.#isStale && this.#isListening && !this.#replica.isEmpty) {
      this.#isStale = false
      effects.push(...this.#replica.handle([{ type: 'members', others: this.#others() }], nowMs))
    }
    for (const effect of effects) this.#apply(effect)
    this.#timer.arm(this.#replica.nextDeadline())
    this.#tell()
  }

  /** Whoever reaches this node can send it messages, members or not. Before it is a member itself it only hears that there is something to know. */
  #mayTell(from: Uid, { type }: DirectoryMessage): boolean {
    const { members, self } = this.#runtime.cluster.state
    const isKnown = (uid: Uid) => members.some((member) => member.uid === uid)
    return isKnown(from) || (type === 'compare' && !isKnown(self.uid))
  }

  #others(): Uid[] {
    const { members, self } = this.#runtime.cluster.state
    return members
      .filter((m) => m.uid !== self.uid && m.reachability === 'reachable' && m.status !== 'down')
      .map(({ uid }) => uid)
  }

  #apply(effect: ReplicaEffect): void {
    if (effect.type === 'send') this.#send(effect.to, effect.message)
    else if (effect.type === 'refused') this.#refused += 1
    else if (effect.type === 'forgotten') this.#store?.note(effect.key, undefined)
    else {
      const { record, text, removedAtMs } = effect.entry
      const removedForMs = removedAtMs === undefined ? 0 : this.#runtime.clock.nowMs() - removedAtMs
      this.#store?.note(record.key, { record, text, removedForMs })
      this.#untold.push(record)
    }
  }

  /** What cannot be sent now is made up for by the next comparison. */
  #send(to: Uid, message: DirectoryMessage): void {
    const { cluster, logger } = this.#runtime
    try {
      const member = cluster.state.members.find(({ uid }) => uid === to)
      if (member !== undefined) cluster.send(member, TOPIC, encodeMessage(message))
    } catch (err) {
      logger.debug({ err, to }, 'a message of the directory was not sent')
    }
  }

  #tell(): void {
    if (this.#isTelling) return
    this.#isTelling = true
    for (let record = this.#untold.shift(); record !== undefined; record = this.#untold.shift())
      for (const listener of [...this.#listeners]) this.#call(listener, record)
    this.#isTelling = false
  }

  #call(listener: Listener, record: DirectoryRecord): void {
    try {
      inCleanContext(() => listener(record))
    } catch (err) {
      this.#runtime.logger.error(
        { err, key: record.key },
        'a listener of the directory threw; it is unaffected',
      )
      setImmediate(() => {
        throw err
      })
    }
  }

  #refuseIfClosed(): void {
    if (this.#isClosed)
      throw new SkeinError('ERR_SKEIN_CLOSED', 'the node is closed; nothing was written to its directory')
  }
}
