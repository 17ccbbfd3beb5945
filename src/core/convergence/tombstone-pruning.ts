/**
 * When removed incarnations may be forgotten: the leader raises the floor above tombstones that have been kept for their
 * time, once every member, unreachable ones included, has reported an epoch that contains them. Who has reported it can bring
 * none of them back, and neither can whoever was let in by somebody who has.
 *
 * The floor also lies above members that are older than what was removed. One of them may be removed while the word of the floor
 * is under way, and that removal is not known to everybody: so only old tombstones go, and fresh ones wait for the next raise.
 */

import type { Env } from '../context/context.js'
import { lastUidOf, NO_UID, startOf, type Uid } from '../model/address.js'
import { BACKLOG_MS } from '../model/pacing.js'
import type { Epochs } from './epochs.js'

/** Looks so many times in the life of a tombstone: each raise costs every member one report. */
const LOOKS = 8

export class Pruning {
  private readonly env: Env
  private readonly epochs: Epochs
  /** When this node learned of each removal. */
  private readonly since = new Map<Uid, number>()
  private seenVersion = -1
  private nextLookMs: number | undefined
  private startedMs: number | undefined
  private heededFloor = NO_UID

  constructor(env: Env, epochs: Epochs) {
    this.env = env
    this.epochs = epochs
  }

  settle(): void {
    const { env } = this
    if (this.startedMs === undefined) this.start()
    this.note()
    this.heedFloor()
    if (this.since.size === 0) this.nextLookMs = undefined
    else this.nextLookMs ??= env.nowMs + this.lookEveryMs()
    if (this.nextLookMs === undefined || env.nowMs < this.nextLookMs) return
    this.nextLookMs = env.nowMs + this.lookEveryMs()
    if (!this.epochs.isLeader || !this.epochs.isKnownToAll()) return
    // These still count against this side, however old they are: to forget them would make a quorum of what is none.
    if (env.agreement.recentlyRemoved().length > 0) return
    const floor = this.floor()
    if (floor === undefined) return
    env.state.raiseFloor(floor)
    env.state.putPresence(env.state.ownPresence)
    this.heedFloor()
  }

  /** Last words of a member that has left may wait to be read: once it is forgotten they would have it quarantined. */
  excuse(gapMs: number): void {
    const { nowMs, settings } = this.env
    if (this.nextLookMs !== undefined && gapMs >= settings.fenceAfterMs)
      this.nextLookMs = Math.max(this.nextLookMs, nowMs + BACKLOG_MS)
  }

  nextDeadline(): number | undefined {
    return this.nextLookMs
  }

  /** What came with the welcome, and lies below the floor, goes at the first raise that was not under way then: else newcomers would hand it on to each other for ever. */
  private start(): void {
    const { state, nowMs, settings } = this.env
    this.startedMs = nowMs
    this.heededFloor = state.floor
    for (const { uid } of state.tombstones())
      if (uid <= state.floor) this.since.set(uid, nowMs - settings.tombstoneKeepMs / 2 + this.lookEveryMs())
  }

  private lookEveryMs(): number {
    return this.env.settings.tombstoneKeepMs / LOOKS
  }

  /** The word came from whoever raised it, who had kept these for their whole time. */
  private heedFloor(): void {
    const { state, nowMs, settings } = this.env
    if (state.floor === this.heededFloor) return
    // Whoever wakes may read of a removal and of the floor at once: its users hear of the first at the end of this step.
    if (this.since.get(state.floor) === nowMs) return
    this.heededFloor = state.floor
    // The one at the floor itself is old wherever it was heard of late: it was raised to there because everybody knows of that removal.
    for (const [uid, sinceMs] of this.since)
      if (uid === state.floor || nowMs - sinceMs >= settings.tombstoneKeepMs / 2) state.forget(uid)
  }

  private note(): void {
    const { state, nowMs } = this.env
    if (state.membersVersion === this.seenVersion) return
    this.seenVersion = state.membersVersion
    for (const uid of this.since.keys()) if (!state.members.has(uid)) this.since.delete(uid)
    for (const { uid } of state.tombstones()) if (!this.since.has(uid)) this.since.set(uid, nowMs)
  }

  /** The highest tombstone below all that must still be kept. Never above a start that a newcomer may still have. */
  private floor(): Uid | undefined {
    const { state, nowMs, self, settings } = this.env
    const elapsedMs = nowMs - (this.startedMs as number)
    const newest = lastUidOf(startOf(self) + elapsedMs - settings.tombstoneKeepMs)
    // Its removal may follow in this very step: whoever heard of both at once, and of that member never, would drop it as forgotten.
    const going = this.env.living().find(({ status }) => status === 'down' || status === 'exiting')
    let floor: Uid | undefined
    for (const uid of [...this.since.keys()].sort()) {
      const entry = state.members.get(uid)
      const kept = nowMs - (this.since.get(uid) as number)
      if (entry === undefined || kept < settings.tombstoneKeepMs || !this.epochs.covers(entry)) break
      if (going !== undefined && going.uid < uid) break
      if (uid <= newest) floor = uid
    }
    return floor
  }
}
