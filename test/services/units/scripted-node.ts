/** A service runtime that the test controls: members, events, requests, the directory and the clock. */

import { EventEmitter } from 'node:events'
import { onTestFinished, vi } from 'vitest'
import { SkeinError } from '../../../src/base/errors.js'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import type { ShellEvent, ShellEventType } from '../../../src/cluster/events/events.js'
import type { Listener } from '../../../src/cluster/events/hub.js'
import type {
  Affiliation,
  Recipient,
  ServiceCluster,
  ServiceRuntime,
} from '../../../src/cluster/service-runtime.js'
import type { FormationFacts } from '../../../src/membership/founding/formation-facts.js'
import type { ClusterState, Member } from '../../../src/membership/model/model.js'
import { bytesFor, type Payload } from '../../../src/messaging/bytes.js'
import { TopicTable } from '../../../src/messaging/dispatch/topics.js'
import type {
  BorrowedBytes,
  Handler,
  MessageContext,
  MessageStream,
  RequestOptions,
  StreamHandler,
} from '../../../src/messaging/messaging.js'
import { DISTANCE } from '../../../src/messaging/peers/local-reachability.js'
import { type ListenOptions, registered } from '../../../src/messaging/registration.js'
import { ShutdownSequence } from '../../../src/messaging/shutdown/shutdown-sequence.js'
import type {
  DirectoryRecord,
  JsonValue,
  SyncedDirectory,
} from '../../../src/services/directory/directory.js'
import { silent } from '../../../src/transport/network-options.js'
import { aMember } from '../../support/members.js'

/** For `a` to `f`. */
export const uidOf = (nodeId: string) => nodeId.padStart(16, '0')

/** `a` is the oldest. */
export function member(nodeId: string, given: Partial<Member> = {}): Member {
  const address = { host: nodeId, port: 7000 }
  return aMember(Number.parseInt(nodeId, 16) - 9, { nodeId, uid: uidOf(nodeId), address, ...given })
}

/** Waits for all work that needs no timer. A write takes one event loop turn, and may trigger another. */
export async function settled(): Promise<void> {
  for (let turn = 0; turn < 4; turn++) await new Promise(setImmediate)
}

export function gate<T = void>() {
  let open!: (value: T) => void
  let fail!: (error: unknown) => void
  const passed = new Promise<T>((resolve, reject) => {
    open = resolve
    fail = reject
  })
  return { passed, open, fail }
}

/** The promise's value or error so far, or `pending`. */
export function outcome(promise: Promise<unknown>): Promise<unknown> {
  return Promise.race([promise.catch((error: unknown) => error), settled().then(() => 'pending')])
}

export const failure = (code: SkeinError['code']) => new SkeinError(code, 'as the test has it')

/** Overrides limits until the end of the test. */
export function lower<T extends object>(limits: T, lowered: Partial<Record<keyof T, number>>): void {
  const before = { ...limits }
  Object.assign(limits, lowered)
  onTestFinished(() => void Object.assign(limits, before))
}

/** A directory without replication. */
export class MapDirectory implements SyncedDirectory {
  isWhole = true
  isCompared = true
  isFull = false
  lastRank: number | undefined
  stored = async () => true
  readonly #records = new Map<string, DirectoryRecord>()
  readonly #listeners = new Set<(record: DirectoryRecord) => void>()

  constructor(readonly author = 'a') {}

  get(key: string) {
    return this.#records.get(key)
  }

