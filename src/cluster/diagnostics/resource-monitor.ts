/**
 * Reports when disk space or file descriptors run out. The symptoms are misleading: they resemble network
 * failures, and `node:net` silently drops connections that it cannot accept.
 */
import type { ShellClock } from '../../base/time/clock.js'
import type { ShellEvent } from '../events/events.js'
import { durationText } from '../text/duration.js'
import type { Shortage } from './explanation.js'
import type { DescriptorReading, DiskReading, Gauges } from './os-resources.js'

const CHECK_INTERVAL_MS = 5000
/** Rate-limits the checks that failures trigger. */
const CHECK_GAP_MIN_MS = 250
/**
 * A descriptor shortage is remembered for this long. That prevents flapping, and lets an operator see it in
 * `explain` once connections work again.
 */
const OVER_AFTER_MS = 60_000
const DESCRIPTORS_SHARE_MAX = 0.9
/** Below this, the disk counts as full. */
const DISK_FULL_BYTES = 64 * 1024
const MIB = 2 ** 20

export interface WatchedDisk {
  readonly path: string
  /** The free space that a store needs to resume writing after a failure. */
  readonly freeBytesMin: number
  /** Returns the error of the last write, if it failed. */
  fault(): string | undefined
}

export interface ShortageParts {
  readonly gauges: Gauges
  readonly clock: ShellClock
  readonly disk: WatchedDisk | undefined
  readonly publish: (event: ShellEvent) => void
}

type Resource = Shortage['resource']
type Finding = Omit<Shortage, 'resource'>

interface TrackedShortage {
  readonly found: Finding
  readonly seenMs: number
  /** True if the last check found a less severe shortage, or none. */
  readonly hasEased: boolean
}

export class ResourceMonitor {
  readonly #shortages = new Map<Resource, TrackedShortage>()
  #timer: { cancel(): void } | undefined
  #checkedMs = Number.NEGATIVE_INFINITY
  /** Allows one `statfs` at a time, so that a hung disk cannot exhaust the thread pool. */
  #isReadingDisk = false
  /** A write error from when the disk was full. It is ignored once space is available. */
  #faultWhileFull: string | undefined

  constructor(private readonly parts: ShortageParts) {}

  start(): void {
    this.#timer?.cancel()
    this.#timer = this.parts.clock.schedule(CHECK_INTERVAL_MS, () => this.start())
    this.look()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /** Checks now. Also called after a failure that a shortage could explain. */
  look(): void {
    const { clock, gauges, disk } = this.parts
    if (this.#timer === undefined || clock.nowMs() < this.#checkedMs + CHECK_GAP_MIN_MS) return
    this.#checkedMs = clock.nowMs()
    this.#update('descriptors', descriptorShortage(gauges.descriptors()), OVER_AFTER_MS)
    if (disk === undefined || this.#isReadingDisk) return
    this.#isReadingDisk = true
    void gauges.disk(disk.path).then((reading) => {
      this.#isReadingDisk = false
      if (this.#timer !== undefined)
        this.#update('disk', this.#diskShortage(disk, reading), 2 * CHECK_INTERVAL_MS)
    })
  }

  facts(): readonly Shortage[] {
    const nowMs = this.parts.clock.nowMs()
    return [...this.#shortages].map(([resource, { found, seenMs, hasEased }]) => {
      const eased = hasEased ? `better now, but ${durationText(nowMs - seenMs)} ago: ` : ''
      return { resource, isExhausted: found.isExhausted, why: eased + found.why }
    })
  }

  /**
   * Publishes an event when a shortage begins or worsens. An improvement takes effect only `overAfterMs`
   * after the worse state was last seen. The end of a shortage is published then.
   */
  #update(resource: Resource, found: Finding | undefined, overAfterMs: number): void {
    const { clock, publish } = this.parts
    const before = this.#shortages.get(resource)
    const nowMs = clock.nowMs()
    if (
      before !== undefined &&
      severity(found) < severity(before.found) &&
      nowMs < before.seenMs + overAfterMs
    ) {
      this.#shortages.set(resource, { ...before, hasEased: true })
    } else if (found !== undefined) {
      this.#shortages.set(resource, { found, seenMs: nowMs, hasEased: false })
      if (severity(found) > severity(before?.found)) publish({ type: 'shortage', resource, ...found })
    } else if (this.#shortages.delete(resource)) publish({ type: 'shortageOver', resource })
  }

  #diskShortage(
    { path, freeBytesMin, fault: faultOf }: WatchedDisk,
    reading: DiskReading | undefined,
  ): Finding | undefined {
    const fault = faultOf()
    const impact = 'sessions and the directory cannot write, and this node keeps no snapshots'
    if (reading !== undefined && (!reading.hasInodes || reading.freeBytes < freeBytesMin)) {
      this.#faultWhileFull = fault
      const disk = `the disk under ${path}`
      if (!reading.hasInodes)
        return { isExhausted: true, why: `${disk} has no inodes left: ${impact}. Delete files there (df -i)` }
      const remedy = `Free at least ${freeBytesMin / MIB} MiB there`
      if (fault !== undefined || reading.freeBytes < DISK_FULL_BYTES)
        return {
          isExhausted: true,
          why: `${disk} is full: ${impact}. ${remedy}; writes then resume automatically`,
        }
      const free = (reading.freeBytes / MIB).toFixed(1)
      return { isExhausted: false, why: `${disk} is nearly full, ${free} MiB are left. ${remedy}` }
    }
    if (fault === undefined) this.#faultWhileFull = undefined
    if (fault === this.#faultWhileFull || fault === undefined) return undefined
    const remedy = 'Check the file system, quota and permissions; later writes are still attempted'
    return { isExhausted: true, why: `the last write to ${path} has failed: ${fault}. ${remedy}` }
  }
}

function severity(found: Finding | undefined): number {
  return found === undefined ? 0 : found.isExhausted ? 2 : 1
}

function descriptorShortage({ noneLeftIn, open = 0, limit }: DescriptorReading): Finding | undefined {
  const impact = 'it cannot accept or open connections, or open files; existing connections still work'
  const remedy = 'Raise the limit (ulimit -n, LimitNOFILE of systemd), or find what keeps so many open'
  if (noneLeftIn === 'machine')
    return {
      isExhausted: true,
      why: `this machine has no file descriptors left for the node: ${impact}. Raise fs.file-max`,
    }
  if (noneLeftIn === 'process') {
    const of = limit === undefined ? '' : ` of its ${limit}`
    return { isExhausted: true, why: `this process has no file descriptors left${of}: ${impact}. ${remedy}` }
  }
  if (limit === undefined || open < DESCRIPTORS_SHARE_MAX * limit) return undefined
  return { isExhausted: false, why: `this process uses ${open} of its ${limit} file descriptors. ${remedy}` }
}
