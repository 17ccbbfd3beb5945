/** Notices that the node has stopped answering. A frozen process keeps its connections open, so no event says so. */
import { DASHBOARD_LIMITS } from '../limits.js'
import { ask } from './poller.js'

export class Liveness {
  #answeredAtMs = Date.now()
  #isProbing = false

  heard(): void {
    this.#answeredAtMs = Date.now()
  }

  /** Call it regularly. It probes a quiet node, because the polls of a large cluster are far apart. */
  isSilent(nowMs: number): boolean {
    const quietMs = nowMs - this.#answeredAtMs
    if (quietMs >= DASHBOARD_LIMITS.probeAfterMs && !this.#isProbing) void this.#probe()
    return quietMs >= DASHBOARD_LIMITS.silentAfterMs
  }

  async #probe(): Promise<void> {
    this.#isProbing = true
    await ask('health/alive').then(
      () => this.heard(),
      () => new Promise((resolve) => setTimeout(resolve, DASHBOARD_LIMITS.probeAfterMs)),
    )
    this.#isProbing = false
  }
}
