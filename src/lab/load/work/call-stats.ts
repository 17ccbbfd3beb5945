/**
 * Aggregates the calls of all processes by flow and time slot. A call that never ends anywhere counts as
 * lost.
 */

import { groupBy } from '../../report/group.js'
import type { CallFigures, Phases, Second, UserFigures } from '../result.js'
import { type Flow, isOneWay, TIMEOUT_MS } from './flows.js'
import { type Calls, noCalls, SLOT_MS, slotOf } from './journal.js'
import { addCounts, type Latencies, percentileMs } from './latencies.js'

/** Extra time for the report of a timed-out call to reach the coordinator. */
const GRACE_MS = 2000
const SLOTS_A_SECOND = 1000 / SLOT_MS

/**
 * On the test's clock. `before` is from `beforeMs` to `fromMs`, `during` until `toMs`, `after` until `endMs`.
 */
export interface Spans {
  readonly beforeMs: number | undefined
  readonly fromMs: number
  readonly toMs: number
  readonly endMs: number
}

/** `during` starts one slot early, because a fault also hits calls in flight. */
export function firstSlotOf({ fromMs }: Spans): number {
  return slotOf(fromMs) - 1
}

interface Counted extends Calls {
  /** Computed on demand, and cleared when more arrivals are added. */
  duplicates?: number | undefined
}

export class CallStats {
  private readonly calls = new Map<string, Counted>()
  private readonly flows: ReadonlyMap<string, Flow>

  /** Names that are not in `flows` come from `context.measure`. */
  constructor(flows: readonly Flow[]) {
    this.flows = new Map(flows.map((flow) => [flow.name, flow]))
  }

  add(more: Calls): void {
    const key = `${more.slot} ${more.flow}`
    const sum: Counted = this.calls.get(key) ?? noCalls(more.flow, more.slot)
    this.calls.set(key, sum)
    for (const name of ['begun', 'done', 'late', 'disordered', 'givenUp'] as const) sum[name] += more[name]
    sum.longestMs = Math.max(sum.longestMs, more.longestMs)
    addCounts(sum.failed, more.failed)
    addCounts(sum.latencies, more.latencies)
    for (const [arrivalKey, numbers] of Object.entries(more.arrivals)) {
      sum.arrivals[arrivalKey] = sum.arrivals[arrivalKey]?.concat(numbers) ?? numbers
      sum.duplicates = undefined
    }
  }

  /** True if a call due before `untilMs` may still complete. `answered` ignores one-way messages. */
  isWaiting(untilMs: number, nowMs: number, which: 'answered' | 'all'): boolean {
    return [...this.calls.values()].some((calls) => {
      if (calls.slot >= slotOf(untilMs) || (which === 'answered' && this.goesOneWay(calls))) return false
      const timeoutMs = this.flows.get(calls.flow)?.timeoutMs ?? TIMEOUT_MS.patient
      return (
        nowMs < (calls.slot + 1) * SLOT_MS + timeoutMs + GRACE_MS && this.unaccounted(calls) > calls.givenUp
      )
    })
  }

  /** Counts the calls during and after the scenario that were late, and those that failed or were lost. */
  affected(spans: Spans): { kind: 'late' | 'failed'; dueMs: number; count: number }[] {
    return [...this.calls.values()]
      .filter(({ slot }) => slot >= firstSlotOf(spans) && slot < slotOf(spans.endMs))
      .flatMap((calls) => [
        { kind: 'late' as const, dueMs: calls.slot * SLOT_MS, count: this.late(calls) },
        {
          kind: 'failed' as const,
          dueMs: calls.slot * SLOT_MS,
          count: total(calls.failed) + this.unaccounted(calls),
        },
      ])
      .filter(({ count }) => count > 0)
  }

