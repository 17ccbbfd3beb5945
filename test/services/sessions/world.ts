/**
 * Real sessions in virtual time, with loss, duplication, reordering and restarts. A receiver either persists
 * its position together with its results, or loses both.
 */
import { makeUid } from '../../../src/base/address.js'
import { createRandom, type Random } from '../../../src/base/time/random.js'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import type { Handler, MessageContext, Sender } from '../../../src/messaging/messaging.js'
import type { MembershipListener, SessionPorts, Undelivered } from '../../../src/services/sessions/ports.js'
import { Sessions } from '../../../src/services/sessions/sessions.js'
import { STORAGE_LIMITS } from '../../../src/services/storage/limits.js'
import type { Change, Storage, StoragePart } from '../../../src/services/storage/storage.js'

export interface Faults {
  readonly loss: number
  readonly doubling: number
  /** Each frame takes from 1 ms to this long. */
  readonly latencyMaxMs: number
}

export const NO_FAULTS: Faults = { loss: 0, doubling: 0, latencyMaxMs: 1 }

export class TestNode {
  sender: Sender
  sessions: Sessions
  readonly #topics = new Map<string, { handler: Handler }>()
  readonly undelivered: Undelivered[] = []
  readonly failures: unknown[] = []
  readonly notHandled: string[] = []
  readonly warnings: string[] = []
  listener: MembershipListener | undefined
  isUp = true
  isFenced = false
  framesOut = 0

  constructor(
    readonly world: World,
    readonly nodeId: string,
    generation: number,
    readonly storage: Storage | undefined,
    readonly frameBytesMax = 1_000_000,
  ) {
    const uid = makeUid(1_700_000_000_000 + generation, generation)
    this.sender = { uid, nodeId, address: { host: nodeId, port: 1 } }
    this.sessions = new Sessions(this.#ports(), storage, frameBytesMax)
  }

  /** Replaces any previous handler. */
  handle(name: string, handler: Handler): void {
    const topic = this.#topics.get(name)
    if (topic === undefined) this.#topics.set(name, { handler })
    else topic.handler = handler
  }

  #ports(): SessionPorts {
    const { world } = this
    const warn = (_fields: object, text: string) => void this.warnings.push(text)
    const ignore = () => {}
    return {
      clock: {
        nowMs: () => world.clock.nowMs(),
        // A node's timers end with it.
        schedule: (delayMs, task) => world.clock.schedule(delayMs, () => this.isUp && task()),
      },
      random: world.random,
      rejoins: false,
      chosenNodeId: () => (world.areNamed ? this.nodeId : undefined),
      logger: { debug: ignore, info: ignore, warn, error: warn },
      defer: (run) => void world.clock.schedule(0, () => this.isUp && run()),
      send: (to, frame) => world.carry(this, to, frame),
      topicOf: (name) => this.#topics.get(name) ?? { handler: undefined },
      memberOf: (nodeId) => world.nodes.get(nodeId)?.sender,
      isMember: (uid) => [...world.nodes.values()].some(({ sender }) => sender.uid === uid),
      isFenced: () => this.isFenced,
      notHandled: (_from, topic) => void this.notHandled.push(topic),
      handlerFailed: (_topic, _from, error) => void this.failures.push(error),
      undelivered: (_to, _reason, messages) => void this.undelivered.push(...messages),
      watch: (listener) => {
        this.listener = listener
      },
    }
  }
}

export class World {
  readonly clock = new VirtualClock()
  readonly nodes = new Map<string, TestNode>()
  readonly random: Random
  faults = NO_FAULTS
  isCut = false
  /** Their nodeIds were chosen, and do not come from their addresses. */
  areNamed = false
  #generation = 0

  constructor(seed = 1) {
    this.random = createRandom(seed)
  }

