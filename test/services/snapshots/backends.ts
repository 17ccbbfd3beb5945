/** Members with in-memory snapshots, instant messaging and injectable faults. */

import { SkeinError } from '../../../src/base/errors.js'
import type { Recipient } from '../../../src/cluster/service-runtime.js'
import type { DowningStrategy } from '../../../src/membership/model/downing-strategy.js'
import { bytesFor, type Payload, text } from '../../../src/messaging/bytes.js'
import type {
  ClaimMeta,
  LoggedDisk,
  SnapshotMeta,
  UnitRecord,
} from '../../../src/services/snapshots/model/backend.js'
import { forbids, mergeRecords, newestFirst } from '../../../src/services/snapshots/model/order.js'
import { collect } from '../../../src/services/snapshots/replication/replica-server.js'
import {
  type ReplicatedOptions,
  type ReplicatedStore,
  replicatedSnapshots,
} from '../../../src/services/snapshots/replication/replicated-snapshots.js'
import { ScriptedLeases } from '../units/scripted-leases.js'
import { type CallOptions, contextOf, failure, member, ScriptedNode, uidOf } from '../units/scripted-node.js'

export const BYTES = Uint8Array.of(7)
export const STORAGE = { code: 'ERR_SKEIN_STORAGE', retryable: true }
export const ownerOf = (nodeId: string) => ({ nodeId, uid: uidOf(nodeId) })
export const markOf = (nodeId: string, fence = 1, version = 1): SnapshotMeta => ({
  owner: ownerOf(nodeId),
  fence,
  version,
  from: 0,
  savedAtMs: 5,
})

export class MemoryBackend implements LoggedDisk {
  readonly isHung = false
  fault: string | undefined
  readonly records = new Map<string, UnitRecord>()

  async look(unit: string): Promise<UnitRecord> {
    if (this.fault !== undefined) throw new SkeinError('ERR_SKEIN_STORAGE', this.fault, { retryable: true })
    return this.records.get(unit) ?? mergeRecords([])
  }

  async claim(unit: string, claim: ClaimMeta) {
    return (await this.#merge(unit, claim, [])).claim!
  }

  async write(unit: string, mark: SnapshotMeta) {
    const later = forbids((await this.look(unit)).claim, mark)
    if (later === undefined) await this.add(unit, mark)
    return later
  }

  async add(unit: string, mark: SnapshotMeta) {
    await this.#merge(unit, mark, [mark])
  }

  /** All have the same bytes. */
  async read(unit: string, mark: SnapshotMeta) {
    return (await this.look(unit)).snapshots.some((one) => newestFirst(one, mark) === 0) ? BYTES : undefined
  }

  async discard(unit: string, claim: ClaimMeta) {
    const later = forbids((await this.look(unit)).claim, claim)
    if (later === undefined) await this.claim(unit, claim)
    return later
  }

  async units() {
    return [...this.records.keys()]
  }

  async knownAmong(units: readonly string[]): Promise<readonly string[]> {
    return units
  }

  /** Asks for the full state. */
  async append() {
    return { has: 0 }
  }

  async recordSince() {
    return undefined
  }

  async prepare() {}

  async close() {}

  async #merge(unit: string, claim: ClaimMeta, snapshots: SnapshotMeta[]): Promise<UnitRecord> {
    const record = mergeRecords([await this.look(unit), { claim, snapshots }])
    this.records.set(unit, record)
    return record
  }
}

async function* chunksOf(source: AsyncIterable<Payload> | readonly []): AsyncIterable<Uint8Array> {
  for await (const chunk of source) yield bytesFor('stream', chunk)
}

export class LinkedNode extends ScriptedNode {
  readonly disk = new MemoryBackend()
  /** The types of the received requests and streams. */
  readonly heard: string[] = []
  readonly signals: AbortSignal[] = []
  /** Overrides the reply, by request type. */
  instead: Record<string, Error | Uint8Array | 'silence'> = {}
  /** Delays each reply, on the caller's clock. */
  delayMs = 0
  all: readonly LinkedNode[] = []
  store!: ReplicatedStore

