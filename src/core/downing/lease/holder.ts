/**
 * The lease of a downing strategy as the core sees it: asked for after a head start for the other side, kept while those it
 * downed are members and for a while after, then given back. Who holds it is the only one to decide with it.
 *
 * A lease is free again in the end, and whoever was removed under it may not know that yet. So it keeps a note of them: nobody is removed
 * before that is written, and who finds itself in it ends.
 */

import type { Env } from '../../context/context.js'
import type { Uid } from '../../model/address.js'
import type { LeaseAnswer } from '../../model/machine-io.js'
import type { LeaseTerms } from '../strategy.js'

type Phase =
  | { readonly name: 'none' | 'asked' }
  | { readonly name: 'waiting'; readonly askAtMs: number }
  | { readonly name: 'held'; readonly token: number; releaseAtMs: number | undefined }

/**
 * What the lease is asked for: a verdict on a whole side after the quiet time, the same ahead of that time, or members that were marked by somebody's
 * order.
 */
export type LeasePurpose = 'verdict' | 'headStart' | 'order'

export class LeaseHold {
  private readonly env: Env
  private phase: Phase = { name: 'none' }
  private releaseAfterMs = 0
  private readonly downed = new Set<Uid>()
  /** Whom the lease has noted; undefined where it keeps no note. */
  private noted: ReadonlySet<Uid> | undefined
  private isNoting = false
  purpose: LeasePurpose = 'verdict'

  constructor(env: Env) {
    this.env = env
  }

  /** The fencing token while the lease is held. */
  get token(): number | undefined {
    return this.phase.name === 'held' ? this.phase.token : undefined
  }

  /** True from a request to its answer: until then nothing is decided. */
  get isPending(): boolean {
    return this.phase.name === 'waiting' || this.phase.name === 'asked' || this.isNoting
  }

  request({ acquireDelayMs, releaseAfterMs }: LeaseTerms, purpose: LeasePurpose): void {
    this.purpose = purpose
    this.releaseAfterMs = releaseAfterMs
    this.downed.clear()
    this.phase = { name: 'waiting', askAtMs: this.env.nowMs + acquireDelayMs }
  }

  answered(answer: LeaseAnswer): void {
    this.isNoting = false
    if (answer.outcome === 'granted') {
      this.phase = { name: 'held', token: answer.token, releaseAtMs: undefined }
      this.noted = answer.removed === undefined ? undefined : new Set(answer.removed)
    } else if (answer.outcome === 'noted') this.noted = new Set(answer.removed)
    else this.phase = { name: 'none' }
  }

  /** Whether these may be removed; if not yet, the lease is told to note them first, and answers. */
  notes(uids: readonly Uid[]): boolean {
    const { noted } = this
    if (noted === undefined || uids.every((uid) => noted.has(uid))) return true
    this.isNoting = true
    this.env.emit({ type: 'noteLease', removed: uids })
    return false
  }

  /** Whom it was used against: it is kept until they are removed. */
  used(downed: readonly Uid[]): void {
    for (const uid of downed) this.downed.add(uid)
    if (this.phase.name === 'held') this.phase.releaseAtMs = undefined
  }

  /** Asks when the delay is over, and gives back when the time has come. If it `isNeeded` then, that time begins anew. */
  tick(isNeeded = false): void {
    const { env, phase } = this
    if (phase.name === 'waiting' && env.nowMs >= phase.askAtMs) {
      this.phase = { name: 'asked' }
      env.emit({ type: 'acquireLease' })
    }
    if (phase.name !== 'held' || this.isNoting) return
    for (const uid of this.downed) if (env.state.living(uid) === undefined) this.downed.delete(uid)
    if (this.downed.size > 0) return
    phase.releaseAtMs ??= env.nowMs + this.releaseAfterMs
    if (env.nowMs < phase.releaseAtMs) return
    if (isNeeded) phase.releaseAtMs = undefined
    else this.release()
  }

  /** Kept only for those who come too late; and its note would tell them the same. */
  get isSpare(): boolean {
    return this.phase.name === 'held' && !this.isNoting && this.noted !== undefined
  }

  release(): void {
    this.phase = { name: 'none' }
    this.env.emit({ type: 'releaseLease' })
  }

  nextDeadline(): number | undefined {
    const { phase } = this
    if (phase.name === 'waiting') return phase.askAtMs
    // While it notes somebody its answer is awaited, not the time.
    return phase.name === 'held' && !this.isNoting ? phase.releaseAtMs : undefined
  }
}
