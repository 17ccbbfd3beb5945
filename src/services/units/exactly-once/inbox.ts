/**
 * Receives the attempts that have a stamp. An attempt that finds its receipt gets the stored outcome, and starts no
 * entity (E3). A receipt lasts until the floor of its sender covers it (E5).
 */
import { inCleanContext } from '../../../base/platform/async-context.js'
import type { NowOrLater } from '../../../base/platform/now-or-later.js'
import { waitAtMost } from '../../../base/time/delays.js'
import { DeliveryFailure, HandlerFailure } from '../../../cluster/events/handler-failure.js'
import type { Payload } from '../../../messaging/bytes.js'
import * as json from '../../../wire/json.js'
import type { Entry } from '../../snapshots/format/entity-table.js'
import { declined, type Stamp } from '../delivery/stamp.js'
import { Attempt } from './attempt.js'
import {
  entryId,
  FLOOR,
  type Floor,
  isFinished,
  joined,
  namesIn,
  type Outcome,
  type Receipt,
  readReceipt,
  writeReceipt,
} from './entries.js'
import { ONCE_LIMITS } from './limits.js'
import type { MessageTable } from './message-table.js'

type Answer = Payload | undefined
type Run = (attempt: Attempt) => NowOrLater<Answer>

const BEGUN =
  'an earlier attempt has saved a part of its changes, and then failed or was interrupted. The handler does not run again; check the state'

export class Inbox {
  /** The numbers that have a receipt, by sending unit. */
  readonly #numbers = new Map<string, Set<string>>()
  readonly #floors = new Map<string, Floor>()
  /** The attempts that are queued, running or being saved, by the ids of their receipts and keys. */
  readonly #inProgress = new Map<string, Promise<true>>()
  #timer: { cancel(): void } | undefined

  constructor(
    private readonly table: MessageTable,
    stored: readonly Entry[],
  ) {
    for (const { id, state } of stored) {
      const [receipt, floor] = [namesIn(id, 'receipt'), namesIn(id, 'floor')]
      if (receipt !== undefined) this.#note(...receipt)
      if (floor !== undefined) this.#floors.set(floor[0], json.decode(FLOOR, state!)!)
    }
  }

  get hasReceipts(): boolean {
    return this.#numbers.size > 0
  }