  list(prefix: string) {
    return [...this.#records.values()].filter(({ key }) => key.startsWith(prefix))
  }

  put(key: string, value: JsonValue, rank?: number): void {
    if (this.isFull) throw failure('ERR_SKEIN_INVALID_OPTION')
    const before = this.get(key)
    // Like the real directory, it skips an equal value unless its rank is higher.
    const isSame = before?.author === this.author && JSON.stringify(before.value) === JSON.stringify(value)
    if (isSame && (rank ?? 0) <= before.version) return
    const record = {
      key,
      value,
      version: Math.max(rank ?? 0, (before?.version ?? 0) + 1),
      author: this.author,
    }
    this.lastRank = rank
    this.#records.set(key, record)
    for (const listener of this.#listeners) listener(record)
  }

  remove(key: string): void {
    this.#records.delete(key)
  }

  onChange(listener: (record: DirectoryRecord) => void) {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  handOut(key: string): unknown {
    return this.get(key)
  }

  takeIn(_from: string, key: string, given: unknown): boolean {
    const record = given as DirectoryRecord | undefined
    if (record?.key !== key) return false
    if (record.version <= (this.get(key)?.version ?? 0)) return true
    this.#records.set(key, record)
    for (const listener of this.#listeners) listener(record)
    return true
  }
}

export type CallOptions = RequestOptions

interface Call extends CallOptions {
  readonly uid: string
  readonly topic: string
  readonly bytes: Uint8Array
  open(answer: Uint8Array): void
  fail(error: unknown): void
}

/** A node that has founded nothing, and knows nothing about absent nodes. */
const FORMATION: FormationFacts = {
  downedDisks: () => [],
  firstStart: () => ({ isAllowed: false, missingSeeds: [], isForced: false }),
  listensForMs: () => 0,
  isSeed: () => false,
  rememberedMembers: () => [],
  founder: () => undefined,
  absenceOf: () => ({ refusedForMs: undefined, isUndiscovered: false }),
  probe: () => {},
  countsOnlyDisks: () => true,
  countedAmong: (members) => members,
  setAbsentVoters: () => {},
  setVoting: () => {},
  announceRecord: () => {},
  hasNewSeeds: false,
}

const STATE = {
  cluster: 'test',
  unreachable: [],
  stalled: [],
  leader: undefined,
  roleLeaders: {},
  formed: true,
  shutdown: 'none',
  fenced: false,
  converged: true,
  blockers: [],
  quarantined: [],
  otherClusters: [],
} as const

export class ScriptedNode implements ServiceCluster {
  readonly clock = new VirtualClock()
  readonly directory: MapDirectory
  readonly events: ShellEvent[] = []
  readonly warnings: string[] = []
  readonly logger = {
    debug: vi.fn(),
    info: vi.fn(),
    warn: vi.fn((_facts: object, text: string) => void this.warnings.push(text)),
    error: vi.fn(),
  }
  /** Its requests, for the test to answer. */
  readonly calls: Call[] = []
  readonly send = vi.fn((_to: Recipient, _topic: string, _bytes: Payload) => true)
  topics = new TopicTable()
  readonly #listeners = new EventEmitter().setMaxListeners(0)
  readonly closed = new Promise((resolve) => this.once('closed', resolve))
  #state: ClusterState
  /** Time that has passed while no timer ran. */
  stalledMs = 0
  random = () => 0
  affiliationOf = (_uid: string): Affiliation => 'forgotten'
  readonly shutdown = new ShutdownSequence(this.clock, silent)
  readonly exit = () => this.shutdown.run(20_000)
  readonly runtime: ServiceRuntime = {
    cluster: this,
    reach: { version: 0, isClear: true, distanceOf: () => DISTANCE.direct },
    clock: {
      nowMs: () => this.clock.nowMs() + this.stalledMs,
      schedule: (delayMs, task) => this.clock.schedule(delayMs, task),
    },
    random: () => this.random(),
    logger: this.logger,
    shutdown: this.shutdown,
    formation: FORMATION,
    dateMs: () => Date.now(),
    publish: (event) => void this.events.push(event),
    sendAtExit: () => {},
    witnessLinks: () => undefined,
    affiliationOf: (uid) => this.affiliationOf(uid),
    reportedDate: () => undefined,
    flow: this.topics.flow,
    setSubscribers: (topic, handler) => this.topics.setSubscribers(topic, handler),
  }

  /** `members` can be a string with one letter for each. */
  constructor(
    members: string | readonly Member[] = 'a',
    readonly nodeId = 'a',
  ) {
    const all = typeof members === 'string' ? [...members].map((one) => member(one)) : members
    this.#state = { ...STATE, members: all, self: all.find((one) => one.nodeId === nodeId) ?? member(nodeId) }
    this.directory = new MapDirectory(nodeId)
  }

  /** The same object until the test changes it, as on a real node. */
  get state(): ClusterState {
    return this.#state
  }

  get self(): Member {
    return this.#state.self
  }

  get members(): readonly Member[] {
    return this.#state.members
  }

  set members(members: readonly Member[]) {
    this.setState({ members, self: members.find(({ nodeId }) => nodeId === this.nodeId) ?? this.self })
  }

  set fenced(fenced: boolean) {
    this.setState({ fenced })
  }

  setState(state: Partial<ClusterState>): void {
    this.#state = { ...this.#state, ...state }
  }

  change(nodeId: string, changes: Partial<Member>): void {
    this.members = this.members.map((one) => (one.nodeId === nodeId ? { ...one, ...changes } : one))
  }

  on<T extends ShellEventType>(type: T, listener: Listener<T>, options?: ListenOptions): () => void {
    return registered(() => {
      this.#listeners.on(type, listener)
      return () => this.off(type, listener)
    }, options?.signal)
  }

  once<T extends ShellEventType>(type: T, listener: Listener<T>): void {
    this.#listeners.once(type, listener)
  }

  off<T extends ShellEventType>(type: T, listener: Listener<T>): void {
    this.#listeners.off(type, listener)
  }

  /** `fields` need contain only what the listeners read. */
  emit(type: string, fields?: object): void {
    this.#listeners.emit(type, fields)
  }

  listenerCount(type: string): number {
    return this.#listeners.listenerCount(type)
  }

  handle(topic: string, handler: Handler, options?: ListenOptions): () => void {
    return registered(() => this.topics.handle(topic, handler), options?.signal)
  }

  handleStream(topic: string, handler: StreamHandler): void {
    this.topics.handleStream(topic, handler)
  }

  /** Calls the topic's handler, and returns its result unchanged. */
  deliver(topic: string, bytes: Uint8Array, from: Member): ReturnType<Handler> {
    const { handler } = this.topics.named(topic)
    if (handler === undefined) throw failure('ERR_SKEIN_NO_HANDLER')
    return handler(bytes as BorrowedBytes, contextOf(topic, from))
  }

  /** Calls the topic's handler with a request, and returns the bytes of its response. */
  async receive(from: string, topic: string, bytes: Uint8Array): Promise<Uint8Array> {
    return bytesFor(topic, (await this.deliver(topic, bytes, member(from))) ?? new Uint8Array())
  }

  request({ uid }: Recipient, topic: string, payload: Payload, options?: CallOptions): Promise<Uint8Array> {
    const { passed, open, fail } = gate<Uint8Array>()
    this.calls.push({ uid, topic, bytes: bytesFor(topic, payload), open, fail, ...options })
    return passed
  }

  /** No member accepts streams. */
  /** Sends never report back-pressure here. */
  peer(): { drain(): Promise<void> } {
    return { drain: () => Promise.resolve() }
  }

  stream(
    _to: Recipient,
    _topic: string,
    _source: AsyncIterable<Payload>,
    _options?: CallOptions,
  ): MessageStream {
    throw failure('ERR_SKEIN_NO_HANDLER')
  }

  /** Advances the clock one timer at a time. */
  async pass(ms: number): Promise<void> {
    const { clock } = this
    const endMs = clock.nowMs() + ms
    await settled()
    do {
      clock.runFor(Math.min(endMs, clock.nextEventMs() ?? endMs) - clock.nowMs())
      await settled()
    } while (clock.nowMs() < endMs)
  }

  /** The time until the next timer, if there is one. */
  get waitMs(): number | undefined {
    const atMs = this.clock.nextEventMs()
    return atMs === undefined ? undefined : atMs - this.clock.nowMs()
  }
}

export function contextOf(topic: string, from: Member): MessageContext {
  return { from, topic, lane: 'ordinary', headers: {}, signal: new AbortController().signal }
}