  /** Returns undefined without calls. */
  figures(spans: Spans): UserFigures | undefined {
    const { beforeMs, toMs, endMs } = spans
    const [from, to, end] = [firstSlotOf(spans), slotOf(toMs), slotOf(endMs)]
    const first = beforeMs === undefined ? from : Math.min(from, slotOf(beforeMs))
    const all = [...this.calls.values()].filter(({ slot }) => slot >= first && slot < end)
    if (all.length === 0) return undefined
    const phasesOf = (calls: readonly Counted[]): Phases => {
      const within = (a: number, b: number): CallFigures =>
        this.sumOf(
          calls.filter(({ slot }) => slot >= a && slot < b),
          b - a,
        )
      return {
        ...(first < from && { before: within(first, from) }),
        during: within(from, to),
        after: within(to, end),
      }
    }
    const affected = all.filter(
      (calls) => calls.slot >= from && calls.late + total(calls.failed) + this.unaccounted(calls) > 0,
    )
    return {
      noticedMs: new Set(affected.map(({ slot }) => slot)).size * SLOT_MS,
      ...phasesOf(all),
      flows: Object.fromEntries(
        [...groupBy(all, ({ flow }) => flow)]
          .sort(([a], [b]) => a.localeCompare(b, 'en'))
          .map(([name, calls]) => [name, phasesOf(calls)]),
      ),
      seconds: [...groupBy(all, ({ slot }) => Math.floor((slot - from) / SLOTS_A_SECOND))]
        .map(([second, calls]) => secondOf(second, this.sumOf(calls, SLOTS_A_SECOND)))
        .sort((a, b) => a.second - b.second),
      duringMs: (to - from) * SLOT_MS,
    }
  }

  forgetBefore(atMs: number): void {
    for (const [key, { slot }] of this.calls) if (slot < slotOf(atMs)) this.calls.delete(key)
  }

  private sumOf(all: readonly Counted[], slots: number): CallFigures {
    const sum = (of: (calls: Counted) => number): number => all.reduce((total, calls) => total + of(calls), 0)
    const why: Record<string, number> = {}
    const latencies: Latencies = {}
    for (const calls of all) {
      addCounts(why, calls.failed)
      addCounts(latencies, calls.latencies)
      const lost = this.unaccounted(calls)
      if (lost > 0) addCounts(why, { [this.goesOneWay(calls) ? 'neverArrived' : 'neverEnded']: lost })
    }
    const calls = sum(({ begun }) => begun)
    const maxMs = Math.round(100 * all.reduce((most, { longestMs }) => Math.max(most, longestMs), 0)) / 100
    const percentile = (share: number): number | null => {
      const ms = percentileMs(latencies, share)
      // A histogram bucket can round up beyond the exact maximum.
      return ms === null ? null : Math.min(ms, maxMs)
    }
    return {
      calls,
      perSecond: Math.round((10 * calls * SLOTS_A_SECOND) / Math.max(1, slots)) / 10,
      late: sum((calls) => this.late(calls)),
      failed: sum(({ failed }) => total(failed)),
      lost: sum((calls) => this.unaccounted(calls)),
      duplicates: sum(duplicatesOf),
      disordered: sum(({ disordered }) => disordered),
      p50Ms: percentile(0.5),
      p90Ms: percentile(0.9),
      p99Ms: percentile(0.99),
      p999Ms: percentile(0.999),
      maxMs,
      why,
    }
  }

  private late(calls: Counted): number {
    return Math.min(calls.late, this.completed(calls))
  }

  /** Subtracts duplicates, so that they cannot hide lost messages. */
  private completed(calls: Counted): number {
    return calls.done - (this.goesOneWay(calls) ? duplicatesOf(calls) : 0)
  }

  private unaccounted(calls: Counted): number {
    return Math.max(0, calls.begun - this.completed(calls) - total(calls.failed))
  }

  private goesOneWay(calls: Calls): boolean {
    const flow = this.flows.get(calls.flow)
    return flow !== undefined && isOneWay(flow)
  }
}

function duplicatesOf(calls: Counted): number {
  calls.duplicates ??= Object.values(calls.arrivals).reduce(
    (sum, numbers) => sum + numbers.length - new Set(numbers).size,
    0,
  )
  return calls.duplicates
}

function secondOf(second: number, { calls, late, failed, lost, p50Ms, p99Ms }: CallFigures): Second {
  return { second, calls, late, failed, lost, p50Ms, p99Ms }
}

function total(counts: Readonly<Record<string, number>>): number {
  return Object.values(counts).reduce((sum, count) => sum + count, 0)
}
