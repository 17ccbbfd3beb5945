/** Links that are bad though both their ends are reachable through others: told of once they have been so for a while. */

import { type Env, earliest } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { Member } from '../model/model.js'
import { degradedLinks, type Verdicts } from './aggregate.js'

/** How long a link is bad before it is worth an event. */
const DEGRADED_AFTER_MS = 3000

/** A cut makes thousands of links look bad until it is decided who is behind it: they are looked at no more often than this. */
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
  /** Something has changed since the last look. */
  private isStale = false
  /** The last look was put off, and nothing is told until the next one. */
  private waits = false
  private toldList: readonly BadLink[] | undefined

  /** `isInFlux`: who is behind a cut, or back from it, is not known yet. */
  constructor(
    env: Env,
    private readonly isInFlux: () => boolean,
  ) {
    this.env = env
  }

  /** Publishes what has lasted long enough, and what is over. */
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

  /** Those that were told of; the same list until it changes. */
  told(): readonly Pick<BadLink, 'observer' | 'subject'>[] {
    this.toldList ??= [...this.links.values()].filter(({ told }) => told)
    return this.toldList
  }

  /** Those that are bad now, also those not bad for long enough to be told of. */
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
    // In a large cluster that may take longer than a link has to be bad.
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
