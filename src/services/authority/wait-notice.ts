/**
 * Publishes `authorityWaits` when units and locks have been blocked for a while, and `authorityRestored` when
 * such a published wait ends.
 */
import type { AuthorityWait } from '../../cluster/diagnostics/authority-facts.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { authorityWaitText } from '../../cluster/text/authority.js'

/** Nodes rarely start at the same moment. A shorter wait is not worth an event. */
const NOTICE_AFTER_MS = 5000

export class WaitNotice {
  #sinceMs: number | undefined
  #publishedText: string | undefined

  constructor(private readonly runtime: ServiceRuntime) {}

  private get waitedMs(): number {
    return this.#sinceMs === undefined ? 0 : this.runtime.clock.nowMs() - this.#sinceMs
  }

  /** To be called regularly during a wait. Publishes again when the reason or the missing nodes change. */
  waits(wait: AuthorityWait): void {
    this.#sinceMs ??= this.runtime.clock.nowMs()
    const why = authorityWaitText(wait)
    if (this.waitedMs < NOTICE_AFTER_MS || why === this.#publishedText) return
    this.#publishedText = why
    const { reason, missing, missingCount } = wait
    this.runtime.publish({ type: 'authorityWaits', reason, missing, missingCount, why })
  }

  ended(): void {
    const [{ waitedMs }, wasPublished] = [this, this.#publishedText !== undefined]
    this.#sinceMs = this.#publishedText = undefined
    if (wasPublished) this.runtime.publish({ type: 'authorityRestored', waitedMs })
  }
}
