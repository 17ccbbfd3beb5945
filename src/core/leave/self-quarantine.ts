/** What comes of it when another node has quarantined this one. */

import type { Env } from '../context/context.js'
import type { Joining } from '../join/joining.js'
import type { Meeting } from '../merge/cluster-merge.js'
import type { Address, Uid } from '../model/address.js'
import type { QuarantineCause, TerminationReason } from '../model/model.js'
import { endsByQuarantine } from '../state/member-status.js'

export class OwnQuarantine {
  private accusedVersion = -1

  constructor(
    private readonly env: Env,
    private readonly joining: Joining,
    private readonly meeting: Meeting,
    private readonly end: (reason: TerminationReason, detail: string) => void,
  ) {}

  /** Only a current member's word ends this membership: stale quarantines of nodes removed here kill nobody. */
  by(by: Uid, reason: QuarantineCause, at?: Address): void {
    if (!this.env.isMember) return this.joining.removed(at)
    if (at !== undefined) this.meeting.refusedBy(by, at)
    const entry = this.env.state.living(by)
    if (entry === undefined || !endsByQuarantine(this.env.selfEntry?.status, entry.status)) return
    const { uid, nodeId, address } = entry
    // Whoever let this newcomer in may have gone before it told anybody: then it is taken for removed, and never was.
    if (reason === 'removedAfterDown' && this.env.selfEntry?.status === 'joining')
      return this.joining.removed(address)
    this.env.publish({ type: 'thisNodeQuarantined', by: { uid, nodeId, address }, reason })
    this.end('quarantined', `${nodeId} has quarantined this incarnation: ${reason}`)
  }

  /** A member's row may say that it has quarantined this node. */
  settle(): void {
    const { state, self } = this.env
    if (state.rowsVersion === this.accusedVersion) return
    this.accusedVersion = state.rowsVersion
    for (const { observer, rows } of state.rows.values()) {
      const cause = rows.find((row) => row.subject === self)?.quarantine ?? 'none'
      if (cause !== 'none' && !this.env.ended) this.by(observer, cause)
    }
  }
}