  override request(to: Recipient, topic: string, payload: Payload, options: CallOptions = {}) {
    const bytes = bytesFor(topic, payload)
    return this.#call(to.uid, JSON.parse(text(bytes)).type, options, (peer) =>
      peer.receive(this.nodeId, topic, bytes),
    )
  }

  override stream(to: Recipient, topic: string, source: AsyncIterable<Payload>, options: CallOptions = {}) {
    const answer = this.#call(to.uid, topic.split(':').at(-1)!, options, (peer) =>
      peer.receiveStream(this.nodeId, topic, source),
    )
    return {
      sent: answer.then(() => {}),
      cancel: () => {},
      async *[Symbol.asyncIterator]() {
        yield await answer
      },
    }
  }

  async receiveStream(from: string, topic: string, source: AsyncIterable<Payload>): Promise<Uint8Array> {
    const handler = this.topics.named(topic).streamHandler
    if (handler === undefined) throw failure('ERR_SKEIN_NO_HANDLER')
    return collect(chunksOf((await handler(chunksOf(source), contextOf(topic, member(from)))) ?? []), 10_000)
  }

  claim(unit = 'job', fence = 0) {
    return this.store.claim(unit, ownerOf(this.nodeId), fence)
  }

  /** Writes an index entry for this snapshot of `job`. */
  believe({ fence, version, owner }: SnapshotMeta, at: string): void {
    this.directory.put('kept/job', { fence, version, ...owner, at: [...at] })
  }

  async #call(
    uid: string,
    type: string,
    { signal, timeoutMs }: CallOptions,
    task: (peer: LinkedNode) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    const peer = this.all.find(({ nodeId }) => uidOf(nodeId) === uid)!
    peer.heard.push(type)
    if (signal !== undefined) peer.signals.push(signal)
    const instead = peer.instead[type]
    if (instead instanceof Error) throw instead
    if (instead === 'silence' || peer.delayMs > 0)
      await new Promise<void>((resolve, reject) => {
        if (instead !== 'silence') this.clock.schedule(peer.delayMs, resolve)
        signal?.addEventListener('abort', () => reject(failure('ERR_SKEIN_ABORTED')))
        if (timeoutMs !== undefined)
          this.clock.schedule(timeoutMs, () => reject(failure('ERR_SKEIN_TIMEOUT')))
      })
    return (
      (instead as Uint8Array | undefined) ??
      task(peer).catch((error) => {
        throw error.code === 'ERR_SKEIN_NO_HANDLER' ? error : failure('ERR_SKEIN_REMOTE_ERROR')
      })
    )
  }
}

interface LinkOptions extends Partial<Pick<ReplicatedOptions, 'copies' | 'acceptOlder' | 'authority'>> {
  readonly downing?: Partial<DowningStrategy>
  /** Replaces the disks of these members. */
  readonly disks?: Readonly<Record<string, LoggedDisk>>
}

/** Unless `downing` says otherwise a majority is a quorum. */
export function linked(nodeIds: string, options: LinkOptions = {}) {
  const all = [...nodeIds].map((nodeId) => new LinkedNode(nodeIds, nodeId))
  const downing = { name: 'custom', stableAfterMs: 1000, ...options.downing } as DowningStrategy
  for (const node of all) {
    node.all = all
    node.store = replicatedSnapshots(node.runtime, node.directory, {
      acceptOlder: false,
      authority: new ScriptedLeases(node),
      ...options,
      disk: options.disks?.[node.nodeId] ?? node.disk,
      formerNodeIds: () => [],
      downing,
    })
  }
  const [a, b, c, d] = all as [LinkedNode, LinkedNode, LinkedNode, LinkedNode]
  const having = (unit = 'job') =>
    all.flatMap(({ disk, nodeId }) => (disk.records.get(unit)?.snapshots.length ? [nodeId] : [])).join('')
  return { a, b, c, d, all, having }
}
