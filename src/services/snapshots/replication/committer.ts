/**
 * Writes the saves of all units on this node to their disks. The changes for one disk share one message or write,
 * and its completion advances their saves in a loop.
 *
 * A disk that is behind gets the changes since its version, or else the full state (P3). If a disk fails, is late
 * or is slow, the unit's next preferred member replaces it (P2). Either step delays only that unit's save. Rule
 * numbers refer to docs/internals/rules.md.
 */
import type { Uid } from '../../../base/address.js'
import type { ShellClock } from '../../../base/time/clock.js'
import type { Member } from '../../../membership/model/model.js'
import { isStorageError } from '../../storage/faults.js'
import { RecordGroups } from '../changes/record-groups.js'
import { encodeRecord } from '../format/change-record.js'
import { isClaim } from '../format/metadata.js'
import { snapshotHeader } from '../format/snapshot-file.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { Appended, ClaimMeta, LoggedDisk, SnapshotMeta, Update } from '../model/backend.js'
import { compareClaims } from '../model/order.js'
import type { AvoidedDisks } from './avoided-disks.js'
import { startDiskTime } from './disk-time.js'
import { inOrder, withoutDispensable } from './placement.js'
import type { DiskReply, ReplicaClient } from './replica-client.js'

export interface CommitterParts {
  readonly local: Pick<LoggedDisk, 'append' | 'write'>
  readonly peers: Pick<ReplicaClient, 'append' | 'write'>
  readonly avoided: AvoidedDisks
  readonly clock: ShellClock
  /** The number of replicas on other members. */
  readonly copies: number
  /** P7: a disk has stored a save. Called before that save is settled. */
  noteReply?(member: Member, seals: unknown): void
}

export type Committed = Exclude<Decision<Write>, { action: 'fail' }>
export type Stored = Extract<Committed, { action: 'acknowledge' }>

/** A new holder that gets a save without delaying it (H3). */
interface Trial {
  readonly member: Member
  /** Called once its write has succeeded or failed. */
  onEnd(): void
}

export interface Places {
  /** The possible holders, in order of preference. */
  readonly others: readonly Member[]
  readonly trial?: Trial
}

interface Save {
  readonly unit: string
  readonly meta: SnapshotMeta
  readonly update: Update
  readonly self: Member
  /** In order of preference. */
  members: readonly Member[]
  readonly writes: Write[]
  readonly resolve: (decision: Committed) => void
  readonly reject: (error: unknown) => void
  /** The size of the most that any disk has needed so far. */
  bytes: number
  isDone: boolean
  isResent?: boolean
  /** The shortest time in which a disk has stored it. */
  fastestMs: number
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
  /** It was resent and has timed out. The link may carry smaller writes, but is too slow for this one. */
  hasTimedOut?: boolean
  onEnd?: (() => void) | undefined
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
  commit(
    unit: string,
    meta: SnapshotMeta,
    update: Update,
    members: readonly Member[],
    trial?: Trial,
  ): Promise<Committed> {
    return new Promise((resolve, reject) => {
      const self = members[0]!
      const fastestMs = Number.POSITIVE_INFINITY
      const save: Save = {
        unit,
        meta,
        update,
        self,
        members,
        writes: [],
        resolve,
        reject,
        bytes: 0,
        isDone: false,
        fastestMs,
      }
      save.latest = recordSince(save, meta.version - 1)
      if (this.parts.avoided.hasSlow) this.#passOverSlowDisks(save)
      this.#askMore(save)
      if (trial === undefined) return
      if (writeTo(trial.member, save.writes) === undefined) this.#ask(save, trial.member, 'trial')
      writeTo(trial.member, save.writes)!.onEnd = trial.onEnd
    })
  }

  /** True if too few disks have the save. */
  lacksCopy({ holders }: Stored): boolean {
    return holders.length < disksMin(this.parts.copies + 1)
  }

  /** Those of the other members that may still store a copy that the save lacks (P6). */
  awaitedForCopy(stored: Stored, others: readonly Member[]): readonly Member[] {
    if (!this.lacksCopy(stored)) return []
    const final = stored.writes.filter(({ status, hasTimedOut }) => status !== 'lost' || hasTimedOut)
    return others.filter((member) => !writeTo(member, final) && !this.parts.avoided.staysSilent(member))
  }

  /**
   * Sends a save that lacks a copy to the `others` that have not replied yet. With `retriesFailed`, it also goes
   * to the disks that have failed, including the local one.
   */
  resend(stored: Stored, others: readonly Member[], retriesFailed: boolean): Promise<Committed> {
    const writes = stored.writes.filter(
      ({ status }) => status === 'answered' || (status === 'failed' && !retriesFailed),
    )
    const { save } = writes[0]!
    const members = [save.self, ...others]
    if (members.every((member) => writeTo(member, writes))) return Promise.resolve(stored)
    return new Promise((resolve, reject) => {
      const fastestMs = Number.POSITIVE_INFINITY
      this.#askMore({ ...save, members, writes, resolve, reject, isDone: false, isResent: true, fastestMs })
    })
  }

