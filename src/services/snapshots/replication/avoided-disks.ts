/**
 * The members, this one included, whose disks have failed or delayed this node's saves (P2 in
 * docs/internals/rules.md). `Committer` prefers other disks. After each back-off it also sends an avoided disk a
 * trial: a write that the save normally does not wait for.
 *
 * A *failing* disk has failed a write or was late. One write that succeeds in time ends that. A *slow* disk
 * answers in time, but much later than its peers. `DiskSpeeds` decides when that begins and ends.
 */

import type { Uid } from '../../../base/address.js'
import { backoffMs } from '../../../base/time/delays.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import type { Member } from '../../../membership/model/model.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import { DiskSpeeds, type WriteTimes } from '../model/disk-speeds.js'

interface Avoided {
  readonly nodeId: string
  trials: number
  trialAtMs: number
  /** A later write has shown the fault too, so it is no accident. */
  isConfirmed: boolean
  /** When the first of the latest consecutive writes without a reply ended. */
  silentSinceMs?: number | undefined
}

export class AvoidedDisks {
  readonly #runtime: ServiceRuntime
  readonly #failing = new Map<Uid, Avoided>()
  readonly #slow = new Map<Uid, Avoided>()
  readonly #speeds = new DiskSpeeds()

  constructor(runtime: ServiceRuntime) {
    this.#runtime = runtime
    const records = [this.#failing, this.#slow]
    // A write to a member that then proves unreachable or stalled says nothing about its disk.
    for (const type of ['reachable', 'recovered'] as const)
      runtime.cluster.on(type, ({ members }) => {
        for (const { uid } of members) this.#failing.delete(uid)
      })
    runtime.cluster.on('memberRemoved', ({ member: { uid } }) => {
      for (const avoided of records) avoided.delete(uid)
      this.#speeds.forget(uid)
    })
    runtime.cluster.on('rejoining', () => {
      for (const all of [...records, this.#speeds]) all.clear()
    })
  }

  /** The nodeIds of the members whose fault has lasted. A slow disk that gets no writes may have recovered. */
  get confirmed(): readonly string[] {
    const nowMs = this.#runtime.clock.nowMs()
    const slow = [...this.#slow].flatMap(([uid, avoided]) =>
      this.#speeds.isInUse(uid, nowMs) ? avoided : [],
    )
    const all = [...this.#failing.values(), ...slow]
    return [...new Set(all.flatMap(({ nodeId, isConfirmed }) => (isConfirmed ? nodeId : [])))]
  }

  get hasSlow(): boolean {
    return this.#slow.size > 0
  }

  isFailing({ uid }: Member): boolean {
    return this.#failing.has(uid)
  }

  isSlow({ uid }: Member): boolean {
    return this.#slow.has(uid)
  }

  /** True if the member has replied to no write for `silentMaxMs`, and was not unreachable meanwhile (P6). */
  staysSilent({ uid }: Member): boolean {
    const sinceMs = this.#failing.get(uid)?.silentSinceMs
    return sinceMs !== undefined && this.#runtime.clock.nowMs() - sinceMs >= SNAPSHOT_LIMITS.silentMaxMs
  }

  /**
   * Returns true if the member is avoided and its back-off has elapsed. The next back-off is twice as long.
   */
  beginTrial({ uid }: Member): boolean {
    const avoided = this.#failing.get(uid) ?? this.#slow.get(uid)
    const nowMs = this.#runtime.clock.nowMs()
    if (avoided === undefined || nowMs < avoided.trialAtMs) return false
    const { avoidMs, avoidMaxMs } = SNAPSHOT_LIMITS
    avoided.trials += 1
    avoided.trialAtMs = nowMs + backoffMs(avoidMs, avoidMaxMs, avoided.trials)
    return true
  }

  succeeded({ uid }: Member): void {
    this.#failing.delete(uid)
  }

  /** `isTrial`: the write was started by `beginTrial`. `isSilent`: it has ended without a reply. */
  failed(member: Member, isTrial: boolean, isSilent = false): void {
    const known = this.#failing.get(member.uid)
    const avoided = known ?? this.#avoid(member, this.#failing)
    if (avoided === undefined) return
    avoided.silentSinceMs = isSilent ? (avoided.silentSinceMs ?? this.#runtime.clock.nowMs()) : undefined
    if (known !== undefined && isTrial)
      this.#confirm(
        known,
        'too slowly or not at all, so this node prefers other disks for now',
        // A member that has never replied may have no disk.
        `the event loop of ${member.nodeId}, the network, and its disk if it has a dataDir`,
      )
  }

  /** Takes the times of a write that the member has stored. */
  measured(member: Member, nowMs: number, times: WriteTimes): void {
    const { uid } = member
    if (!this.#speeds.record(uid, nowMs, times)) return
    const { members } = this.#runtime.cluster.state
    if (memberByUid(members, uid) === undefined) return this.#speeds.forget(uid)
    const speed = this.#speeds.speedOf(uid, nowMs, members.length)
    const avoided = this.#slow.get(uid)
    if (avoided === undefined) {
      if (speed === 'slow' || speed === 'suspect') this.#avoid(member, this.#slow)
    } else if (speed === 'normal') this.#slow.delete(uid)
    else if (speed === 'recovering') Object.assign(avoided, firstBackoff(nowMs))
    else if (speed === 'slow')
      this.#confirm(
        avoided,
        'much more slowly than its peers, so this node prefers other disks if there are enough',
      )
  }

  #avoid({ uid, nodeId }: Member, among: Map<Uid, Avoided>): Avoided | undefined {
    const { cluster, clock } = this.#runtime
    if (memberByUid(cluster.state.members, uid) === undefined) return undefined
    return among.set(uid, { nodeId, ...firstBackoff(clock.nowMs()), isConfirmed: false }).get(uid)
  }

  #confirm(avoided: Avoided, how: string, causes = `the disk of ${avoided.nodeId}`): void {
    if (avoided.isConfirmed) return
    avoided.isConfirmed = true
    const { nodeId } = avoided
    const text = `${nodeId} stores snapshots ${how}. Check ${causes}`
    this.#runtime.logger.warn({ nodeId }, text)
  }
}

function firstBackoff(nowMs: number): Pick<Avoided, 'trials' | 'trialAtMs'> {
  return { trials: 0, trialAtMs: nowMs + SNAPSHOT_LIMITS.avoidMs }
}
