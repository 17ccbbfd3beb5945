/**
 * Brings one disk to a new version of a unit, with as little data as that disk needs (P3). It tries the
 * latest change, then all changes since the version that the disk `has`, and then the full state.
 * `ReplicatedBackend` creates one sender per save, so that all disks share the encoded data. Rule numbers
 * refer to docs/internals/rules.md.
 */
import type { Member } from '../../../core/model/model.js'
import { encodeRecord } from '../format/change-record.js'
import { snapshotHeader } from '../format/snapshot-file.js'
import type { Appended, SnapshotMeta, Update } from '../model/backend.js'
import type { Verdict } from './replica-server.js'

type File = readonly [header: Uint8Array, bytes: Uint8Array]

/** Both resolve with undefined if the member's disk has failed or is silent. */
export interface Disks {
  append(member: Member, record: Uint8Array): Promise<Appended | undefined>
  write(member: Member, file: File): Promise<Verdict | undefined>
}

/** The full snapshots that are in flight, by member and unit. */
export type Transfers = Map<string, Promise<unknown>>

export class UpdateSender {
  /** The size of the most that any disk has needed so far. */
  bytes = 0
  /** The change since the previous version. */
  readonly #latestChange: Uint8Array | undefined
  #fullSnapshot: Promise<File> | undefined

  constructor(
    private readonly unit: string,
    private readonly mark: SnapshotMeta,
    private readonly update: Update,
    private readonly disks: Disks,
    private readonly transfers: Transfers,
  ) {
    this.#latestChange = this.#recordSince(mark.version - 1)
  }

  async sendTo(member: Member): Promise<Verdict | undefined> {
    if (this.#latestChange === undefined) return this.#sendFull(member)
    // Wait for a full snapshot in flight to this disk. Without that base, it would ask for another one.
    if (this.transfers.size > 0) await this.transfers.get(this.#keyOf(member))
    let answer = await this.disks.append(member, this.#latestChange)
    const missed = answer?.has === undefined ? undefined : this.#recordSince(answer.has)
    if (missed !== undefined) answer = await this.disks.append(member, missed)
    return answer?.has === undefined ? answer : this.#sendFull(member)
  }

  #recordSince(base: number): Uint8Array | undefined {
    const change = this.update.since(base)
    this.bytes = Math.max(this.bytes, change?.length ?? 0)
    return change && encodeRecord(this.unit, this.mark, { base, size: this.update.size, change })
  }

  async #sendFull(member: Member): Promise<Verdict | undefined> {
    const { unit, mark, update, transfers } = this
    this.bytes = Math.max(this.bytes, update.size)
    this.#fullSnapshot ??= update
      .bytes()
      .then(async (bytes) => [await snapshotHeader(unit, mark, bytes), bytes])
    const [key, transfer] = [
      this.#keyOf(member),
      this.#fullSnapshot.then((file) => this.disks.write(member, file)),
    ]
    transfers.set(key, transfer)
    try {
      return await transfer
    } finally {
      if (transfers.get(key) === transfer) transfers.delete(key)
    }
  }

  #keyOf({ uid }: Member): string {
    return uid + this.unit
  }
}
