/**
 * A uid tells the date of its host at its start, and not how long ago that was. So a welcome says what date it is by now: a newcomer may be left alone
 * before it has heard of any fence, and its own clock may be behind.
 */
import { lastUidOf, startOf, type Uid } from '../model/address.js'
import type { ToldDate } from '../model/model.js'

/** The latest that a uid can tell. */
const DATE_MAX_MS = 2 ** 42 - 1

export class Dates {
  /** That of the member which has let this node in. */
  told: ToldDate | undefined
  private startedMs: number | undefined

  start(nowMs: number): void {
    this.startedMs ??= nowMs
  }

  own(self: Uid, nowMs: number): Uid {
    const dateMs = startOf(self) + nowMs - (this.startedMs ?? nowMs)
    return lastUidOf(Math.min(Math.max(1, dateMs), DATE_MAX_MS))
  }

  hear(date: Uid | undefined, atMs: number): void {
    if (date !== undefined) this.told ??= { date, atMs }
  }
}
