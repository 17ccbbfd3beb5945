/**
 * Publishes `linkDegraded` and `linkRestored`. A link is degraded if its observer keeps suspecting a subject
 * that the cluster as a whole can reach.
 */

import type { Uid } from '../../base/address.js'
import { type EffectContext, earliest } from '../context/context.js'
import type { Verdicts } from '../context/verdicts.js'
import type { Member } from '../model/model.js'
import { degradedLinks } from './aggregate.js'
import { DEGRADED_AFTER_MS, LINK_SCAN_INTERVAL_MS } from './timing.js'

interface DegradedLink {
  readonly observer: Uid
  readonly subject: Uid
  readonly sinceMs: number
  published: boolean
}

export class DegradedLinks {
  private readonly links = new Map<string, DegradedLink>()
  private scannedMs = Number.NEGATIVE_INFINITY
  private seenRows = -1
  private seenVerdicts: Verdicts | undefined
  /** Rows or verdicts have changed since the last scan. */
  private isStale = false
  /** The last scan was deferred. Nothing is published until one completes. */
  private isDeferred = false
  private publishedList: readonly DegradedLink[] | undefined

  /** `isInFlux` returns true while a partition is still being detected or is healing. */
  constructor(
    private readonly context: EffectContext,
    private readonly isInFlux: () => boolean,
  ) {}

  /** Publishes the links that have been bad long enough, and those that have recovered. */
  refresh(viewOf: (uid: Uid) => Member | undefined): void {
    const { state, verdicts, nowMs } = this.context
    this.isStale ||= state.rowsVersion !== this.seenRows || verdicts !== this.seenVerdicts
    this.seenRows = state.rowsVersion
    this.seenVerdicts = verdicts
    if (this.isStale && nowMs >= this.scannedMs + LINK_SCAN_INTERVAL_MS) this.scan(viewOf)
    if (this.isDeferred) return
    for (const link of this.links.values()) {
      if (link.published || nowMs < link.sinceMs + DEGRADED_AFTER_MS) continue
      link.published = true
      this.publish('linkDegraded', link, viewOf)
    }
  }

  /** Returns the links published as degraded; the same list until it changes. */
  published(): readonly Pick<DegradedLink, 'observer' | 'subject'>[] {
    this.publishedList ??= [...this.links.values()].filter(({ published }) => published)
    return this.publishedList
  }

  /** Returns all links that are bad now, including those not yet published. */
  current(): { observer: Uid; subject: Uid; sinceMs: number }[] {
    return degradedLinks(this.context.state, this.context.verdicts).map(([observer, subject]) => {
      const sinceMs = this.links.get(observer + subject)?.sinceMs ?? this.context.nowMs
      return { observer, subject, sinceMs }
    })
  }

  nextDeadline(): number | undefined {
    let deadline = this.isStale ? this.scannedMs + LINK_SCAN_INTERVAL_MS : undefined
    if (this.isDeferred) return deadline
    for (const { published, sinceMs } of this.links.values())
      if (!published) deadline = earliest(deadline, sinceMs + DEGRADED_AFTER_MS)
    return deadline
  }

  private scan(viewOf: (uid: Uid) => Member | undefined): void {
    const { state, verdicts, nowMs } = this.context
    this.scannedMs = nowMs
    // In a large cluster, detecting a partition can take longer than `DEGRADED_AFTER_MS`.
    this.isDeferred =
      this.context.isLarge && state.rowCount > this.context.settings.observersMax && this.isInFlux()
    if (this.isDeferred) return
    this.isStale = false
    const found = new Set<string>()
    for (const [observer, subject] of degradedLinks(state, verdicts)) {
      const key = observer + subject
      found.add(key)
      if (!this.links.has(key)) this.links.set(key, { observer, subject, sinceMs: nowMs, published: false })
    }
    for (const [key, link] of this.links) {
      if (found.has(key)) continue
      this.links.delete(key)
      if (link.published) this.publish('linkRestored', link, viewOf)
    }
  }

  private publish(
    type: 'linkDegraded' | 'linkRestored',
    link: DegradedLink,
    viewOf: (uid: Uid) => Member | undefined,
  ): void {
    this.publishedList = undefined
    const [observer, subject] = [viewOf(link.observer), viewOf(link.subject)]
    if (observer !== undefined && subject !== undefined) this.context.publish({ type, observer, subject })
  }
}
