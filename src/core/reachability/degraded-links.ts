/**
 * Publishes `linkDegraded` and `linkRestored`. A link is degraded if its observer keeps suspecting a subject
 * that the cluster as a whole can reach.
 */

import { type Env, earliest } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { Member } from '../model/model.js'
import { degradedLinks, type Verdicts } from './aggregate.js'

/** How long a link must be bad before `linkDegraded` is published. */
const DEGRADED_AFTER_MS = 3000

/**
 * Minimum interval between scans for degraded links. A partition makes thousands of links look bad until its
 * verdicts are in.
 */
const LOOK_INTERVAL_MS = 500

interface BadLink {
  readonly observer: Uid
  readonly subject: Uid
  readonly sinceMs: number
  told: boolean
}

export class BadLinks {
  private readonly env: Env
  private readonly links = new Map<string, BadLink>()
  private lookedMs = Number.NEGATIVE_INFINITY
  private seenRows = -1
  private seenVerdicts: Verdicts | undefined
  /** Rows or verdicts have changed since the last scan. */
  private isStale = false
  /** The last scan was deferred. Nothing is published until one completes. */
  private waits = false
  private toldList: readonly BadLink[] | undefined

  /** `isInFlux` returns true while a partition is still being detected or is healing. */
  constructor(
    env: Env,
    private readonly isInFlux: () => boolean,
  ) {
    this.env = env
  }

  /** Publishes the links that have been bad long enough, and those that have recovered. */
  refresh(viewOf: (uid: Uid) => Member | undefined): void {
    const { state, verdicts, nowMs } = this.env
    this.isStale ||= state.rowsVersion !== this.seenRows || verdicts !== this.seenVerdicts
    this.seenRows = state.rowsVersion
    this.seenVerdicts = verdicts
    if (this.isStale && nowMs >= this.lookedMs + LOOK_INTERVAL_MS) this.look(viewOf)
    if (this.waits) return
    for (const link of this.links.values()) {
      if (link.told || nowMs < link.sinceMs + DEGRADED_AFTER_MS) continue
      link.told = true
      this.tell('linkDegraded', link, viewOf)
    }
  }

  /** Returns the links published as degraded; the same list until it changes. */
  told(): readonly Pick<BadLink, 'observer' | 'subject'>[] {
    this.toldList ??= [...this.links.values()].filter(({ told }) => told)
    return this.toldList
  }

  /** Returns all links that are bad now, including those not yet published. */
  current(): { observer: Uid; subject: Uid; sinceMs: number }[] {
    return degradedLinks(this.env.state, this.env.verdicts).map(([observer, subject]) => {
      const sinceMs = this.links.get(observer + subject)?.sinceMs ?? this.env.nowMs
      return { observer, subject, sinceMs }
    })
  }

  nextDeadline(): number | undefined {
    let deadline = this.isStale ? this.lookedMs + LOOK_INTERVAL_MS : undefined
    if (this.waits) return deadline
    for (const { told, sinceMs } of this.links.values())
      if (!told) deadline = earliest(deadline, sinceMs + DEGRADED_AFTER_MS)
    return deadline
  }

  private look(viewOf: (uid: Uid) => Member | undefined): void {
    const { state, verdicts, nowMs } = this.env
    this.lookedMs = nowMs
    // In a large cluster, detecting a partition can take longer than `DEGRADED_AFTER_MS`.
    this.waits = this.env.isLarge && state.rowCount > this.env.settings.observersMax && this.isInFlux()
    if (this.waits) return
    this.isStale = false
    const found = new Set<string>()
    for (const [observer, subject] of degradedLinks(state, verdicts)) {
      const key = observer + subject
      found.add(key)
      if (!this.links.has(key)) this.links.set(key, { observer, subject, sinceMs: nowMs, told: false })
    }
    for (const [key, link] of this.links) {
      if (found.has(key)) continue
      this.links.delete(key)
      if (link.told) this.tell('linkRestored', link, viewOf)
    }
  }

  private tell(
    type: 'linkDegraded' | 'linkRestored',
    link: BadLink,
    viewOf: (uid: Uid) => Member | undefined,
  ): void {
    this.toldList = undefined
    const [observer, subject] = [viewOf(link.observer), viewOf(link.subject)]
    if (observer !== undefined && subject !== undefined) this.env.publish({ type, observer, subject })
  }
}
