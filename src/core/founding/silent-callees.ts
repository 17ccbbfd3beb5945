/**
 * Addresses that a node outside any cluster calls, and that stay silent. The transport dials them ever more rarely, so their silence
 * could be older than the end of a cut: whoever may found a cluster without them calls them again and again.
 */

import type { Env } from '../context/context.js'
import { type Address, addressKey, sameAddress } from '../model/address.js'
import { LISTEN_MS } from './founding-quorum.js'

/** Until then the transport's back-off is short. */
const CALLS_RARE_MS = 5000

/** A cut that has ended so long ago, and the time for an answer, is known to have. */
const CALL_INTERVAL_MS = 2500

export class SilentCallees {
  /** Time in which this node stood still is not taken off: the transport has gone on backing off. */
  private startedMs = 0
  private calledMs = 0
  /** When a link last gave reason to call. */
  private signMs = Number.NEGATIVE_INFINITY
  private answeredMs = Number.NEGATIVE_INFINITY
  /** Called for that reason, with no dial ended since; and when the last of them was called a second time. */
  private awaited = new Set<string>()
  private recalledMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly env: Env,
    private readonly addresses: () => readonly Address[],
    /** Called with them, though nobody waits for their answers. */
    private readonly others: () => readonly Address[],
  ) {}

  start(): void {
    this.startedMs = this.env.nowMs
    this.calledMs = this.env.nowMs
  }

  /** Each round of questions leads here. */
  callIfDue(): void {
    if (this.env.nowMs >= this.calledMs + CALL_INTERVAL_MS) this.call([...this.addresses(), ...this.others()])
  }

  /** A cut may have ended, also towards a cluster. */
  linkUp(linked: Address): void {
    const { nowMs } = this.env
    if (nowMs < Math.max(this.startedMs, this.signMs) + CALLS_RARE_MS) return
    this.signMs = nowMs
    const others = this.addresses().filter((address) => !sameAddress(address, linked))
    this.awaited = new Set(others.map(addressKey))
    this.call(others)
  }

  /** The transport has one dial to an address at a time. One that ends so soon has begun in the cut, and has stood in for the call after it. */
  timedOut(address: Address): void {
    if (!this.awaited.delete(addressKey(address)) || this.env.nowMs >= this.signMs + LISTEN_MS) return
    this.recalledMs = this.env.nowMs
    this.env.calls.again(address)
  }

  /** Further addresses have just been called for the first time. */
  calledMore(): void {
    this.signMs = this.env.nowMs
  }

  oneAnswers(): void {
    this.answeredMs = this.env.nowMs
  }

  /** A cut may just have ended, and they have not had the time to answer. */
  get mayAnswer(): boolean {
    return this.env.nowMs < Math.max(this.signMs, this.recalledMs) + LISTEN_MS && this.addresses().length > 0
  }

  /** One has taken a call: after another handshake and a question it will have said whether it has a cluster. */
  get oneWillSpeak(): boolean {
    return this.env.nowMs < this.answeredMs + 2 * LISTEN_MS && this.addresses().length > 0
  }

  private call(addresses: readonly Address[]): void {
    this.calledMs = this.env.nowMs
    for (const address of addresses) this.env.calls.again(address)
  }
}