  /** A new incarnation, in place of the one before. */
  start(nodeId: string, storage?: Storage, frameBytesMax?: number): TestNode {
    const before = this.nodes.get(nodeId)
    this.#generation += 1
    const node = new TestNode(this, nodeId, this.#generation, storage, frameBytesMax)
    this.nodes.set(nodeId, node)
    if (before !== undefined) {
      before.isUp = false
      for (const { listener } of this.nodes.values())
        listener?.removed(before.sender.uid, nodeId, 'quarantined')
    }
    for (const { listener } of this.nodes.values()) listener?.changed(nodeId)
    return node
  }

  /** Removes the node without a successor. */
  remove(nodeId: string): void {
    const node = this.nodes.get(nodeId)!
    node.isUp = false
    this.nodes.delete(nodeId)
    for (const { listener } of this.nodes.values()) listener?.removed(node.sender.uid, nodeId, 'quarantined')
  }

  carry(from: TestNode, to: string, frame: Uint8Array): boolean {
    const { loss, doubling, latencyMaxMs } = this.faults
    from.framesOut += 1
    if (frame.length > from.frameBytesMax) return false
    if (this.isCut || !from.isUp) return false
    const copies = this.random() < loss ? 0 : this.random() < doubling ? 2 : 1
    for (let copy = 0; copy < copies; copy += 1) {
      const bytes = new Uint8Array(frame)
      this.clock.schedule(1 + Math.floor(this.random() * latencyMaxMs), () => {
        const target = [...this.nodes.values()].find(({ sender }) => sender.uid === to)
        // Frames in flight arrive even if their sender has gone.
        if (target === undefined || this.isCut) return
        target.sessions.onFrame(from.sender, bytes)
        // Overwrite the borrowed bytes.
        bytes.fill(0xdb)
      })
    }
    return true
  }

  /** Lets promises settle, which know no virtual time. */
  async settle(): Promise<void> {
    for (let turn = 0; turn < 20; turn += 1) await Promise.resolve()
  }

  /** Until `done`, promises included; false when it took more than `maxMs`. */
  async runUntil(done: () => boolean, maxMs: number): Promise<boolean> {
    const endMs = this.clock.nowMs() + maxMs
    while (!done()) {
      await this.settle()
      if (done()) return true
      const nextMs = this.clock.nextEventMs() ?? endMs
      if (nextMs >= endMs) return false
      this.clock.runFor(Math.max(0, nextMs - this.clock.nowMs()))
    }
    return true
  }
}

/** A receiver's handled messages and session positions, stored atomically. */
export class Ledger {
  readonly seen: number[] = []
  readonly places = new Map<string, number>()

  take(bytes: Uint8Array, { session }: MessageContext): void {
    this.seen.push(numberOf(bytes))
    if (session !== undefined) this.places.set(session.id, session.sequence)
  }
}

export function numbered(number: number, length = 4): Uint8Array {
  const bytes = Buffer.alloc(Math.max(4, length), number & 0xff)
  bytes.writeUInt32LE(number)
  return bytes
}

export function numberOf(bytes: Uint8Array): number {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).readUInt32LE()
}

export const upTo = (count: number): number[] => Array.from({ length: count }, (_, number) => number)

/** Writes are atomic, and take one microtask. */
export class MemoryPart implements StoragePart {
  readonly records = new Map<string, Uint8Array>()
  fault: Error | undefined
  /** How long a write takes. */
  delay: () => Promise<void> = () => Promise.resolve()
  #crashes = 0

  /** Simulates a crash: pending writes are lost. */
  crash(): void {
    this.#crashes += 1
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    return this.records.get(key)
  }

  async *entries(from = ''): AsyncGenerator<readonly [string, Uint8Array]> {
    for (const key of [...this.records.keys()].sort()) if (key >= from) yield [key, this.records.get(key)!]
  }

  async write(changes: readonly Change[]): Promise<void> {
    for (const { value } of changes)
      if (value !== undefined && value.length > STORAGE_LIMITS.valueBytesMax) throw new Error('too long')
    const copies = changes.map(({ key, value }) => ({ key, value: value && new Uint8Array(value) }))
    const crashes = this.#crashes
    await this.delay()
    if (crashes !== this.#crashes) return new Promise(() => {})
    if (this.fault !== undefined) throw this.fault
    for (const { key, value } of copies) {
      if (value === undefined) this.records.delete(key)
      else this.records.set(key, value)
    }
  }
}

export class MemoryStorage implements Storage {
  readonly dataDir = '(memory)'
  readonly sessions = new MemoryPart()

  part(): MemoryPart {
    return this.sessions
  }

  async close(): Promise<void> {}
}
