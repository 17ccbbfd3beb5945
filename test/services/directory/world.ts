/** Replicas in virtual time, on a network with delay, loss, duplication and partitions. */
import type { Uid } from '../../../src/base/address.js'
import { createRandom } from '../../../src/base/time/random.js'
import { type Timer, VirtualClock } from '../../../src/base/time/virtual-clock.js'
import { decodeMessage, encodeMessage } from '../../../src/services/directory/codec.js'
import type { JsonValue } from '../../../src/services/directory/directory.js'
import { jsonOf } from '../../../src/services/directory/record.js'
import { Replica } from '../../../src/services/directory/replica.js'
import type { ReplicaEffect, ReplicaInput, WireRecord } from '../../../src/services/directory/replica-io.js'
import { uidOf } from '../../support/members.js'

interface Node {
  readonly uid: Uid
  readonly name: string
  readonly replica: Replica
  side: number
  timer: Timer | undefined
}

export class World {
  readonly clock = new VirtualClock()
  readonly nodes = new Map<string, Node>()
  readonly #random: () => number
  #uids = 0
  /** The probabilities of loss and duplication. */
  loss = 0
  repeats = 0
  sent = 0
  /** To how many others each node has sent. */
  readonly reached = new Map<Uid, Set<Uid>>()

  constructor(seed: number) {
    this.#random = createRandom(seed)
  }

  /** Starts or restarts `name` with the persisted records `kept`. */
  start(name: string, kept: readonly WireRecord[] = []): void {
    this.#start(name, kept)
    this.#publishMembers()
  }

  startAll(names: readonly string[]): void {
    for (const name of names) this.#start(name, [])
    this.#publishMembers()
  }

  #start(name: string, kept: readonly WireRecord[]): void {
    this.#uids += 1
    const uid = uidOf(this.#uids)
    const replica = new Replica({ self: uid, author: name, random: this.#random })
    const node: Node = { uid, name, replica, side: this.nodes.get(name)?.side ?? 0, timer: undefined }
    this.nodes.get(name)?.timer?.cancel()
    this.nodes.set(name, node)
    this.submit(node, [
      { type: 'restore', records: kept },
      { type: 'joined', isAlone: this.nodes.size === 1 },
    ])
  }

  kept(name: string): WireRecord[] {
    return this.node(name)
      .replica.list('')
      .map((record) => ({ record, text: JSON.stringify(record.value), removedForMs: 0 }))
  }

  node(name: string): Node {
    const node = this.nodes.get(name)
    if (node === undefined) throw new Error(`no node ${name}`)
    return node
  }

  /** Undefined removes. */
  write(name: string, key: string, value: JsonValue | undefined, hub?: string): void {
    const { text } = jsonOf(value) ?? { text: '' }
    this.submit(this.node(name), [{ type: 'write', key, value, text, hub: hub && this.node(hub).uid }])
  }

  cut(sides: ReadonlyMap<string, number>): void {
    for (const node of this.nodes.values()) node.side = sides.get(node.name) ?? 0
    this.#publishMembers()
  }

  /** True if nothing is pending except the expiry of tombstones. */
  isQuiet(): boolean {
    const next = this.clock.nextEventMs()
    return next === undefined || next > this.clock.nowMs() + 3_600_000
  }

  submit(node: Node, inputs: readonly ReplicaInput[]): void {
    if (this.nodes.get(node.name) !== node) return
    for (const effect of node.replica.handle(inputs, this.clock.nowMs())) this.#apply(node, effect)
    node.timer?.cancel()
    const atMs = node.replica.nextDeadline()
    node.timer =
      atMs === undefined
        ? undefined
        : this.clock.schedule(atMs - this.clock.nowMs(), () => this.submit(node, []))
  }

  #publishMembers(): void {
    for (const node of this.nodes.values()) {
      const others = [...this.nodes.values()].filter((other) => other !== node && other.side === node.side)
      this.submit(node, [{ type: 'members', others: others.map(({ uid }) => uid) }])
    }
  }

  #apply(from: Node, effect: ReplicaEffect): void {
    if (effect.type !== 'send') return
    this.sent += 1
    const reached = this.reached.get(from.uid) ?? new Set()
    this.reached.set(from.uid, reached.add(effect.to))
    const bytes = encodeMessage(effect.message)
    const times = this.#random() < this.loss ? 0 : this.#random() < this.repeats ? 2 : 1
    for (let i = 0; i < times; i++)
      this.clock.schedule(Math.ceil(this.#random() * 50), () => this.#arrive(from, effect.to, bytes))
  }

  #arrive(from: Node, to: Uid, bytes: Uint8Array): void {
    const node = [...this.nodes.values()].find(({ uid }) => uid === to)
    const message = decodeMessage(bytes)
    if (message === undefined) throw new Error('an own message could not be read')
    if (node?.side === from.side) this.submit(node, [{ type: 'message', from: from.uid, message }])
  }
}
