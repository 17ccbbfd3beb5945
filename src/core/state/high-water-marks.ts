/** The newest that presences and rows tell of, kept up as they come: the rules ask for it at every turn. */
import { NO_UID, type Uid } from '../model/address.js'
import type { PresenceEntry, RowsEntry } from '../model/model.js'

/** Totally ordered: by number, then by leader. */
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
  /** The highest epoch any living member has cut. */
  cut = NO_EPOCH
  /** The highest that any of them has reported. */
  reported = NO_EPOCH
  /** Answers count too, since the rows of who opened the call may be gone. 0 when nobody was ever suspected. */
  rollCall = 0
  /** Somebody knows that the whole cluster is about to be shut down. */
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
