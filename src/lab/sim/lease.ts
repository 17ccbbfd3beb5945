/** The lease of `leaseMajority` in virtual time. It uses the production `LeaseState`, without promises. */

import type { Uid } from '../../base/address.js'
import type { ShellClock } from '../../base/time/clock.js'
import { LeaseState } from '../../cluster/lease/lease-state.js'
import type { LeaseAnswer } from '../../membership/model/machine-io.js'

export interface LeaseClient {
  readonly nodeId: string
  readonly uid: Uid
  /** Undefined while the node runs. */
  readonly ended: string | undefined
}

export interface SimulatedLeaseOptions {
  /** Default 4_000, which is below the simulator's default `stableAfterMs`. */
  readonly ttlMs?: number
  /** One-way latency. Default 1. */
  readonly latencyMs?: number
  /** Whether a node reaches the lease at all. Default: all do. */
  readonly reaches?: (node: LeaseClient) => boolean
}

export class SimulatedLease {
  /** The outcomes in order: `n1 granted`, `n4 refused`, `n1 released`, `n1 lost`. */
  readonly log: string[] = []
  private readonly state = new LeaseState()
  /** The lease's note: every member that a holder has recorded for removal. */
  private readonly removed = new Set<Uid>()
  private readonly options: Required<SimulatedLeaseOptions>

  constructor(options: SimulatedLeaseOptions = {}) {
    this.options = { ttlMs: 4000, latencyMs: 1, reaches: () => true, ...options }
  }

  /** Whether the note lists the member. Such a removal needs no acknowledgement from other members. */
  hasRemoved(uid: Uid): boolean {
    return this.removed.has(uid)
  }

  /** `time` is the node's clock, whose timers wait while the node is paused. */
  request(
    node: LeaseClient,
    request: 'acquire' | 'release',
    time: ShellClock,
    answer: (answer: LeaseAnswer) => void,
  ): void {
    time.schedule(this.options.latencyMs, () => {
      if (request === 'release') return this.release(node)
      const answered = this.acquire(node, time.nowMs())
      this.log.push(`${node.nodeId} ${answered.outcome}`)
      if (answered.outcome === 'granted') this.scheduleRenewal(node, answered.token, time, answer)
      time.schedule(this.options.latencyMs, () => answer(answered))
    })
  }

  /** Records the members that the holder is about to remove. */
  note(
    node: LeaseClient,
    removed: readonly Uid[],
    time: ShellClock,
    answer: (answer: LeaseAnswer) => void,
  ): void {
    time.schedule(this.options.latencyMs, () => {
      const isHeld = this.state.holderAt(time.nowMs()) === node.uid && this.options.reaches(node)
      if (isHeld) for (const uid of removed) this.removed.add(uid)
      const answered: LeaseAnswer = isHeld
        ? { outcome: 'noted', removed: [...this.removed] }
        : { outcome: 'lost', detail: 'it could not be written to' }
      time.schedule(this.options.latencyMs, () => answer(answered))
    })
  }

  private acquire(node: LeaseClient, nowMs: number): LeaseAnswer {
    if (!this.options.reaches(node))
      return { outcome: 'refused', holder: undefined, detail: 'it is not reached' }
    const grant = this.state.acquire(node.uid, nowMs, this.options.ttlMs)
    if (grant !== undefined) return { outcome: 'granted', token: grant.token, removed: [...this.removed] }
    const holder = this.state.holderAt(nowMs)
    return { outcome: 'refused', holder, detail: `${holder} has it` }
  }

  private release(node: LeaseClient): void {
    if (this.state.grant?.holder !== node.uid) return
    this.state.release(this.state.grant.token)
    this.log.push(`${node.nodeId} released`)
  }

  /** Renews the lease while the node runs. After a crash it expires. */
  private scheduleRenewal(
    node: LeaseClient,
    token: number,
    time: ShellClock,
    answer: (answer: LeaseAnswer) => void,
  ): void {
    const { ttlMs, reaches } = this.options
    time.schedule(ttlMs / 3, () => {
      if (node.ended !== undefined || this.state.grant?.token !== token) return
      const renewed = reaches(node) && this.state.renew(token, time.nowMs(), ttlMs)
      if (renewed) return this.scheduleRenewal(node, token, time, answer)
      this.log.push(`${node.nodeId} lost`)
      answer({ outcome: 'lost', detail: 'it could not be renewed' })
    })
  }
}
