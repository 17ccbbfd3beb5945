/**
 * Sends with back-pressure on behalf of frameworks, whose own APIs cannot pause a sender. While a peer's outbox
 * is above its high-water mark, messages wait in a bounded queue, in order. A burst that fits the queue's
 * size and time limits therefore neither fails at the outbox limit nor takes the outbox away from other
 * traffic.
 */

import { setTimeout as delay } from 'node:timers/promises'
import type { Uid } from '../../base/address.js'
import { isSkeinError, SkeinError } from '../../base/errors.js'
import { bindContext } from '../../base/platform/async-context.js'
import { outboxesOf } from '../../messaging/messenger.js'
import type { Cluster } from '../../node/skein-node.js'
import { FRAMEWORK_LIMITS as LIMITS } from './limits.js'

/** Returns and throws like `cluster.send`. It is called again after `ERR_SKEIN_OUTBOX_FULL`. */
type Write = () => boolean

interface Entry {
  readonly write: Write
  readonly bytes: number
  readonly untilMs: number
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/** A peer has a queue only while it is congested. */
const QUEUES = new WeakMap<Cluster, Map<Uid, PeerQueue>>()

/**
 * Calls `write` now and returns undefined, or queues it and returns a promise for its outcome. Throws the
 * error of an immediate write, or `ERR_SKEIN_OUTBOX_FULL` if the queue is full.
 */
export function pacedSend(cluster: Cluster, to: Uid, bytes: number, write: Write): Promise<void> | undefined {
  const queue = QUEUES.get(cluster)?.get(to)
  if (queue !== undefined) return queue.add(write, bytes)
  try {
    if (!write()) openQueue(cluster, to)
    return undefined
  } catch (error) {
    if (!isOutboxFull(error)) throw error
    return openQueue(cluster, to).add(write, bytes)
  }
}

function openQueue(cluster: Cluster, to: Uid): PeerQueue {
  const queues = QUEUES.get(cluster) ?? new Map<Uid, PeerQueue>()
  const queue = new PeerQueue(to, () => drained(cluster, to))
  QUEUES.set(cluster, queues.set(to, queue))
  const emptied = queue.run(() => queues.delete(to))
  // A leaving node waits for the queue. `beforeExit` returns the function that removes this hook.
  void emptied.then(cluster.beforeExit(() => emptied))
  return queue
}

/** True if the peer's outbox is above its high-water mark. If the peer is gone, the next send reports that. */
export function isCongested(cluster: Cluster, to: Uid): boolean {
  try {
    return outboxesOf(cluster.peer(to)).writableNeedDrain
  } catch (error) {
    if (isSkeinError(error)) return false
    throw error
  }
}

/** Resolves when the peer is no longer congested. */
export async function drained(cluster: Cluster, to: Uid): Promise<void> {
  if (isCongested(cluster, to)) await outboxesOf(cluster.peer(to)).drain()
}

export function isOutboxFull(error: unknown): boolean {
  return isSkeinError(error) && error.code === 'ERR_SKEIN_OUTBOX_FULL'
}

class PeerQueue {
  private readonly entries = new Set<Entry>()
  private bytes = 0

  constructor(
    private readonly to: Uid,
    private readonly drain: () => Promise<void>,
  ) {}

  add(write: Write, bytes: number): Promise<void> {
    const fits = bytes <= LIMITS.smallMessageBytes || this.bytes + bytes <= LIMITS.queuedBytesMax
    if (!fits || this.entries.size >= LIMITS.queuedMessagesMax) throw this.overloaded()
    this.bytes += bytes
    const untilMs = performance.now() + LIMITS.queuedMsMax
    // Interceptors must see the async context of the sender, not that of the queue.
    return new Promise((resolve, reject) =>
      this.entries.add({ write: bindContext(write), bytes, untilMs, resolve, reject }),
    )
  }

  /** Writes until the queue is empty and the outbox has room, then calls `onEmpty` synchronously. */
  async run(onEmpty: () => void): Promise<void> {
    await this.drain()
    for (const entry of this.entries) {
      let outcome = this.attempt(entry)
      for (; outcome === 'full'; outcome = this.attempt(entry)) await delay(LIMITS.outboxRetryMs)
      this.entries.delete(entry)
      this.bytes -= entry.bytes
      if (outcome === 'drain') await this.drain()
    }
    onEmpty()
  }

  private attempt({ write, untilMs, resolve, reject }: Entry): 'next' | 'drain' | 'full' {
    try {
      if (performance.now() > untilMs) reject(this.overloaded())
      else {
        const hasRoom = write()
        resolve()
        if (!hasRoom) return 'drain'
      }
    } catch (error) {
      if (isOutboxFull(error)) return 'full'
      reject(error)
    }
    return 'next'
  }

  private overloaded(): SkeinError {
    const why = `member ${this.to} is not keeping up: ${this.entries.size} messages (${this.bytes} bytes) are waiting for it. This one was not sent; reduce the send rate`
    return new SkeinError('ERR_SKEIN_OUTBOX_FULL', why, { retryable: true })
  }
}
