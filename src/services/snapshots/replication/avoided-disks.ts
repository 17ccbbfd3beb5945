/**
 * The members, this one included, whose disks have failed or delayed this node's saves. `Committer`
 * prefers other disks. After each back-off it also sends an avoided disk a trial: a write that the save
 * normally does not wait for. One write that succeeds in time ends the avoidance.
 */

import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Uid } from '../../../core/model/address.js'
import type { Member } from '../../../core/model/model.js'
import { backoffMs } from '../../../time/delays.js'
import { SNAPSHOT_LIMITS } from '../limits.js'

interface Avoided {
  readonly nodeId: string
  trials: number
  trialAtMs: number
  /** A trial has failed too, so the fault is no accident. */
  isConfirmed: boolean
}

export class AvoidedDisks {
  readonly #runtime: ServiceRuntime
  readonly #avoided = new Map<Uid, Avoided>()

  constructor(runtime: ServiceRuntime) {
    this.#runtime = runtime
    // A write to a member that then proves unreachable or stalled says nothing about its disk.
    for (const type of ['reachable', 'recovered'] as const)
      runtime.cluster.on(type, ({ members }) => {
        for (const { uid } of members) this.#avoided.delete(uid)
      })
    runtime.cluster.on('memberRemoved', ({ member }) => void this.#avoided.delete(member.uid))
  }

  /** The nodeIds of the members that have also failed a trial. */
  get confirmed(): readonly string[] {
    return [...this.#avoided.values()].flatMap(({ nodeId, isConfirmed }) => (isConfirmed ? nodeId : []))
  }

  has({ uid }: Member): boolean {
    return this.#avoided.has(uid)
  }

  /**
   * Returns true if the member is avoided and its back-off has elapsed. The next back-off is twice as long.
   */
  beginTrial({ uid }: Member): boolean {
    const avoided = this.#avoided.get(uid)
    const nowMs = this.#runtime.clock.nowMs()
    if (avoided === undefined || nowMs < avoided.trialAtMs) return false
    const { avoidMs, avoidMaxMs } = SNAPSHOT_LIMITS
    avoided.trials += 1
    avoided.trialAtMs = nowMs + backoffMs(avoidMs, avoidMaxMs, avoided.trials)
    return true
  }

  succeeded({ uid }: Member): void {
    this.#avoided.delete(uid)
  }

  /** `isTrial`: the write was started by `beginTrial`. */
  failed({ uid, nodeId }: Member, isTrial: boolean): void {
    const { cluster, clock, logger } = this.#runtime
    const avoided = this.#avoided.get(uid)
    if (avoided === undefined) {
      const trialAtMs = clock.nowMs() + SNAPSHOT_LIMITS.avoidMs
      if (cluster.state.members.some((member) => member.uid === uid))
        this.#avoided.set(uid, { nodeId, trials: 0, trialAtMs, isConfirmed: false })
    } else if (isTrial && !avoided.isConfirmed) {
      avoided.isConfirmed = true
      const text = `${nodeId} stores snapshots too slowly or not at all, so this node prefers other disks for now. Check the disk of ${nodeId}`
      logger.warn({ nodeId }, text)
    }
  }
}