  get floorIds(): readonly string[] {
    return Array.from(this.#floors.keys(), (from) => entryId('floor', from))
  }

  /** Borrows `bytes`. `run` passes the message to its handler. */
  async receive(stamp: Stamp, bytes: Uint8Array, run: Run): Promise<Answer> {
    const { cuts } = this.table.exchange
    cuts.advance(stamp.cut)
    const attempt = new Attempt(this.table, stamp, new Uint8Array(bytes))
    if (stamp.kind === 'ask') return run(attempt)
    const ids = [attempt.receiptId, attempt.keyId].filter((id) => id !== undefined)
    for (let earlier = this.#earlier(ids); earlier !== undefined; earlier = this.#earlier(ids))
      if (!(await earlier)) throw declined('later', 'an earlier attempt is still running')
    const answer = this.#answer(attempt, run)
    const onEnded = () => {
      for (const id of ids) this.#inProgress.delete(id)
      attempt.end()
      return true as const
    }
    const ended = answer.then(onEnded, onEnded)
    for (const id of ids) this.#inProgress.set(id, ended)
    const response = await answer
    // E13: the sender must take this cut before it sees the answer.
    if (stamp.from !== '' && cuts.number > stamp.cut) throw declined('cut', cuts.number)
    return response
  }

  /** Undefined while an attempt is in progress. Answer with it only once the table is saved. */
  async outcomeOf(from: string, number: string, closes: boolean): Promise<Outcome | 'none' | undefined> {
    const ids = [entryId('receipt', from, number)]
    await this.#earlier(ids)
    if (this.#inProgress.has(ids[0]!)) return undefined
    if (closes && !this.has(from, number))
      this.put(from, number, writeReceipt('failed', 'its sender has given it up'))
    return this.#receiptOf(from, number)?.outcome ?? 'none'
  }

  /** Whether the message has a receipt, or is finished. */
  has(from: string, number: string): boolean {
    return this.#numbers.get(from)?.has(number) === true || isFinished(this.#floors.get(from), number)
  }

  put(from: string, number: string, receipt: Uint8Array | undefined, entity?: string): void {
    this.table.put(entryId('receipt', from, number), receipt, entity)
    if (receipt !== undefined) return this.#note(from, number)
    const numbers = this.#numbers.get(from)
    if (numbers?.delete(number) && numbers.size === 0) this.#numbers.delete(from)
  }

  /** Asks each sender for its floor, and deletes the receipts below it. */
  async collect(): Promise<void> {
    const { exchange, unit } = this.table
    const ask = async (from: string) => {
      const floor = (await exchange.ask(from, { type: 'floor', to: unit.name }))?.floor
      if (floor !== undefined && !this.table.hasEnded) this.#raiseFloor(from, floor)
    }
    await Promise.all([...this.#numbers.keys()].map(ask))
  }

  end(): void {
    this.#timer?.cancel()
  }

  /** Resolves with undefined if that attempt takes too long. */
  #earlier(ids: readonly string[]): Promise<true | undefined> | undefined {
    const id = ids.find((one) => this.#inProgress.has(one))
    if (id === undefined) return undefined
    return waitAtMost(this.#inProgress.get(id)!, this.table.exchange.clock, ONCE_LIMITS.duplicateMs)
  }

  async #answer(attempt: Attempt, run: Run): Promise<Answer> {
    const { from, number, kind, isResend } = attempt.stamp
    const own = this.#receiptOf(from, number)
    const receipt = own?.outcome === 'failed' && kind !== 'awaited' ? undefined : own
    const known = receipt ?? attempt.receiptOfKey()
    if (known !== undefined) return this.#repeat(attempt, known)
    try {
      return await (isResend
        ? this.table.guard.run(attempt.entity, attempt.receiptId ?? attempt.keyId!, () => run(attempt))
        : run(attempt))
    } catch (error) {
      throw attempt.postponed ?? error
    }
  }

  async #repeat({ topic }: Attempt, { outcome, answer }: Receipt): Promise<Answer> {
    await this.table.saved().catch((error) => {
      throw new DeliveryFailure(topic, error, 'save')
    })
    if (outcome === 'handled' || outcome === 'parked') return answer
    const why = outcome === 'begun' ? BEGUN : `an earlier attempt has failed: ${Buffer.from(answer)}`
    throw new HandlerFailure(topic, new Error(why))
  }

  /** A finished message counts as handled, because nobody waits for it. */
  #receiptOf(from: string, number: string): Receipt | undefined {
    if (number === '' || !this.has(from, number)) return undefined
    return readReceipt(this.table.get(entryId('receipt', from, number)) ?? writeReceipt('handled'))
  }

  #note(from: string, number: string): void {
    this.#numbers.set(from, (this.#numbers.get(from) ?? new Set()).add(number))
    this.table.exchange.isUsed = true
    this.#collectSoon()
  }

  #collectSoon(): void {
    if (this.#timer !== undefined || this.#numbers.size === 0 || this.table.hasEnded) return
    const { clock, random } = this.table.exchange
    const onTimer = async () => {
      await this.collect()
      this.#timer = undefined
      this.#collectSoon()
    }
    const delayMs = Math.ceil(ONCE_LIMITS.floorMs * (0.5 + random() / 2))
    this.#timer = inCleanContext(() => clock.schedule(delayMs, onTimer))
  }

  /** A number that either floor covers stays finished. */
  #raiseFloor(from: string, told: Floor): void {
    const known = this.#floors.get(from) ?? told
    const isOpen = (number: string) => !isFinished(known, number) && !isFinished(told, number)
    const open = [...new Set([...known.open, ...told.open])].filter(isOpen)
    const floor = { next: known.next > told.next ? known.next : told.next, open }
    const finished = [...(this.#numbers.get(from) ?? [])].filter(
      (number) => isFinished(floor, number) && !this.#inProgress.has(entryId('receipt', from, number)),
    )
    if (finished.length === 0) return
    this.#floors.set(from, floor)
    this.table.put(entryId('floor', from), joined([json.encode(FLOOR, floor)]))
    for (const number of finished) this.put(from, number, undefined)
  }
}
