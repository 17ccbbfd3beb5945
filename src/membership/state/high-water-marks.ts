/**
 * The highest epoch and roll call in the replicated state. They are maintained incrementally, because the
 * rules read them in every step.
 *
 * This is `ReplicatedState.newest`. In a presence (a member's own protocol state), `cut` is the epoch that
 * the member has started, and `reportNumber` and `reportLeader` name the one that it has acknowledged.
 */
import { NO_UID, type Uid } from '../../base/address.js'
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

export function ackedEpochOf(presence: Pick<PresenceEntry, 'reportNumber' | 'reportLeader'>): Epoch {
  return { number: presence.reportNumber, leader: presence.reportLeader }
}

export class HighWaterMarks {
  /** The highest epoch that a current member has started. */
  startedEpoch = NO_EPOCH
  /** The highest epoch that a current member has acknowledged. */
  ackedEpoch = NO_EPOCH
  /**
   * The highest roll call, or 0 if there was none. Answers count too, because the member that opened it may
   * have been removed.
   */
  rollCall = 0
  /** The highest roll call in a presence. */
  rollCallInPresences = 0
  /** True if any member has announced a cluster shutdown. */
  shuttingDown = false
  /** True if any member has had an authority record on its disk. */
  hasRecord = false

  noteRows({ rollCall }: RowsEntry): void {
    this.noteRollCall(rollCall)
  }

  noteRollCall(rollCall: number): void {
    if (rollCall > this.rollCall) this.rollCall = rollCall
  }

  note(presence: PresenceEntry): void {
    const { uid, cut, reportNumber, rollCall, shuttingDown } = presence
    if (cut > 0 && cut >= this.startedEpoch.number)
      this.startedEpoch = highest(this.startedEpoch, { number: cut, leader: uid })
    if (reportNumber >= this.ackedEpoch.number)
      this.ackedEpoch = highest(this.ackedEpoch, ackedEpochOf(presence))
    if (rollCall > this.rollCallInPresences) this.rollCallInPresences = rollCall
    this.noteRollCall(rollCall)
    if (presence.hasRecord) this.hasRecord = true
    if (shuttingDown) this.shuttingDown = true
  }
}

function highest(a: Epoch, b: Epoch): Epoch {
  return compareEpochs(b, a) > 0 ? b : a
}
