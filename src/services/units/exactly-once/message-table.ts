/**
 * The stored messages, receipts and keys of one running shard, singleton or job. They are entries of the same table as
 * its states, so one write saves them together. The rules are E1 to E17 in docs/internals/rules.md.
 */
import { sleep, waitAtMost } from '../../../base/time/delays.js'
import { type Entry, OWN_ID_START } from '../../snapshots/format/entity-table.js'
import { SHARD_SIGN } from '../allocation/offer.js'
import { retryPauseMs } from '../delivery/stamped-calls.js'
import type { FrozenEntries } from '../sharding/entity-states.js'
import type { SaveGate } from '../state/save-gate.js'
import type { UnitContext } from '../unit.js'
import { CrashGuard } from './crash-guard.js'
import { entryId } from './entries.js'
import type { Exchange } from './exchange.js'
import { Inbox } from './inbox.js'
import { Keys } from './keys.js'
import { ONCE_LIMITS } from './limits.js'
import { Outbox } from './outbox.js'

/** The entries of a unit's snapshot. */
export interface EntryStore {
  readonly own: Iterable<Entry>
  readonly ownCount: number
  of(id: string): Uint8Array | undefined
  put(id: string, bytes: Uint8Array | undefined, isPassivated: true): void
  /** The state of a singleton or job has the id `unit`. */
  freeze(unit: string): FrozenEntries
}

export interface UnitStorage {
  readonly entries: EntryStore
  readonly gate: SaveGate
}

export class MessageTable {
  readonly outbox: Outbox
  readonly inbox: Inbox
  readonly keys: Keys
  readonly guard: CrashGuard
  readonly isShard: boolean
  hasEnded = false

  constructor(
    readonly exchange: Exchange,
    readonly unit: Pick<UnitContext, 'name' | 'fence' | 'signal'>,
    readonly storage: UnitStorage,
    /** Without it, the unit only sends what it has stored before. */
    readonly keepsReceipts: boolean,
    keyWindowMs: number | undefined,
  ) {
    this.isShard = unit.name.includes(SHARD_SIGN)
    const stored = storage.entries.ownCount === 0 ? [] : [...storage.entries.own]
    this.outbox = new Outbox(this, stored)
    this.inbox = new Inbox(this, stored)
    this.keys = new Keys(this, stored, keyWindowMs)
    this.guard = new CrashGuard(this, stored)
  }

  get(id: string): Uint8Array | undefined {
    return this.storage.entries.of(id)
  }

  /** The entry joins the next write. The responses of `entity` wait for that write. */
  put(id: string, bytes: Uint8Array | undefined, entity?: string): void {
    this.storage.entries.put(id, bytes, true)
    if (entity !== undefined) this.storage.gate.changed(entity)
  }

  /** Resolves when the table is saved as it is now. An owner that has not written yet does so (E3). */
  saved(): Promise<unknown> {
    const { gate } = this.storage
    gate.changed(OWN_ID_START)
    return gate.whenSaved(OWN_ID_START)!
  }

  /** Like `saved`, but retries a failed write. Resolves with false if the unit stops first. */
  async untilSaved(): Promise<boolean> {
    for (let retries = 0; !this.hasEnded; retries += 1) {
      const [{ status }] = await Promise.allSettled([this.saved()])
      if (status === 'fulfilled') return true
      await sleep(this.exchange.clock, retryPauseMs(retries))
    }
    return false
  }

  /** Gives a singleton or job that stops a moment to send its messages, and to delete its receipts. */
  async settle(): Promise<void> {
    const { clock } = this.exchange
    const endMs = clock.nowMs() + ONCE_LIMITS.settleMs
    while ((this.inbox.hasReceipts || this.outbox.messages.size > 0) && clock.nowMs() < endMs) {
      await sleep(clock, ONCE_LIMITS.settleRetryMs)
      await waitAtMost(this.inbox.collect(), clock, Math.max(1, Math.ceil(endMs - clock.nowMs())))
    }
  }

  /**
   * Call it before an automatic save. A singleton or job without entries is stored in the form that every release
   * reads. Safety: its next owner needs no floors, because an attempt names one tenure of one owner, and a sender that
   * has stopped makes none. This owner keeps them in memory.
   */
  dropFloorsIfAlone(): void {
    if (this.isShard || !(this.unit.signal.aborted || this.exchange.isMixed)) return
    const ids = [...this.inbox.floorIds, entryId('epoch')].filter((id) => this.get(id) !== undefined)
    if (ids.length === this.storage.entries.ownCount) for (const id of ids) this.put(id, undefined)
  }

  end(): void {
    this.hasEnded = true
    for (const part of [this.outbox, this.inbox, this.keys, this.guard]) part.end()
  }
}
