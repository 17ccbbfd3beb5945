/**
 * Writes the saves of all units on this node to their disks. The changes for one disk share one message or write,
 * and its completion advances their saves in a loop.
 *
 * A disk that is behind gets the changes since its version, or else the full state (P3). If a disk fails or is
 * late, the unit's next preferred member replaces it (P2). Either step delays only that unit's save. Rule numbers
 * refer to docs/internals/rules.md.
 */
import type { Uid } from '../../../core/model/address.js'
import type { Member } from '../../../core/model/model.js'
import type { ShellClock } from '../../../time/clock.js'
import { isStorageError } from '../../storage/faults.js'
import { RecordGroups } from '../changes/record-groups.js'
import { encodeRecord } from '../format/change-record.js'
import { isClaim } from '../format/metadata.js'
import { snapshotHeader } from '../format/snapshot-file.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import {
  countOf,
  type Decision,
  type DiskWrite,
  decideSave,
  disksMin,
  isPending,
} from '../model/acknowledgement.js'
import type { Appended, ClaimMeta, LoggedDisk, SnapshotMeta, Update } from '../model/backend.js'
import type { AvoidedDisks } from './avoided-disks.js'
import type { ReplicaClient } from './replica-client.js'
import type { Verdict } from './replica-server.js'

export interface CommitterParts {
  readonly local: Pick<LoggedDisk, 'append' | 'write'>
  readonly peers: Pick<ReplicaClient, 'append' | 'write'>
  readonly avoided: AvoidedDisks
  readonly clock: ShellClock
  /** The number of replicas on other members. */
  readonly copies: number
}

type Committed = Exclude<Decision, { action: 'fail' }>

interface Save {
  readonly unit: string
  readonly meta: SnapshotMeta
  readonly update: Update
  readonly members: readonly Member[]
  readonly writes: Write[]
  readonly resolve: (decision: Committed) => void
  readonly reject: (error: unknown) => void
  /** The size of the most that any disk has needed so far. */
  bytes: number
  isDone: boolean
  /** The record of the change since the previous version. */
  latest?: Uint8Array | undefined
  file?: Promise<readonly [header: Uint8Array, bytes: Uint8Array]>
  localError?: unknown
}

interface Write extends DiskWrite {
  readonly save: Save
  readonly member: Member
  readonly isTrial: boolean
  status: DiskWrite['status']
  later: ClaimMeta | undefined
  /** Undefined if the disk needs the full state. */
  record: Uint8Array | undefined
  deadline: Deadline | undefined
}

/** One timer for writes that have fallen behind the other disks at the same moment. */
interface Deadline {
  pending: number
  readonly timer: { cancel(): void }
}

export class Committer {
  /** The changes that go to each disk in the next microtask. */
  readonly #outboxes = new Map<Uid, RecordGroups<Write, void>>()
  /** The full snapshots that are in flight, by member and unit. */
  readonly #transfers = new Map<string, Promise<unknown>>()

  constructor(private readonly parts: CommitterParts) {}

  /**
   * `members` are this node and then the possible holders, in order of preference. Rejects if no disk has stored
   * the save. Late writes continue in the background.
   */
  commit(unit: string, meta: SnapshotMeta, update: Update, members: readonly Member[]): Promise<Committed> {
    return new Promise((resolve, reject) => {
      const save: Save = { unit, meta, update, members, writes: [], resolve, reject, bytes: 0, isDone: false }
      save.latest = recordSince(save, meta.version - 1)
      this.#askMore(save)
    })
  }

