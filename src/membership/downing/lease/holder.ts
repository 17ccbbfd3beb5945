/**
 * This node's state machine for the downing lease: wait for the acquire delay, request, hold, release. The
 * lease is normally held until the downed members are removed, plus `releaseAfterMs`. The I/O layer performs
 * the requests.
 *
 * A removed member may acquire the released lease before it learns of its removal. For safety, the lease
 * therefore stores a record (its *note*) of removed members. The holder writes it before downing them, and a
 * node that finds itself in it terminates. `noteless-lease.ts` covers leases that cannot store one.
 */

import type { Uid } from '../../../base/address.js'
import type { EffectContext } from '../../context/context.js'
import type { LeaseTerms } from '../../model/downing-strategy.js'
import type { LeaseAnswer } from '../../model/machine-io.js'

type Phase =
  | { readonly name: 'none' | 'asked' }
  | { readonly name: 'waiting'; readonly askAtMs: number }
  | { readonly name: 'held'; readonly token: number; releaseAtMs: number | undefined }

/**
 * Why the lease is requested: for a decision that is due (`verdict`), ahead of one (`headStart`), in place
 * of a late leader (`takeover`), or to remove members downed by command (`order`).
 */
export type LeasePurpose = 'verdict' | 'headStart' | 'takeover' | 'order'

export class LeaseHolder {
  private phase: Phase = { name: 'none' }
  private releaseAfterMs = 0
  private readonly downed = new Set<Uid>()
  /** The removals recorded in the lease, or undefined if it cannot record any. */
  private recorded: ReadonlySet<Uid> | undefined
  private isRecording = false
  purpose: LeasePurpose = 'verdict'

  constructor(private readonly context: EffectContext) {}

  /** The fencing token while the lease is held. */
  get token(): number | undefined {
    return this.phase.name === 'held' ? this.phase.token : undefined
  }

  /** True while a request is scheduled or in flight. No decision is made meanwhile. */
  get isPending(): boolean {
    return this.phase.name === 'waiting' || this.phase.name === 'asked' || this.isRecording
  }

  request({ acquireDelayMs, releaseAfterMs }: LeaseTerms, purpose: LeasePurpose): void {
    this.purpose = purpose
    this.releaseAfterMs = releaseAfterMs
    this.downed.clear()
    this.phase = { name: 'waiting', askAtMs: this.context.nowMs + acquireDelayMs }
  }

  answered(answer: LeaseAnswer): void {
    this.isRecording = false
    if (answer.outcome === 'granted') {
      this.phase = { name: 'held', token: answer.token, releaseAtMs: undefined }
      this.recorded = answer.removed === undefined ? undefined : new Set(answer.removed)
    } else if (answer.outcome === 'noted') this.recorded = new Set(answer.removed)
    else this.phase = { name: 'none' }
  }

  /**
   * Returns true if these members may be removed. Otherwise starts recording them; a `lease` input follows.
   */
  ensureRecorded(uids: readonly Uid[]): boolean {
    const { recorded } = this
    if (recorded === undefined || uids.every((uid) => recorded.has(uid))) return true
    this.isRecording = true
    this.context.emit({ type: 'noteLease', removed: uids })
    return false
  }

  /** Keeps the lease until these members are removed. */
  holdUntilRemoved(downed: readonly Uid[]): void {
    for (const uid of downed) this.downed.add(uid)
    if (this.phase.name === 'held') this.phase.releaseAtMs = undefined
  }

  /**
   * Requests or releases the lease when due. If it `isNeeded` at release time, `releaseAfterMs` starts again.
   */
  tick(isNeeded = false): void {
    const { context, phase } = this
    if (phase.name === 'waiting' && context.nowMs >= phase.askAtMs) {
      this.phase = { name: 'asked' }
      context.emit({ type: 'acquireLease' })
    }
    if (phase.name !== 'held' || this.isRecording) return
    for (const uid of this.downed) if (context.state.currentMember(uid) === undefined) this.downed.delete(uid)
    if (this.downed.size > 0) return
    phase.releaseAtMs ??= context.nowMs + this.releaseAfterMs
    if (context.nowMs < phase.releaseAtMs) return
    if (isNeeded) phase.releaseAtMs = undefined
    else this.release()
  }

  /** True if the lease is held and can safely be released early, because its record stops removed members. */
  get canReleaseEarly(): boolean {
    return this.phase.name === 'held' && !this.isRecording && this.recorded !== undefined
  }

  release(): void {
    this.phase = { name: 'none' }
    this.context.emit({ type: 'releaseLease' })
  }

  nextDeadline(): number | undefined {
    const { phase } = this
    if (phase.name === 'waiting') return phase.askAtMs
    // The lease is not released during a write, so wait for the answer instead of a timer.
    return phase.name === 'held' && !this.isRecording ? phase.releaseAtMs : undefined
  }
}
