/** One attempt with a stamp, at its recipient. Its turn calls it, to store its receipt and its key with the state (E2). */
import { createHash } from 'node:crypto'
import type { RequestDeclined } from '../../../messaging/failures.js'
import { textForPeer } from '../../../messaging/failures.js'
import { declaredCodeThrown } from '../../../messaging/remote-error.js'
import * as json from '../../../wire/json.js'
import { readEntityMessage } from '../delivery/protocol.js'
import { declined, type Stamp } from '../delivery/stamp.js'
import type { UnitAnswer } from '../unit.js'
import { type Addressee, topicOf } from '../unit-names.js'
import { DIGEST_BYTES, entryId, type Outcome, PARKING, type Receipt, writeReceipt } from './entries.js'
import { ONCE_LIMITS } from './limits.js'
import type { MessageTable } from './message-table.js'
import { Outgoing } from './outbox.js'

export class Attempt {
  readonly entity: string
  readonly receiptId: string | undefined
  readonly keyId: string | undefined
  /** True while it has an entry in the table. */
  isStored = false
  /** Defined if its failure does not count, so that the sender repeats it in its order. */
  postponed: RequestDeclined | undefined
  readonly #to: Addressee
  /** The type and the payload. */
  readonly #message: Uint8Array
  readonly #digest: Uint8Array | undefined
  #parked: Outgoing | undefined

  /** `bytes` follow the unit's name in the frame. */
  constructor(
    private readonly table: MessageTable,
    readonly stamp: Stamp,
    readonly bytes: Uint8Array,
  ) {
    const { id, message } = table.isShard ? readEntityMessage(bytes) : { id: undefined, message: bytes }
    const { from, number, key } = stamp
    this.#to = { unit: table.unit.name, entity: id }
    this.#message = message
    this.entity = id ?? table.unit.name
    this.receiptId = number === '' ? undefined : entryId('receipt', from, number)
    this.keyId = key === '' ? undefined : entryId('key', this.entity, key)
    if (key !== '') this.#digest = createHash('sha256').update(message).digest().subarray(0, DIGEST_BYTES)
  }

  get topic(): string {
    return topicOf(this.#to)
  }

  /** E11. Throws if the key belongs to another message, or cannot be stored. */
  receiptOfKey(): Receipt | undefined {
    const known =
      this.keyId === undefined ? undefined : this.table.keys.find(this.keyId, this.#digest!, this.topic)
    // A stored message needs its own receipt too, because it may be resent when the key has expired.
    if (known !== undefined && this.#isInOrder) this.#putReceipt(writeReceipt(known.outcome, known.answer))
    return known
  }

  /** Call it just before the handler. Throws if that must not run. */
  admit(isReadOnly: boolean): void {
    const { kind, cut } = this.stamp
    const { cuts } = this.table.exchange
    if (!this.#isInOrder) throw outOfOrder()
    if (kind !== 'ask') return
    if (!isReadOnly) throw declined('mayWrite')
    if (cuts.number > cut) throw declined('cut', cuts.number)
  }

  /** The handler has saved a part of its changes. */
  begin(): void {
    this.#put('begun')
  }

  succeed(answer: UnitAnswer): void {
    const isAwaited = this.stamp.kind === 'awaited' || this.keyId !== undefined
    this.#put('handled', isAwaited ? (answer ?? '') : '')
  }

  /** The handler has thrown, or could not start, and none of its changes remain. */
  fail(error: unknown, isStopping: boolean): void {
    const { kind } = this.stamp
    this.clear()
    if (this.receiptId === undefined) return
    const text = textForPeer(error).slice(0, ONCE_LIMITS.errorCharactersMax)
    if (!this.#isInOrder) this.postponed = outOfOrder()
    else if (kind === 'awaited') this.#putReceipt(writeReceipt('failed', text))
    else if (declaredCodeThrown(error) !== undefined) this.#putReceipt(writeReceipt('refused', text))
    else if (isStopping) this.postponed = declined('later', 'its recipient has stopped')
    else if (kind === 'sent') this.#park(text)
  }

  /** Removes its entries. */
  clear(): void {
    if (!this.isStored) return
    if (this.#parked !== undefined) this.table.outbox.remove(this.#parked, this.entity)
    if (this.keyId !== undefined) this.table.keys.delete(this.keyId, this.entity)
    this.#putReceipt(undefined)
    this.isStored = false
  }

  /** It is answered. */
  end(): void {
    if (this.#parked !== undefined) this.table.outbox.releaseOnceSaved(this.#parked)
  }

  get #isInOrder(): boolean {
    const { from, after } = this.stamp
    return after === '' || after.split(',').every((number) => this.table.inbox.has(from, number))
  }

  /** E7: the recipient sends the message to itself. If it cannot, the message stays with its sender. */
  #park(error: string): void {
    const { outbox, exchange } = this.table
    const kept = json.decode(PARKING, this.stamp.parking)
    if (kept === undefined) return
    const own = { sender: this.entity, key: this.stamp.key || undefined, atMs: exchange.date.nowMs(), error }
    // It has arrived, so the interceptors of its sender have accepted it.
    const head = { ...kept, headerNames: kept.headerNames ?? [], ...this.#to, ...own }
    const parked = new Outgoing(head, exchange.post.recipient(head), undefined, this.#message)
    if (outbox.refusalOf(parked) !== undefined) return
    outbox.store(parked)
    this.#parked = parked
    this.#putReceipt(writeReceipt('parked'))
  }

  #put(outcome: Outcome, answer?: string | Uint8Array): void {
    if (this.stamp.kind === 'ask') return
    const receipt = writeReceipt(outcome, answer)
    if (this.keyId !== undefined) this.table.keys.put(this.keyId, this.#digest!, receipt, this.entity)
    this.#putReceipt(receipt)
  }

  #putReceipt(receipt: Uint8Array | undefined): void {
    const { from, number } = this.stamp
    if (number !== '') this.table.inbox.put(from, number, receipt, this.entity)
    this.isStored = true
  }
}

function outOfOrder(): RequestDeclined {
  return declined('later', 'an earlier message of its sender has not been handled')
}
