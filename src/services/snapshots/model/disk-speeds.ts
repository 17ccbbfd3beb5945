/**
 * Decides which disks are much slower than their peers (P2 in docs/internals/rules.md). It is pure.
 *
 * A disk is judged by the time that its own member has waited for it. Its peers set the standard with the whole
 * time of their writes. So a long network path or a busy event loop can raise the standard, but makes no disk slow.
 */
import type { Uid } from '../../../base/address.js'
import { SNAPSHOT_LIMITS } from '../limits.js'

/** The times of one write, or their means. */
export interface WriteTimes {
  /** How long the disk's member has waited for the disk. 0 if the member does not report it. */
  readonly diskMs: number
  /** From the request to the reply. */
  readonly totalMs: number
  /** The lowest `totalMs` among the disks that have stored the same save. */
  readonly fastestMs: number
}

/**
 * - `slow`: most of the last periods were slow, including the latest.
 * - `suspect`: the same holds if the disks that have no measurements are fast.
 * - `unsteady`: some periods were slow.
 * - `recovering`: the same, but the latest was not.
 * - `normal`: none was.
 */
export type Speed = 'slow' | 'suspect' | 'unsteady' | 'recovering' | 'normal'

interface Measured {
  /** The sums of the current period. */
  sums: { count: number; diskMs: number; totalMs: number; fastestMs: number }
  /** The means of the last periods, oldest first. */
  readonly periods: WriteTimes[]
  periodEndedMs: number
}

export class DiskSpeeds {
  readonly #disks = new Map<Uid, Measured>()

  /** Returns true if this write ends a period of the disk. Only then can `speedOf` learn something new. */
  record(uid: Uid, nowMs: number, { diskMs, totalMs, fastestMs }: WriteTimes): boolean {
    const disk = this.#disks.get(uid) ?? this.#add(uid)
    const { sums, periods } = disk
    sums.count += 1
    sums.diskMs += diskMs
    sums.totalMs += totalMs
    sums.fastestMs += fastestMs
    if (nowMs < disk.periodEndedMs + SNAPSHOT_LIMITS.speedPeriodMs) return false
    const { count } = sums
    periods.push({
      diskMs: sums.diskMs / count,
      totalMs: sums.totalMs / count,
      fastestMs: sums.fastestMs / count,
    })
    if (periods.length > SNAPSHOT_LIMITS.speedPeriods) periods.shift()
    disk.sums = noSums()
    disk.periodEndedMs = nowMs
    return true
  }

  /** `members` is the size of the cluster. */
  speedOf(uid: Uid, nowMs: number, members: number): Speed {
    const periods = this.#disks.get(uid)?.periods ?? []
    // An optimisation: this check reads no other disk, and all healthy disks pass it.
    if (!periods.some((period) => isSlow(period, 0))) return 'normal'
    const usual = this.#usualTimes(nowMs)
    // An owner of one unit knows three disks. If two are slow, only their replacements can show what is usual.
    const unknown = Math.max(0, Math.min(SNAPSHOT_LIMITS.copies, members - usual.length))
    const hopedMs = lowerMedian([...usual, ...Array<number>(unknown).fill(Math.min(...usual))])
    const slowCount = (medianMs: number) => periods.filter((period) => isSlow(period, medianMs)).length
    const isMostlySlow = (medianMs: number) => 2 * slowCount(medianMs) > SNAPSHOT_LIMITS.speedPeriods
    if (slowCount(hopedMs) === 0) return 'normal'
    if (!isSlow(periods.at(-1)!, hopedMs)) return 'recovering'
    if (isMostlySlow(lowerMedian(usual))) return 'slow'
    return isMostlySlow(hopedMs) ? 'suspect' : 'unsteady'
  }

  /** True if the disk has stored a write recently. */
  isInUse(uid: Uid, nowMs: number): boolean {
    const disk = this.#disks.get(uid)
    return disk !== undefined && nowMs - disk.periodEndedMs < SNAPSHOT_LIMITS.speedKnownMs
  }

  forget(uid: Uid): void {
    this.#disks.delete(uid)
  }

  clear(): void {
    this.#disks.clear()
  }

  /** The usual `totalMs` of each disk in recent use. A rise counts at once, because all disks may slow down together. */
  #usualTimes(nowMs: number): number[] {
    return [...this.#disks]
      .filter(([uid]) => this.isInUse(uid, nowMs))
      .map(([, { periods }]) =>
        Math.max(periods.at(-1)!.totalMs, lowerMedian(periods.map(({ totalMs }) => totalMs))),
      )
  }

  #add(uid: Uid): Measured {
    const disk = { sums: noSums(), periods: [], periodEndedMs: Number.NEGATIVE_INFINITY }
    this.#disks.set(uid, disk)
    return disk
  }
}

/** The comparison within the same saves allows for their size, and the median for one unusually fast disk. */
function isSlow({ diskMs, fastestMs }: WriteTimes, medianMs: number): boolean {
  return diskMs > SNAPSHOT_LIMITS.slowFactor * Math.max(fastestMs, medianMs) + SNAPSHOT_LIMITS.slowMarginMs
}

function lowerMedian(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1]!
}

function noSums(): Measured['sums'] {
  return { count: 0, diskMs: 0, totalMs: 0, fastestMs: 0 }
}
