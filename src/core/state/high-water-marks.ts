/**
 * The highest epoch and roll call in the replicated state. They are maintained incrementally, because the
 * rules read them in every step.
 */
import { NO_UID, type Uid } from '../model/address.js'
import type { PresenceEntry, RowsEntry } from '../model/model.js'

/** Identifies a convergence round. Epochs are totally ordered by number, then by leader. */
export interface Epoch {
  readonly number: number
  readonly leader: Uid
}

export const NO_EPOCH: Epoch = { number: 0, leader: NO_UID }

export function compareEpochs(a: Epoch, b: Epoch): number {
  if (a.number !== b.number) return a.number - b.number
  return a.leader < b.leader ? -1 : a.leader > b.leader ? 1 : 0
}

export function reportOf(presence: Pick<PresenceEntry, 'reportNumber' | 'reportLeader'>): Epoch {
  return { number: presence.reportNumber, leader: presence.reportLeader }
}

export class Newest {
  /** The highest epoch that a current member has started. */
  cut = NO_EPOCH
  /** The highest epoch that a current member has acknowledged. */
  reported = NO_EPOCH
  /**
   * The highest roll call, or 0 if there was none. Answers count too, because the member that opened it may
   * have been removed.
   */
  rollCall = 0
  /** True if any member has announced a cluster shutdown. */
  shuttingDown = false

  noteRows({ rollCall }: RowsEntry): void {
    if (rollCall > this.rollCall) this.rollCall = rollCall
  }

  note(presence: PresenceEntry): void {
    const { uid, cut, reportNumber, rollCall, shuttingDown } = presence
    if (cut > 0 && cut >= this.cut.number) this.cut = highest(this.cut, { number: cut, leader: uid })
    if (reportNumber >= this.reported.number) this.reported = highest(this.reported, reportOf(presence))
    if (rollCall > this.rollCall) this.rollCall = rollCall
    if (shuttingDown) this.shuttingDown = true
  }
}

function highest(a: Epoch, b: Epoch): Epoch {
  return compareEpochs(b, a) > 0 ? b : a
}
