/** The idempotency keys of one unit (E11). They expire in the order of their commits, and none is evicted before. */
import { inCleanContext } from '../../../base/platform/async-context.js'
import { DeliveryFailure, HandlerFailure } from '../../../cluster/events/handler-failure.js'
import { refusedInput } from '../../../messaging/invalid-message.js'
import type { Entry } from '../../snapshots/format/entity-table.js'
import { UNIT_LIMITS } from '../limits.js'
import { namesIn, type Receipt, readKey, writeKey } from './entries.js'
import { ONCE_LIMITS } from './limits.js'
import type { MessageTable } from './message-table.js'

export class Keys {
  /** The ids of the entries, the oldest first. */
  readonly #ids = new Set<string>()
  /** The same by entity. Only an operator's command creates it. */
  #byEntity: Map<string, Set<string>> | undefined
  #bytes = 0
  #timer: { cancel(): void } | undefined

  constructor(
    private readonly table: MessageTable,
    stored: readonly Entry[],
    private readonly windowMs: number = ONCE_LIMITS.keyWindowMs,
  ) {
    for (const { id, state } of stored) if (namesIn(id, 'key')) this.#note(id, state!)
  }

  /** Returns undefined if the key is free. Throws if it belongs to another message, or there is no room for it. */
  find(id: string, digest: Uint8Array, topic: string): Receipt | undefined {
    const entry = this.table.get(id)
    const known = entry && readKey(entry)
    if (known !== undefined && this.#leftMs(known.atMs) > 0) {
      if (Buffer.compare(known.digest, digest) === 0) return known
      const message = 'its idempotencyKey was used for a message with another type or value; use a new key'
      throw new HandlerFailure(topic, refusedInput(topic, [{ message, path: [] }]))
    }
    const { keysMax, keyBytesMax } = ONCE_LIMITS
    if (this.#ids.size < keysMax && this.#bytes < keyBytesMax) return undefined
    const why = `${this.table.unit.name} holds ${keysMax} keys or ${keyBytesMax} bytes of keys and responses, which is the limit. The request was not handled. Lower idempotencyWindowMs, which is ${this.windowMs}`
    throw new DeliveryFailure(topic, new Error(why), 'start')
  }

  put(id: string, digest: Uint8Array, receipt: Uint8Array, entity: string): void {
    this.store(id, writeKey(this.table.exchange.date.nowMs(), digest, receipt), entity)
  }

  store(id: string, entry: Uint8Array, entity?: string): void {
    this.delete(id)
    this.table.put(id, entry, entity)
    this.#note(id, entry)
  }

  delete(id: string, entity?: string): void {
    if (!this.#ids.delete(id)) return
    this.#index(id, false)
    this.#bytes -= id.length + this.table.get(id)!.length
    this.table.put(id, undefined, entity)
  }

  idsOf(entity: string): readonly string[] {
    if (this.#byEntity === undefined) {
      this.#byEntity = new Map()
      for (const id of this.#ids) this.#index(id, true)
    }
    return [...(this.#byEntity.get(entity) ?? [])]
  }

  end(): void {
    this.#timer?.cancel()
  }

  #index(id: string, isStored: boolean): void {
    if (this.#byEntity === undefined) return
    const [entity] = namesIn(id, 'key')!
    const ids = this.#byEntity.get(entity) ?? new Set()
    if (isStored) this.#byEntity.set(entity, ids.add(id))
    else if (ids.delete(id) && ids.size === 0) this.#byEntity.delete(entity)
  }

  #note(id: string, entry: Uint8Array): void {
    this.#ids.add(id)
    this.#index(id, true)
    this.#bytes += id.length + entry.length
    if (this.#timer !== undefined) return
    this.table.exchange.date.use()
    this.#expireIn(0)
  }

  /** A joiner's own clock may be wrong, so no key expires before it has the cluster's date. */
  #leftMs(atMs: number): number {
    const { date } = this.table.exchange
    return date.joining === undefined ? atMs + this.windowMs - date.nowMs() : ONCE_LIMITS.expiryMs
  }

  #expireIn(leftMs: number): void {
    if (this.table.hasEnded) return
    const delayMs = Math.max(ONCE_LIMITS.expiryMs, Math.min(Math.ceil(leftMs), UNIT_LIMITS.alarmCheckMs))
    this.#timer = inCleanContext(() => this.table.exchange.clock.schedule(delayMs, () => this.#expire()))
  }

  #expire(): void {
    let count = 0
    for (const id of this.#ids) {
      const leftMs = this.#leftMs(readKey(this.table.get(id)!).atMs)
      if (leftMs > 0 || ++count > ONCE_LIMITS.expiredKeysMax) return this.#expireIn(leftMs)
      this.delete(id)
    }
    this.#timer = undefined
  }
}
