/**
 * Passes wall-clock time from the admitting member to a joiner, encoded as a uid. Fencing tokens derive from
 * the date, and a joiner with a slow clock may be left alone before it has seen any token. Members' uids do
 * not help, since they give only start times.
 */
import { lastUidOf, startOf, type Uid } from '../../base/address.js'
import type { ReportedDate } from '../model/model.js'

/** The latest date that a uid can encode. */
const DATE_MAX_MS = 2 ** 42 - 1

export class ClusterDate {
  /** The date received from the member that admitted this node. */
  received: ReportedDate | undefined
  private startedMs: number | undefined

  start(nowMs: number): void {
    this.startedMs ??= nowMs
  }

  /** Returns this node's current date: its start time plus the elapsed monotonic time. */
  own(self: Uid, nowMs: number): Uid {
    const dateMs = startOf(self) + nowMs - (this.startedMs ?? nowMs)
    return lastUidOf(Math.min(Math.max(1, dateMs), DATE_MAX_MS))
  }

  receive(date: Uid | undefined, atMs: number): void {
    if (date !== undefined) this.received ??= { date, atMs }
  }
}
