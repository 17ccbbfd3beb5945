/**
 * Decides when the calls of one message type leave the local zone. A node sees only its own pending calls, so
 * it recognises a queue that many nodes have filled by the latency.
 */
import { ZONE_LIMITS as LIMITS, OUTLIER_LIMITS } from './limits.js'
import { isPoor, type Tally } from './outliers.js'

export class ZoneHealth {
  #fastestLocalMs = Number.POSITIVE_INFINITY
  /** The mean latency of the other zones, and when that figure expires. */
  #remoteMs = 0
  #remoteUntilMs = Number.NEGATIVE_INFINITY
  #slowInRow = 0
  /** How many calls may go to other zones, to find out whether they fail there too. */
  #samples = 0
  #wasSample = false

  /** True while the local members answer much more slowly than the others are expected to. */
  get isSlow(): boolean {
    return this.#slowInRow >= LIMITS.slowInRow
  }

  /** True if this call is to go to another zone. At most every second call does. */
  takeSample(): boolean {
    this.#wasSample = this.#samples > 0 && !this.#wasSample
    if (this.#wasSample) this.#samples -= 1
    return this.#wasSample
  }

  onLatency(isLocal: boolean, latencyMs: number, timeoutMs: number, nowMs: number): void {
    const knowsRemote = nowMs < this.#remoteUntilMs
    if (isLocal) {
      this.#fastestLocalMs = Math.min(this.#fastestLocalMs, latencyMs)
      // The fastest call may have waited too, if the queue is older than this record.
      const expectedMs = knowsRemote
        ? this.#remoteMs
        : Math.min(this.#fastestLocalMs, timeoutMs * LIMITS.timeoutShare)
      this.#slowInRow = latencyMs > LIMITS.slowFactor * expectedMs + LIMITS.slackMs ? this.#slowInRow + 1 : 0
    } else {
      this.#remoteMs += (latencyMs - this.#remoteMs) * (knowsRemote ? OUTLIER_LIMITS.latencyWeight : 1)
      this.#remoteUntilMs =
        nowMs + Math.max(LIMITS.remoteValidMs, LIMITS.remoteValidLatencies * this.#remoteMs)
    }
  }

  /** Local failures earn samples. Failures elsewhere cost more, so that common errors keep calls local. */
  onRound(tallies: readonly Tally[]): void {
    const isLocalPoor = isPoor(tallies.filter(({ routee }) => routee.isLocal))
    let samples = this.#samples
    for (const { routee, failures } of tallies) {
      if (!routee.isLocal) samples -= LIMITS.failedSampleCost * failures
      else if (isLocalPoor) samples += failures
    }
    this.#samples = Math.max(-LIMITS.sampleDebtMax, Math.min(samples, LIMITS.samplesMax))
  }
}
