/**
 * Messages that keep their order whatever their size, as frameworks expect of a broker. A large message travels on a lane of its own,
 * and may be overtaken. So a mark takes its place among the small ones, and the receiver holds back what comes behind the mark.
 */
import type { Uid } from '../core/model/address.js'
import type { Sender } from '../messaging/messaging.js'
import type { Cluster } from '../node/skein-node.js'
import { FRAMEWORK_LIMITS as LIMITS } from './limits.js'

/** Marks and bodies begin with one of these, and the number that they share. */
const MARK = 0
const BODY = 1
const HEAD_BYTES = 5

let lastNumber = 0

export interface Receiver {
  /** The bytes are lent. */
  deliver(bytes: Uint8Array, from: Sender): void
  /** What `deliver` has thrown. */
  onError(error: unknown): void
}

/** Returns and throws as `cluster.send`. `bytes` are not empty. */
export function sendInOrder(cluster: Cluster, to: Uid, topic: string, bytes: Uint8Array): boolean {
  if (bytes.length <= LIMITS.largeMessageBytes) return cluster.send(to, topic, bytes)
  lastNumber = (lastNumber + 1) >>> 0
  const large = largeTopic(topic)
  cluster.send(to, large, headOf(MARK, lastNumber))
  const head = headOf(BODY, lastNumber)
  try {
    return cluster.send(to, large, Buffer.concat([head, bytes]))
  } catch (error) {
    // An empty body says that nothing is to be waited for.
    cluster.send(to, large, head)
    throw error
  }
}

/** Throws as `cluster.handle`. Returns what ends it. */
export function receiveInOrder(cluster: Cluster, topic: string, receiver: Receiver): () => void {
  /** Only of senders of whom something waits. */
  const lines = new Map<Uid, WaitingLine>()
  const deliver = (bytes: Uint8Array, from: Sender) => {
    try {
      receiver.deliver(bytes, from)
    } catch (error) {
      receiver.onError(error)
    }
  }
  const endSmall = cluster.handle(topic, (bytes, { from }) => {
    const line = lines.size === 0 ? undefined : lines.get(from.uid)
    if (line === undefined) deliver(bytes, from)
    else line.addMessage(bytes)
  })
  const endLarge = cluster.handle(largeTopic(topic), (bytes, { from }) => {
    const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    const number = view.readUInt32LE(1)
    const line =
      lines.get(from.uid) ??
      new WaitingLine(
        (message) => deliver(message, from),
        () => lines.delete(from.uid),
      )
    lines.set(from.uid, line)
    if (view[0] === MARK) line.addMark(number)
    else line.addBody(number, view.subarray(HEAD_BYTES))
  })
  return () => {
    endSmall()
    endLarge()
    for (const line of [...lines.values()]) line.release()
  }
}

function largeTopic(topic: string): string {
  return `large/${topic}`
}

function headOf(kind: number, number: number): Buffer {
  const head = Buffer.alloc(HEAD_BYTES, kind)
  head.writeUInt32LE(number, 1)
  return head
}

/** What one sender has sent, from the first mark or body on that lacks its other half. */
class WaitingLine {
  /** Messages, and the numbers of marks; those before `#next` are done. */
  #places: (Uint8Array | number)[] = []
  #next = 0
  readonly #bodies = new Map<number, Uint8Array>()
  #bytes = 0
  readonly #timer = setTimeout(() => this.release(), LIMITS.reorderMs).unref()
  readonly #deliver: (bytes: Uint8Array) => void
  readonly #onEmpty: () => void

  constructor(deliver: (bytes: Uint8Array) => void, onEmpty: () => void) {
    this.#deliver = deliver
    this.#onEmpty = onEmpty
  }

  addMessage(bytes: Uint8Array): void {
    this.#places.push(new Uint8Array(bytes))
    this.#bytes += bytes.length
    this.#advance()
  }

  addMark(number: number): void {
    this.#places.push(number)
    this.#advance()
  }

  addBody(number: number, bytes: Uint8Array): void {
    this.#bodies.set(number, new Uint8Array(bytes))
    this.#bytes += bytes.length
    this.#advance()
  }

  /** Gives up the order and no message: of a half that is lost a dead letter has told. */
  release(): void {
    const rest = this.#places.splice(0).slice(this.#next)
    const messages = rest.map((place) => (typeof place === 'number' ? this.#takeBody(place) : place))
    for (const body of this.#bodies.values()) messages.push(body)
    this.#bodies.clear()
    this.#end()
    for (const message of messages) if (message !== undefined && message.length > 0) this.#deliver(message)
  }

  #advance(): void {
    while (this.#next < this.#places.length) {
      const place = this.#places[this.#next]!
      const message = typeof place === 'number' ? this.#takeBody(place) : place
      if (message === undefined) break
      if (typeof place === 'number') this.#timer.refresh()
      this.#next += 1
      this.#bytes -= message.length
      if (message.length > 0) this.#deliver(message)
    }
    if (this.#next > 0 && 2 * this.#next >= this.#places.length) {
      this.#places = this.#places.slice(this.#next)
      this.#next = 0
    }
    const count = this.#places.length - this.#next + this.#bodies.size
    if (count === 0) this.#end()
    else if (count > LIMITS.reorderMessagesMax || this.#bytes > LIMITS.reorderBytesMax) this.release()
  }

  #takeBody(number: number): Uint8Array | undefined {
    const body = this.#bodies.get(number)
    this.#bodies.delete(number)
    return body
  }

  #end(): void {
    clearTimeout(this.#timer)
    this.#onEmpty()
  }
}
