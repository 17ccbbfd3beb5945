/**
 * Records when each member's status and reachability last changed, from the events that this node publishes.
 */

import type { Uid } from '../../base/address.js'
import { SlotMap } from '../collections/slot-map.js'
import type { Slots } from '../collections/slots.js'
import type { ClusterEvent, Member } from '../model/model.js'

export interface Since {
  readonly statusSinceMs: number
  readonly reachabilitySinceMs: number
}

export class StatusTimes {
  private readonly members: SlotMap<Since>
  /** The last record created. Members that change in the same step share it. */
  private latest: Since = { statusSinceMs: 0, reachabilitySinceMs: 0 }

  constructor(slots: Slots) {
    this.members = new SlotMap(slots)
  }

  note(event: ClusterEvent, nowMs: number): void {
    switch (event.type) {
      case 'memberJoined':
      case 'memberWeaklyUp':
      case 'memberUp':
      case 'memberLeft':
      case 'memberExited':
      case 'memberDowned':
        return this.put(event.member, nowMs, this.members.get(event.member.uid)?.reachabilitySinceMs ?? nowMs)
      case 'memberRemoved':
        this.members.delete(event.member.uid)
        return
      case 'unreachable':
      case 'reachable':
      case 'stalled':
      case 'recovered':
        for (const member of event.members)
          this.put(member, this.members.get(member.uid)?.statusSinceMs ?? nowMs, nowMs)
    }
  }

  /** Returns zeros for a non-member. */
  of(uid: Uid): Since {
    return this.members.get(uid) ?? { statusSinceMs: 0, reachabilitySinceMs: 0 }
  }

  private put({ uid }: Member, statusSinceMs: number, reachabilitySinceMs: number): void {
    const { latest } = this
    if (latest.statusSinceMs !== statusSinceMs || latest.reachabilitySinceMs !== reachabilitySinceMs)
      this.latest = { statusSinceMs, reachabilitySinceMs }
    this.members.set(uid, this.latest)
  }
}