  /** Moves the slow disks that others can replace to the end of the members, and starts their trials. */
  #passOverSlowDisks(save: Save): void {
    const { avoided, copies } = this.parts
    const { unit, self, members } = save
    const working = members.filter((member) => !avoided.isFailing(member))
    const preferred = working.slice(0, copies + 1)
    if (!preferred.some((member) => avoided.isSlow(member))) return
    const slow = working.filter((member) => avoided.isSlow(member))
    const kept = withoutDispensable(working, slow, copies + 1)
    const passedOver = slow.filter((member) => !kept.includes(member))
    // The spread over hosts and zones depends on who else holds a copy, so the order is computed again.
    const own = passedOver.includes(self) ? [] : [self]
    const others = members.filter((member) => member !== self && !passedOver.includes(member))
    save.members = [...own, ...inOrder(unit, others, own), ...passedOver]
    for (const member of passedOver)
      if (preferred.includes(member) && avoided.beginTrial(member)) this.#ask(save, member, 'trial')
  }

  /** Asks working disks until all copies are covered. Falls back on failing ones only to reach `disksMin`. */
  #askMore(save: Save): void {
    const { avoided, copies } = this.parts
    const { members, writes } = save
    for (const member of members) {
      if (countOf(writes, 'answered') + countOf(writes, 'awaited') > copies) return
      const write = writeTo(member, writes)
      if (avoided.isFailing(member)) {
        if (write === undefined && avoided.beginTrial(member)) this.#ask(save, member, 'trial')
      } else if (write === undefined) this.#ask(save, member, 'awaited')
      // The replacement of this slow disk has failed.
      else if (write.status === 'trial') write.status = 'awaited'
    }
    for (const member of members) {
      if (countOf(writes, 'answered') + writes.filter(isPending).length >= disksMin(copies + 1)) return
      if (!writeTo(member, writes)) this.#ask(save, member, 'awaited')
    }
  }

  #ask(save: Save, member: Member, status: 'awaited' | 'trial'): void {
    const isLocal = member.uid === save.self.uid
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

  readonly #append = (writes: readonly Write[]): void => {
    const { local, peers, clock } = this.parts
    const { member, isLocal } = writes[0]!
    this.#outboxes.delete(member.uid)
    if (!isLocal) {
      const records = writes.map(({ record }) => record!)
      return void this.#complete(writes, peers.append(member, records))
    }
    const diskTime = startDiskTime(clock)
    const groups = new Map<Promise<Appended>, Write[]>()
    for (const write of writes) {
      const answer = local.append(write.record!)
      if (!groups.get(answer)?.push(write)) groups.set(answer, [write])
    }
    for (const [answer, group] of groups) void this.#complete(group, answer, diskTime)
  }

  #sendFull(write: Write): void {
    const { local, peers, clock } = this.parts
    const { save, member, isLocal } = write
    const { unit, meta, update } = save
    const encode = async () => {
      const bytes = await update.bytes()
      return [await snapshotHeader(unit, meta, bytes), bytes] as const
    }
    save.bytes = Math.max(save.bytes, update.size)
    save.file ??= encode()
    const answer = save.file.then(async ([header, bytes]) => {
      if (!isLocal) return peers.write(member, 'keep', [header, bytes])
      const diskTime = startDiskTime(clock)
      return { later: await local.write(unit, meta, bytes, header), diskMs: diskTime() }
    })
    const key = member.uid + unit
    const transfer = this.#complete([write], answer).then(() => {
      if (this.#transfers.get(key) === transfer) this.#transfers.delete(key)
    })
    this.#transfers.set(key, transfer)
  }

  /**
   * Applies a disk's reply, which has one answer for each write, or one for all. `diskTime` replaces the time in
   * the reply. Never rejects.
   */
  async #complete(
    writes: readonly Write[],
    reply: Promise<DiskReply[] | DiskReply>,
    diskTime?: () => number,
  ) {
    const { clock, avoided } = this.parts
    const sentMs = clock.nowMs()
    try {
      const answers = await reply.catch((error): null => {
        if (!isStorageError(error)) throw error
        for (const { save } of writes) save.localError = error
        return null
      })
      const nowMs = clock.nowMs()
      const totalMs = nowMs - sentMs
      let diskMs = diskTime?.()
      let stored: Write | undefined
      let seals: unknown
      writes.forEach((write, i) => {
        const answer = Array.isArray(answers) ? answers[i] : answers
        diskMs ??= answer?.diskMs
        if (answer?.has === undefined || write.record === undefined) this.#end(write, answer)
        else {
          write.record = write.record === write.save.latest ? recordSince(write.save, answer.has) : undefined
          this.#send(write)
        }
        if (write.status === 'lost' && write.save.isResent)
          write.hasTimedOut = totalMs >= SNAPSHOT_LIMITS.copyTimeoutMs
        if (write.status !== 'answered') return
        write.save.fastestMs = Math.min(write.save.fastestMs, totalMs)
        stored ??= write
        seals = answer?.seals
      })
      if (stored !== undefined) {
        this.parts.noteReply?.(stored.member, seals)
        // Another member's report is input, and may be anything.
        const waitedMs = typeof diskMs === 'number' ? Math.min(diskMs, totalMs) : 0
        avoided.measured(stored.member, nowMs, {
          diskMs: Math.max(0, waitedMs - catchUpMs(stored)),
          totalMs,
          fastestMs: stored.save.fastestMs,
        })
      }
      this.#advance(writes)
    } catch (error) {
      for (const { save, onEnd } of writes) {
        save.reject(error)
        onEnd?.()
      }
    }
  }

  #end(write: Write, answer: DiskReply): void {
    const { member, isTrial, deadline } = write
    if (!answer) this.parts.avoided.failed(member, isTrial, answer === undefined)
    else if (write.status !== 'late') this.parts.avoided.succeeded(member)
    write.status = answer ? 'answered' : answer === null ? 'failed' : 'lost'
    if (answer?.later && (write.isLocal || isClaim(answer.later))) write.later = answer.later
    if (deadline !== undefined && --deadline.pending === 0) deadline.timer.cancel()
    write.onEnd?.()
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

