/**
 * Ordered delivery for messages of any size, which frameworks expect from a broker. A large message uses its
 * own lane and can be overtaken. The sender therefore puts a marker on the ordinary lane, and the receiver
 * holds back later messages until the marker's body has arrived. Beyond the `reorder` limits in `limits.ts`,
 * it stops waiting, and the order may be lost.
 *
 * A *lane* is one of the data connections between two nodes. Order holds only within a lane.
 */

import type { Uid } from '../core/model/address.js'
import type { Sender } from '../messaging/messaging.js'
import type { Cluster } from '../node/skein-node.js'
import { bindContext } from '../platform/async-context.js'
import { processWide } from '../platform/process-wide.js'
import { FRAMEWORK_LIMITS as LIMITS } from './limits.js'
import { pacedSend } from './paced-send.js'

/** A marker or body starts with its kind, followed by the 32-bit number that pairs the two. */
const MARK = 0
const BODY = 1
const HEAD_BYTES = 5

const NUMBERS = processWide('largeMessageNumbers', { last: 0 })

export interface Receiver {
  /** Receives a message as borrowed bytes. */
  deliver(bytes: Uint8Array, from: Sender): void
  /** Receives the errors that `deliver` throws. */
  onError(error: unknown): void
}

/** Returns and throws like `pacedSend`. `bytes` must not be empty, and must not be modified afterwards. */
export function sendInOrder(
  cluster: Cluster,
  to: Uid,
  topic: string,
  bytes: Uint8Array,
): Promise<void> | undefined {
  if (bytes.length <= LIMITS.largeMessageBytes)
    return pacedSend(cluster, to, bytes.length, () => cluster.send(to, topic, bytes))
  NUMBERS.last = (NUMBERS.last + 1) >>> 0
  const number = NUMBERS.last
  let isBodySent = false
  return pacedSend(cluster, to, bytes.length, () => {
    // The body goes first, so that a refused body leaves no marker for the receiver to wait on.
    if (!isBodySent) cluster.send(to, largeTopic(topic), Buffer.concat([headOf(BODY, number), bytes]))
    isBodySent = true
    return cluster.send(to, largeTopic(topic), headOf(MARK, number))
  })
}

/**
 * Registers the handlers of a topic and returns a function that removes them. Throws like `cluster.handle`.
 */
export function receiveInOrder(cluster: Cluster, topic: string, receiver: Receiver): () => void {
  /** A sender has an entry only while messages from it are held back. */
  const buffers = new Map<Uid, ReorderBuffer>()
  const deliver = (bytes: Uint8Array, from: Sender) => {
    try {
      receiver.deliver(bytes, from)
    } catch (error) {
      receiver.onError(error)
    }
  }
  const removeSmallHandler = cluster.handle(topic, (bytes, { from }) => {
    const buffer = buffers.size === 0 ? undefined : buffers.get(from.uid)
    if (buffer === undefined) deliver(bytes, from)
    else buffer.addMessage(bytes)
  })
  const removeLargeHandler = cluster.handle(largeTopic(topic), (bytes, { from }) => {
    const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    const number = view.readUInt32LE(1)
    const buffer =
      buffers.get(from.uid) ??
      new ReorderBuffer(
        (message) => deliver(message, from),
        () => buffers.delete(from.uid),
      )
    buffers.set(from.uid, buffer)
    if (view[0] === MARK) buffer.addMark(number)
    else buffer.addBody(number, view.subarray(HEAD_BYTES))
  })
  return () => {
    removeSmallHandler()
    removeLargeHandler()
    for (const buffer of [...buffers.values()]) buffer.release()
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

/** A message that is held back. It is delivered in the async context that interceptors gave it on arrival. */
interface HeldMessage {
  readonly length: number
  deliver(): void
}

/** Holds one sender's messages while a marker waits for its body, or a body for its marker. */
class ReorderBuffer {
  /** Messages and marker numbers in send order. Entries before `#next` have been delivered. */
  #queue: (HeldMessage | number)[] = []
  #next = 0
  readonly #bodies = new Map<number, HeldMessage>()
  #bytes = 0
  readonly #timer = setTimeout(() => this.release(), LIMITS.reorderMs).unref()
  readonly #deliver: (bytes: Uint8Array) => void
  readonly #onEmpty: () => void

  constructor(deliver: (bytes: Uint8Array) => void, onEmpty: () => void) {
    this.#deliver = deliver
    this.#onEmpty = onEmpty
  }

  addMessage(bytes: Uint8Array): void {
    this.#queue.push(this.#hold(bytes))
    this.#bytes += bytes.length
    this.#advance()
  }

  addMark(number: number): void {
    this.#queue.push(number)
    this.#advance()
  }

  addBody(number: number, bytes: Uint8Array): void {
    this.#bodies.set(number, this.#hold(bytes))
    this.#bytes += bytes.length
    this.#advance()
  }

  /**
   * Delivers everything held, even out of order. The sender reports a lost marker or body as a dead letter.
   */
  release(): void {
    const rest = this.#queue.splice(0).slice(this.#next)
    const messages = rest.map((entry) => (typeof entry === 'number' ? this.#takeBody(entry) : entry))
    for (const body of this.#bodies.values()) messages.push(body)
    this.#bodies.clear()
    this.#end()
    for (const message of messages) message?.deliver()
  }

  #advance(): void {
    while (this.#next < this.#queue.length) {
      const entry = this.#queue[this.#next]!
      const message = typeof entry === 'number' ? this.#takeBody(entry) : entry
      if (message === undefined) break
      if (typeof entry === 'number') this.#timer.refresh()
      this.#next += 1
      this.#bytes -= message.length
      message.deliver()
    }
    if (this.#next > 0 && 2 * this.#next >= this.#queue.length) {
      this.#queue = this.#queue.slice(this.#next)
      this.#next = 0
    }
    const count = this.#queue.length - this.#next + this.#bodies.size
    if (count === 0) this.#end()
    else if (count > LIMITS.reorderMessagesMax || this.#bytes > LIMITS.reorderBytesMax) this.release()
  }

  #hold(borrowed: Uint8Array): HeldMessage {
    const bytes = new Uint8Array(borrowed)
    return { length: bytes.length, deliver: bindContext(() => this.#deliver(bytes)) }
  }

  #takeBody(number: number): HeldMessage | undefined {
    const body = this.#bodies.get(number)
    this.#bodies.delete(number)
    return body
  }

  #end(): void {
    clearTimeout(this.#timer)
    this.#onEmpty()
  }
}
