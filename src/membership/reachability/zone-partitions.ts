/**
 * Publishes the zone events: `zoneUnreachable`, `zoneReachable`, `zoneLinkDegraded` and `zoneLinkRestored`.
 * Members fail and recover a few at a time, so an event waits briefly if other zones may follow. The events
 * are informational: no decision depends on them.
 */

import type { Uid } from '../../base/address.js'
import { type EffectContext, earliest } from '../context/context.js'
import type { Member } from '../model/model.js'
import { type Zone, type ZonePair, zonesOf } from '../model/zones.js'
import { ZONE_BATCH_MS } from './timing.js'

/** Limit on the zones remembered as unreachable. They outlive the removal of their members. */
const LOST_MAX = 256

/** The parts of the published view from which zone events are derived. */
export interface ZoneInputs {
  members(): readonly Member[]
  /** Returns the links published as degraded; the same list until it changes. */
  badLinks(): readonly { readonly observer: Uid; readonly subject: Uid }[]
}

export class ZonePartitions {
  /** The zones published as unreachable. */
  private readonly lost = new Set<string>()
  private degraded = new Map<string, ZonePair>()
  private lossDueMs: number | undefined
  private recoveryDueMs: number | undefined
  private seen: readonly unknown[] = []

  constructor(
    private readonly context: EffectContext,
    private readonly inputs: ZoneInputs,
  ) {}

  /** The pairs of zones whose link is published as degraded. */
  get degradedPairs(): readonly ZonePair[] {
    return [...this.degraded.values()]
  }

  evaluate(): void {
    const { context, inputs } = this
    const mayHaveEvents =
      context.memberCounts().zoned > 0 && context.publishedStatus.size + inputs.badLinks().length > 0
    if (!context.isMember || (!mayHaveEvents && this.lost.size + this.degraded.size === 0)) {
      this.lossDueMs = undefined
      this.recoveryDueMs = undefined
      return
    }
    const basis = [
      context.currentMembers(),
      context.publishedStatus,
      context.state.rowsVersion,
      inputs.badLinks(),
    ]
    const isDue = context.nowMs >= (this.nextDeadline() ?? Number.POSITIVE_INFINITY)
    if (!isDue && basis.every((value, i) => value === this.seen[i])) return
    this.seen = basis
    const zones = zonesOf(inputs.members())
    this.publishRecoveries(zones)
    this.publishLosses(zones)
    this.publishLinks(zones)
  }

  nextDeadline(): number | undefined {
    return earliest(this.lossDueMs, this.recoveryDueMs)
  }

  private publishLosses(zones: readonly Zone[]): void {
    const { context } = this
    const newlyLost = zones.filter(
      ({ name, reachability }) => reachability === 'unreachable' && !this.lost.has(name),
    )
    this.lossDueMs = newlyLost.length === 0 ? undefined : (this.lossDueMs ?? context.nowMs + ZONE_BATCH_MS)
    if (this.lossDueMs === undefined) return
    // Downing ends the wait: once its members are removed, no zone is left to report.
    const isDowning = newlyLost.some(({ members }) => members.some(({ status }) => status === 'down'))
    if (context.nowMs < this.lossDueMs && !isDowning && this.mayLoseMore(zones)) return
    this.lossDueMs = undefined
    for (const { name } of newlyLost) this.lost.add(name)
    for (const oldest of this.lost) if (this.lost.size > LOST_MAX) this.lost.delete(oldest)
    context.publish({
      type: 'zoneUnreachable',
      zones: newlyLost.map(({ name }) => name),
      from: context.settings.site?.zone,
      members: newlyLost.flatMap(({ members }) => members),
    })
  }

  /** Whether a member of a further remote zone is unreachable, suspected or unconfirmed. */
  private mayLoseMore(zones: readonly Zone[]): boolean {
    const { settings, state, verdicts } = this.context
    const suspected = new Set(
      [...state.rows.values()].flatMap(({ rows }) => rows.map(({ subject }) => subject)),
    )
    const isInDoubt = ({ uid, reachability }: Member): boolean =>
      reachability === 'unreachable' || suspected.has(uid) || !verdicts.confirmed.has(uid)
    return zones.some(
      ({ name, reachability, members }) =>
        name !== settings.site?.zone && reachability !== 'unreachable' && members.some(isInDoubt),
    )
  }

  private publishRecoveries(zones: readonly Zone[]): void {
    const { context } = this
    const known = zones.filter(({ name }) => this.lost.has(name))
    const isReached = ({ status, reachability }: Member) =>
      status !== 'down' && reachability !== 'unreachable'
    const back = known.filter(({ members }) => members.some(isReached)).map(({ name }) => name)
    this.recoveryDueMs = back.length === 0 ? undefined : (this.recoveryDueMs ?? context.nowMs + ZONE_BATCH_MS)
    if (this.recoveryDueMs === undefined) return
    const areAllBack = known.every(({ reachability }) => reachability === 'reachable')
    if (context.nowMs < this.recoveryDueMs && !areAllBack) return
    this.recoveryDueMs = undefined
    for (const name of back) this.lost.delete(name)
    context.publish({ type: 'zoneReachable', zones: back, from: context.settings.site?.zone })
  }

  /**
   * A zone link becomes degraded when all member links in one direction are, and is restored when none is.
   */
  private publishLinks(zones: readonly Zone[]): void {
    const { context } = this
    const zoneOf = (uid: Uid) => context.state.currentMember(uid)?.site?.zone
    const bad = new Set<string>()
    const pairs = new Map<string, ZonePair>()
    for (const { observer, subject } of this.inputs.badLinks()) {
      const [a, b] = [zoneOf(observer), zoneOf(subject)].sort()
      if (a === undefined || b === undefined || a === b) continue
      bad.add(observer + subject)
      pairs.set(`${a}\n${b}`, [a, b])
    }
    const isBadTo = (from: string, to: string): boolean => {
      const subjects = zones.find(({ name }) => name === to)?.members ?? []
      const links = subjects.flatMap(({ uid }) =>
        context.overlay
          .observersOf(uid)
          .flatMap((one) => (zoneOf(one) === from && !context.publishedStatus.has(one) ? one + uid : [])),
      )
      return links.length > 0 && links.every((link) => bad.has(link))
    }
    const before = this.degraded
    this.degraded = new Map(
      [...pairs].filter(([key, [a, b]]) => before.has(key) || isBadTo(a, b) || isBadTo(b, a)),
    )
    for (const [key, pair] of before) {
      if (this.degraded.has(key)) continue
      // If one of the zones became unreachable altogether, the link has not been restored.
      const isLost = zones.some(
        ({ name, reachability }) => pair.includes(name) && reachability === 'unreachable',
      )
      if (isLost) this.degraded.set(key, pair)
      else context.publish({ type: 'zoneLinkRestored', zones: pair })
    }
    for (const [key, pair] of this.degraded)
      if (!before.has(key)) context.publish({ type: 'zoneLinkDegraded', zones: pair })
  }
}