function writeTo({ uid }: Member, writes: readonly Write[]): Write | undefined {
  return writes.find(({ member }) => member.uid === uid)
}

/**
 * The allowance for a disk that has written the full state while its peers have written a change. Without it, the
 * trials of a replaced disk could keep it slow forever, because each finds it far behind.
 */
function catchUpMs({ record, save }: Write): number {
  const isCatchUp = record === undefined && save.latest !== undefined
  return isCatchUp ? save.update.size / SNAPSHOT_LIMITS.catchUpBytesPerMs : 0
}

function recordSince(save: Save, base: number): Uint8Array | undefined {
  const change = save.update.since(base)
  save.bytes = Math.max(save.bytes, change?.length ?? 0)
  return change && encodeRecord(save.unit, save.meta, { base, size: save.update.size, change })
}

// The pure decision whether the disks' answers acknowledge a save (P1, P2 and P6 in docs/internals/rules.md).

/** The write of one save to one disk. */
interface DiskWrite {
  readonly member: { readonly nodeId: string }
  readonly isLocal: boolean
  /**
   * A `trial` tests an avoided disk. Like a `late` write, it delays a save only while too few disks have answered.
   * A `failed` write got an error from the disk. A `lost` one got no reply, which says nothing about the disk.
   */
  readonly status: 'awaited' | 'trial' | 'late' | 'answered' | 'failed' | 'lost'
  /** The claim for which the disk has refused the save. */
  readonly later: ClaimMeta | undefined
}

type Decision<Write extends DiskWrite = DiskWrite> =
  | { readonly action: 'fail' }
  | { readonly action: 'fence'; readonly later: ClaimMeta; readonly isKnownLocally: boolean }
  /** The index must name these holders first. With fewer than `disksMin`, P6 also applies. */
  | {
      readonly action: 'acknowledge'
      readonly holders: readonly string[]
      readonly hasLocalCopy: boolean
      readonly writes: readonly Write[]
    }

/** Safety: no disk counts as late until this many have answered. Fewer suffice only by P6. */
function disksMin(wanted: number): number {
  return Math.min(2, wanted)
}

function isPending({ status }: DiskWrite): boolean {
  return status !== 'answered' && status !== 'failed' && status !== 'lost'
}

function countOf(writes: readonly DiskWrite[], status: DiskWrite['status']): number {
  let count = 0
  for (const write of writes) if (write.status === status) count += 1
  return count
}

/** Returns undefined while the save must wait. `wanted` disks should store it. */
function decideSave<Write extends DiskWrite>(
  writes: readonly Write[],
  wanted: number,
): Decision<Write> | undefined {
  if (countOf(writes, 'awaited') > 0) return undefined
  const answered = writes.filter(({ status }) => status === 'answered')
  if (answered.length < disksMin(wanted) && writes.some(isPending)) return undefined
  if (answered.length === 0) return { action: 'fail' }
  const local = answered.find(({ isLocal }) => isLocal)
  if (local?.later !== undefined) return { action: 'fence', later: local.later, isKnownLocally: true }
  let latest: ClaimMeta | undefined
  for (const { later } of answered) if (later && (!latest || compareClaims(later, latest) > 0)) latest = later
  if (latest !== undefined) return { action: 'fence', later: latest, isKnownLocally: false }
  const holders = answered.map(({ member }) => member.nodeId)
  return { action: 'acknowledge', holders, hasLocalCopy: local !== undefined, writes }
}
