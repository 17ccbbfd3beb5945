/**
 * Publishes the zone events: `zoneUnreachable`, `zoneReachable`, `zoneLinkDegraded` and `zoneLinkRestored`.
 * Members fail and recover a few at a time, so an event waits briefly if other zones may follow. The events
 * are informational: no decision depends on them.
 */

import { type Env, earliest } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { Member } from '../model/model.js'
import { type Zone, type ZonePair, zonesOf } from '../model/zones.js'

/**
 * How long a zone event waits for further zones. Observers detect a partition within one heartbeat of each
 * other, and a roll call finds the rest.
 */
const GATHER_MS = 2500

/** Limit on the zones remembered as unreachable. They outlive the removal of their members. */
const LOST_MAX = 256

/** The parts of the published view from which zone events are derived. */
export interface ZoneSight {
  members(): readonly Member[]
  /** Returns the links published as degraded; the same list until it changes. */
  badLinks(): readonly { readonly observer: Uid; readonly subject: Uid }[]
}

export class ZoneCuts {
  /** The zones published as unreachable. */
  private readonly lost = new Set<string>()
  private apart = new Map<string, ZonePair>()
  private losingMs: number | undefined
  private returningMs: number | undefined
  private seen: readonly unknown[] = []

  constructor(
    private readonly env: Env,
    private readonly sight: ZoneSight,
  ) {}

  /** The pairs of zones whose link is published as degraded. */
  get pairsApart(): readonly ZonePair[] {
    return [...this.apart.values()]
  }

  settle(): void {
    const { env, sight } = this
    const mayBeNews = env.census().zoned > 0 && env.told.size + sight.badLinks().length > 0
    if (!env.isMember || (!mayBeNews && this.lost.size + this.apart.size === 0)) {
      this.losingMs = undefined
      this.returningMs = undefined
      return
    }
    const basis = [env.living(), env.told, env.state.rowsVersion, sight.badLinks()]
    const isDue = env.nowMs >= (this.nextDeadline() ?? Number.POSITIVE_INFINITY)
    if (!isDue && basis.every((value, i) => value === this.seen[i])) return
    this.seen = basis
    const zones = zonesOf(sight.members())
    this.tellReturns(zones)
    this.tellLosses(zones)
    this.tellLinks(zones)
  }

  nextDeadline(): number | undefined {
    return earliest(this.losingMs, this.returningMs)
  }

  private tellLosses(zones: readonly Zone[]): void {
    const { env } = this
    const news = zones.filter(
      ({ name, reachability }) => reachability === 'unreachable' && !this.lost.has(name),
    )
    this.losingMs = news.length === 0 ? undefined : (this.losingMs ?? env.nowMs + GATHER_MS)
    if (this.losingMs === undefined || (env.nowMs < this.losingMs && this.mayLoseMore(zones))) return
    this.losingMs = undefined
    for (const { name } of news) this.lost.add(name)
    for (const oldest of this.lost) if (this.lost.size > LOST_MAX) this.lost.delete(oldest)
    env.publish({
      type: 'zoneUnreachable',
      zones: news.map(({ name }) => name),
      from: env.settings.site?.zone,
      members: news.flatMap(({ members }) => members),
    })
  }

  /** Whether a member of a further remote zone is unreachable, suspected or unconfirmed. */
  private mayLoseMore(zones: readonly Zone[]): boolean {
    const { settings, state, verdicts } = this.env
    const accused = new Set(
      [...state.rows.values()].flatMap(({ rows }) => rows.map(({ subject }) => subject)),
    )
    const isInDoubt = ({ uid, reachability }: Member): boolean =>
      reachability === 'unreachable' || accused.has(uid) || !verdicts.confirmed.has(uid)
    return zones.some(
      ({ name, reachability, members }) =>
        name !== settings.site?.zone && reachability !== 'unreachable' && members.some(isInDoubt),
    )
  }

  private tellReturns(zones: readonly Zone[]): void {
    const { env } = this
    const known = zones.filter(({ name }) => this.lost.has(name))
    const isReached = ({ status, reachability }: Member) =>
      status !== 'down' && reachability !== 'unreachable'
    const back = known.filter(({ members }) => members.some(isReached)).map(({ name }) => name)
    this.returningMs = back.length === 0 ? undefined : (this.returningMs ?? env.nowMs + GATHER_MS)
    if (this.returningMs === undefined) return
    const areAllBack = known.every(({ reachability }) => reachability === 'reachable')
    if (env.nowMs < this.returningMs && !areAllBack) return
    this.returningMs = undefined
    for (const name of back) this.lost.delete(name)
    env.publish({ type: 'zoneReachable', zones: back, from: env.settings.site?.zone })
  }

  /**
   * A zone link becomes degraded when all member links in one direction are, and is restored when none is.
   */
  private tellLinks(zones: readonly Zone[]): void {
    const { env } = this
    const zoneOf = (uid: Uid) => env.state.living(uid)?.site?.zone
    const bad = new Set<string>()
    const pairs = new Map<string, ZonePair>()
    for (const { observer, subject } of this.sight.badLinks()) {
      const [a, b] = [zoneOf(observer), zoneOf(subject)].sort()
      if (a === undefined || b === undefined || a === b) continue
      bad.add(observer + subject)
      pairs.set(`${a}\n${b}`, [a, b])
    }
    const isBadTo = (from: string, to: string): boolean => {
      const subjects = zones.find(({ name }) => name === to)?.members ?? []
      const links = subjects.flatMap(({ uid }) =>
        env.overlay
          .observersOf(uid)
          .flatMap((one) => (zoneOf(one) === from && !env.told.has(one) ? one + uid : [])),
      )
      return links.length > 0 && links.every((link) => bad.has(link))
    }
    const before = this.apart
    this.apart = new Map(
      [...pairs].filter(([key, [a, b]]) => before.has(key) || isBadTo(a, b) || isBadTo(b, a)),
    )
    for (const [key, pair] of before) {
      if (this.apart.has(key)) continue
      // If one of the zones became unreachable altogether, the link has not been restored.
      const isLost = zones.some(
        ({ name, reachability }) => pair.includes(name) && reachability === 'unreachable',
      )
      if (isLost) this.apart.set(key, pair)
      else env.publish({ type: 'zoneLinkRestored', zones: pair })
    }
    for (const [key, pair] of this.apart)
      if (!before.has(key)) env.publish({ type: 'zoneLinkDegraded', zones: pair })
  }
}
