/** A service runtime that the test controls: members, events, requests, the directory and the clock. */

import { EventEmitter } from 'node:events'
import { onTestFinished } from 'vitest'
import type { ShellEvent } from '../../../src/cluster/events/events.js'
import { ShutdownSequence } from '../../../src/cluster/lifecycle/shutdown-sequence.js'
import type { ServiceRuntime } from '../../../src/cluster/service-runtime.js'
import type { ClusterState, Member } from '../../../src/core/model/model.js'
import { SkeinError } from '../../../src/errors.js'
import { silent } from '../../../src/options/network.js'
import type {
  DirectoryRecord,
  JsonValue,
  SyncedDirectory,
} from '../../../src/services/directory/directory.js'
import { VirtualClock } from '../../../src/time/virtual-clock.js'

/** For `a` to `f`. */
export const uidOf = (nodeId: string) => nodeId.padStart(16, '0')

/** `a` is the oldest. */
export function member(nodeId: string, given: Partial<Member> = {}): Member {
  const [address, upNumber] = [{ host: nodeId, port: 7000 }, Number.parseInt(nodeId, 16) - 9]
  return {
    nodeId,
    uid: uidOf(nodeId),
    address,
    upNumber,
    status: 'up',
    reachability: 'reachable',
    appVersion: '',
    ...given,
  } as Member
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
    const record = { key, value, version: (this.get(key)?.version ?? 0) + 1, author: this.author }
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
    if (record.version > (this.get(key)?.version ?? 0)) this.#records.set(key, record)
    return true
  }
}

export interface CallOptions {
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}

interface Call extends CallOptions {
  readonly uid: string
  readonly topic: string
  readonly bytes: Uint8Array
  open(answer: Uint8Array): void
  fail(error: unknown): void
}

type Handler = (bytes: Uint8Array, context: { from: Member }) => Uint8Array | Promise<Uint8Array>

export class ScriptedNode extends EventEmitter {
  readonly clock = new VirtualClock()
  readonly directory: MapDirectory
  readonly events: ShellEvent[] = []
  readonly warnings: string[] = []
  /** Its requests, for the test to answer. */
  readonly calls: Call[] = []
  readonly handlers = new Map<string, Handler>()
  members: Member[]
  fenced = false
  /** Time that has passed while no timer ran. */
  stalledMs = 0
  readonly shutdown = new ShutdownSequence(this.clock, silent)
  readonly exit = () => this.shutdown.run(20_000)
  readonly runtime = {
    cluster: this,
    shutdown: this.shutdown,
    clock: {
      nowMs: () => this.clock.nowMs() + this.stalledMs,
      schedule: this.clock.schedule.bind(this.clock),
    },
    logger: { warn: (_facts: object, text: string) => void this.warnings.push(text) },
    publish: (event: ShellEvent) => void this.events.push(event),
  } as unknown as ServiceRuntime

  constructor(
    nodeIds = 'a',
    readonly nodeId = 'a',
  ) {
    super()
    this.members = [...nodeIds].map((one) => member(one))
    this.directory = new MapDirectory(nodeId)
  }

  get self(): Member {
    return this.members.find(({ nodeId }) => nodeId === this.nodeId)!
  }

  get state(): ClusterState {
    return { members: this.members, self: this.self, fenced: this.fenced } as unknown as ClusterState
  }

  change(nodeId: string, changes: Partial<Member>): void {
    this.members = this.members.map((one) => (one.nodeId === nodeId ? { ...one, ...changes } : one))
  }

  handle(topic: string, handler: Handler): void {
    if (this.handlers.has(topic)) throw new Error(`${topic} has a handler`)
    this.handlers.set(topic, handler)
  }

  async receive(from: string, topic: string, bytes: Uint8Array): Promise<Uint8Array> {
    const handler = this.handlers.get(topic)
    if (handler === undefined) throw failure('ERR_SKEIN_NO_HANDLER')
    return handler(bytes, { from: member(from) })
  }

  request(
    { uid }: { uid: string },
    topic: string,
    bytes: Uint8Array,
    options: CallOptions,
  ): Promise<Uint8Array> {
    const { passed, open, fail } = gate<Uint8Array>()
    this.calls.push({ uid, topic, bytes, open, fail, ...options })
    return passed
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