  /** Asks good disks until all copies are covered. Falls back on avoided ones only to reach `disksMin`. */
  #askMore(save: Save): void {
    const { avoided, copies } = this.parts
    const { members, writes } = save
    for (const member of members) {
      if (countOf(writes, 'answered') + countOf(writes, 'awaited') > copies) return
      if (writes.some((write) => write.member === member)) continue
      if (!avoided.has(member)) this.#ask(save, member, 'awaited')
      else if (avoided.beginTrial(member)) this.#ask(save, member, 'trial')
    }
    for (const member of members) {
      if (writes.length - countOf(writes, 'failed') >= disksMin(copies + 1)) return
      if (!writes.some((write) => write.member === member)) this.#ask(save, member, 'awaited')
    }
  }

  #ask(save: Save, member: Member, status: 'awaited' | 'trial'): void {
    const isLocal = member === save.members[0]
    const isTrial = status === 'trial'
    const record = save.latest
    const write: Write = {
      save,
      member,
      isLocal,
      isTrial,
      status,
      record,
      later: undefined,
      deadline: undefined,
    }
    save.writes.push(write)
    // Wait for a full snapshot in flight to this disk. Without that base, it would ask for another one.
    const base = record && this.#transfers.size > 0 && this.#transfers.get(member.uid + save.unit)
    if (base) void base.then(() => this.#send(write))
    else this.#send(write)
  }

  #send(write: Write): void {
    const { member, record } = write
    if (record === undefined) return this.#sendFull(write)
    const outbox = this.#outboxes.get(member.uid) ?? new RecordGroups(this.parts.clock.loop, this.#append)
    this.#outboxes.set(member.uid, outbox)
    void outbox.add(write, record.length)
  }

  readonly #append = async (writes: readonly Write[]): Promise<void> => {
    const { local, peers } = this.parts
    const { member, isLocal } = writes[0]!
    this.#outboxes.delete(member.uid)
    if (!isLocal) {
      const records = writes.map(({ record }) => record!)
      return this.#complete(writes, peers.append(member, records))
    }
    const groups = new Map<Promise<Appended>, Write[]>()
    for (const write of writes) {
      const answer = local.append(write.record!)
      if (!groups.get(answer)?.push(write)) groups.set(answer, [write])
    }
    for (const [answer, group] of groups) void this.#complete(group, answer)
  }

  #sendFull(write: Write): void {
    const { local, peers } = this.parts
    const { save, member, isLocal } = write
    const { unit, meta, update } = save
    const encode = async () => {
      const bytes = await update.bytes()
      return [await snapshotHeader(unit, meta, bytes), bytes] as const
    }
    save.bytes = Math.max(save.bytes, update.size)
    save.file ??= encode()
    const answer = save.file.then(async ([header, bytes]) =>
      isLocal
        ? { later: await local.write(unit, meta, bytes, header) }
        : peers.write(member, 'keep', [header, bytes]),
    )
    const key = member.uid + unit
    const transfer = this.#complete([write], answer).then(() => {
      if (this.#transfers.get(key) === transfer) this.#transfers.delete(key)
    })
    this.#transfers.set(key, transfer)
  }

  /** Applies a disk's reply, which has one answer for each write, or one for all. Never rejects. */
  async #complete(writes: readonly Write[], reply: Promise<(Appended | undefined)[] | Appended | undefined>) {
    try {
      const answers = await reply.catch((error): undefined => {
        if (!isStorageError(error)) throw error
        for (const { save } of writes) save.localError = error
      })
      writes.forEach((write, i) => {
        const answer = Array.isArray(answers) ? answers[i] : answers
        if (answer?.has === undefined || write.record === undefined) this.#end(write, answer)
        else {
          write.record = write.record === write.save.latest ? recordSince(write.save, answer.has) : undefined
          this.#send(write)
        }
      })
      this.#advance(writes)
    } catch (error) {
      for (const { save } of writes) save.reject(error)
    }
  }

  /** `verdict` is undefined if the disk has failed or is silent. */
  #end(write: Write, verdict: Verdict | undefined): void {
    const { member, isTrial, deadline } = write
    if (!verdict) this.parts.avoided.failed(member, isTrial)
    else if (write.status !== 'late') this.parts.avoided.succeeded(member)
    write.status = verdict ? 'answered' : 'failed'
    if (verdict?.later && (write.isLocal || isClaim(verdict.later))) write.later = verdict.later
    if (deadline !== undefined && --deadline.pending === 0) deadline.timer.cancel()
  }

  /** Starts the writes that these saves still need, and settles the saves that need not wait. */
  #advance(changed: readonly Write[]): void {
    const wanted = this.parts.copies + 1
    const behind: Write[] = []
    for (const { save } of changed) {
      if (!save.isDone) this.#askMore(save)
      // Lateness is relative to the other disks, so that load on the whole cluster makes no member late.
      if (countOf(save.writes, 'answered') >= disksMin(wanted))
        for (const write of save.writes) if (isPending(write) && !write.deadline) behind.push(write)
      const decision = save.isDone ? undefined : decideSave(save.writes, wanted)
      if (decision === undefined) continue
      save.isDone = true
      if (decision.action === 'fail') save.reject(save.localError)
      else save.resolve(decision)
    }
    if (behind.length === 0) return
    const { copyLateMs, copyBytesPerMs } = SNAPSHOT_LIMITS
    // Two timers, so that a blocked event loop on this node does not make the member late.
    this.#setDeadline(behind, copyLateMs / 2, (write) =>
      this.#setDeadline([write], copyLateMs / 2 + Math.floor(write.save.bytes / copyBytesPerMs), () => {
        write.status = 'late'
        this.parts.avoided.failed(write.member, write.isTrial)
        this.#advance([write])
      }),
    )
  }

  #setDeadline(writes: readonly Write[], delayMs: number, onMissed: (write: Write) => void): void {
    const timer = this.parts.clock.schedule(delayMs, () => writes.filter(isPending).forEach(onMissed))
    const deadline = { pending: writes.length, timer }
    for (const write of writes) write.deadline = deadline
  }
}

function recordSince(save: Save, base: number): Uint8Array | undefined {
  const change = save.update.since(base)
  save.bytes = Math.max(save.bytes, change?.length ?? 0)
  return change && encodeRecord(save.unit, save.meta, { base, size: save.update.size, change })
}
