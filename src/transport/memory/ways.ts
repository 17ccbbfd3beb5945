/**
 * The ways between simulated hosts: how long bytes take on them, and what is wrong with them. Streams ask here; whoever injects faults
 * tells it here. Every fault may begin and end at any time, and chance comes from the seed.
 *
 * A node is named by the address it listens on, or is `any`: `cut(a, 'any')` cuts a node off, `loss('any', 'any', 0.01)` is a bad
 * network. Faults are of both ways unless `oneWay` is set: then only of the way from the first to the second.
 */
import { type Address, formatAddress } from '../../core/model/address.js'
import type { Random } from '../../time/random.js'
import type { Clock, Timer } from '../../time/virtual-clock.js'
import type { MemoryHost } from './memory-host.js'
import type { Fabric, Pipe } from './memory-stream.js'
import { ANY, WayTable } from './way-table.js'

export interface LatencyRange {
  /** One way, in milliseconds. */
  readonly minMs: number
  readonly maxMs: number
}

export type End = Address | 'any'

export interface WayOptions {
  /** Default false: both ways. */
  readonly oneWay?: boolean
}

interface Straggling {
  readonly probability: number
  readonly upToMs: number
}

/** What a limited way is busy with. */
interface Limit {
  readonly bytesPerSecond: number
  freeAtMs: number
}

export interface FlapTimes {
  readonly downMs: number
  readonly upMs: number
  /** It has been flapping for so long already. */
  readonly elapsedMs?: number
}

interface Flap {
  readonly a: string
  readonly b: string
  timer: Timer | undefined
}

export abstract class Ways implements Fabric {
  private readonly cuts = new WayTable<true>()
  private readonly flapped = new WayTable<true>()
  /** Until when. */
  private readonly clogs = new WayTable<number>()
  private readonly losses = new WayTable<number>()
  private readonly duplicates = new WayTable<number>()
  private readonly stragglers = new WayTable<Straggling>()
  private readonly limits = new WayTable<Limit>()
  private readonly latencies = new WayTable<LatencyRange>()
  private readonly flaps = new Set<Flap>()
  private readonly held = new Set<Pipe>()

  constructor(
    readonly clock: Clock,
    protected readonly random: Random,
    private readonly latency: LatencyRange,
  ) {}

  /** Connects time out, and what is sent waits for the end of the cut. */
  cut(a: End, b: End, options?: WayOptions): void {
    eachWay(a, b, options, (from, to) => this.cuts.set(from, to, true))
  }

  /** Cuts every way between the two groups. */
  partition(groupA: readonly Address[], groupB: readonly Address[]): void {
    for (const a of groupA) for (const b of groupB) this.cut(a, b)
  }

  /** Cuts and heals a link by turns, beginning with the cut. */
  flap(a: End, b: End, { downMs, upMs, elapsedMs = 0 }: FlapTimes): void {
    const flap: Flap = { a: nameOf(a), b: nameOf(b), timer: undefined }
    this.flaps.add(flap)
    const turn = (down: boolean, forMs = down ? downMs : upMs): void => {
      eachWay(a, b, {}, (from, to) => {
        if (down) this.flapped.set(from, to, true)
        else this.flapped.delete(from, to)
      })
      if (!down) this.releaseHeld()
      flap.timer = this.clock.schedule(forMs, () => turn(!down))
    }
    const phaseMs = elapsedMs % (downMs + upMs)
    if (phaseMs < downMs) turn(true, downMs - phaseMs)
    else flap.timer = this.clock.schedule(downMs + upMs - phaseMs, () => turn(true))
  }

  /** For so long the link takes no bytes further, though connects still pass; then all that waited arrives. */
  clog(a: End, b: End, forMs: number, options?: WayOptions): void {
    const untilMs = this.clock.nowMs() + forMs
    eachWay(a, b, options, (from, to) => this.clogs.set(from, to, untilMs))
    this.clock.schedule(forMs, () => this.releaseHeld())
  }

  /**
   * Loses what travels, with this probability. On a stream that is a silence, for it is sent again only after a timeout, which
   * doubles from 200 ms; then a burst, in order. A connect that is lost times out.
   */
  loss(a: End, b: End, probability: number, options?: WayOptions): void {
    eachWay(a, b, options, (from, to) => this.losses.set(from, to, probability))
  }

  /** Holds a part of what is sent up to so much longer: other streams overtake it, bytes of the same stream never do. */
  reorder(a: End, b: End, probability: number, upToMs: number, options?: WayOptions): void {
    eachWay(a, b, options, (from, to) => this.stragglers.set(from, to, { probability, upToMs }))
  }

  /**
   * With this probability a connect arrives twice, and with it what the dialler said first; nobody is behind the second. So do retries
   * below the dialler: of a proxy, or of TCP when the first segment carries data. Bytes within a stream are never doubled.
   */
  duplicate(a: End, b: End, probability: number, options?: WayOptions): void {
    eachWay(a, b, options, (from, to) => this.duplicates.set(from, to, probability))
  }

  /** A bandwidth, each way, which all streams of the link share. With `any` at an end it is that of the other end's own line. */
  limit(a: End, b: End, bytesPerSecond: number, options?: WayOptions): void {
    eachWay(a, b, options, (from, to) => this.limits.set(from, to, { bytesPerSecond, freeAtMs: 0 }))
  }

  /** Latency of a link instead of the network's; uniform within the range, which is its jitter. No fault: healing leaves it. */
  setLatency(a: End, b: End, latency: LatencyRange, options?: WayOptions): void {
    eachWay(a, b, options, (from, to) => this.latencies.set(from, to, latency))
  }

  /**
   * Ends every fault between the two, both ways. What waited is delivered, in order. With `any`, also what names the other hosts; but
   * a node that was cut off from `any` stays so until that is healed.
   */
  heal(a: End, b: End): void {
    const [nameA, nameB] = [nameOf(a), nameOf(b)]
    for (const flap of this.flaps) {
      const isMeant = isNamed(nameA, flap.a) && isNamed(nameB, flap.b)
      if (!isMeant && !(isNamed(nameB, flap.a) && isNamed(nameA, flap.b))) continue
      flap.timer?.cancel()
      this.flaps.delete(flap)
    }
    const { cuts, flapped, clogs, losses, duplicates, stragglers, limits } = this
    for (const faults of [cuts, flapped, clogs, losses, duplicates, stragglers, limits]) {
      faults.delete(nameA, nameB)
      faults.delete(nameB, nameA)
    }
    this.releaseHeld()
  }

  healAll(): void {
    this.heal('any', 'any')
  }

  // --- asked by streams

  travelMs(from: MemoryHost, to: MemoryHost, bytes: number): number {
    const { minMs, maxMs } = this.latencies.get(from.key, to.key) ?? this.latency
    const travelMs = minMs + this.random() * (maxMs - minMs)
    return travelMs + this.straggleMs(from, to) + this.queueMs(from, to, bytes)
  }

  /** Whether bytes stay where they are until `hold` ends. */
  isHeld(from: MemoryHost, to: MemoryHost): boolean {
    return this.isCut(from, to) || (this.clogs.get(from.key, to.key) ?? 0) > this.clock.nowMs()
  }

  isLost(from: MemoryHost, to: MemoryHost): boolean {
    return this.happens(this.losses, from, to)
  }

  hold(pipe: Pipe): void {
    this.held.add(pipe)
  }

  // --- asked by connects

  protected isCut(from: MemoryHost, to: MemoryHost): boolean {
    return this.cuts.get(from.key, to.key) === true || this.flapped.get(from.key, to.key) === true
  }

  protected isDuplicated(from: MemoryHost, to: MemoryHost): boolean {
    return this.happens(this.duplicates, from, to)
  }

  /** Draws only where there is something to draw for, so that a fault elsewhere does not change a run. */
  private happens(probabilities: WayTable<number>, from: MemoryHost, to: MemoryHost): boolean {
    const probability = probabilities.get(from.key, to.key) ?? 0
    return probability > 0 && this.random() < probability
  }

  private straggleMs(from: MemoryHost, to: MemoryHost): number {
    const straggling = this.stragglers.get(from.key, to.key)
    if (straggling === undefined || this.random() >= straggling.probability) return 0
    return this.random() * straggling.upToMs
  }

  private queueMs(from: MemoryHost, to: MemoryHost, bytes: number): number {
    const limit = this.limits.get(from.key, to.key)
    if (limit === undefined) return 0
    const nowMs = this.clock.nowMs()
    limit.freeAtMs = Math.max(nowMs, limit.freeAtMs) + (bytes / limit.bytesPerSecond) * 1000
    return limit.freeAtMs - nowMs
  }

  private releaseHeld(): void {
    for (const pipe of [...this.held]) {
      if (this.isHeld(pipe.from.host, pipe.to.host)) continue
      this.held.delete(pipe)
      pipe.release()
    }
  }
}

export function nameOf(end: End): string {
  return end === 'any' ? ANY : formatAddress(end)
}

/** Whether the name that somebody gave means this host. */
export function isNamed(wanted: string, name: string): boolean {
  return wanted === ANY || wanted === name
}

function eachWay(
  a: End,
  b: End,
  options: WayOptions | undefined,
  run: (from: string, to: string) => void,
): void {
  run(nameOf(a), nameOf(b))
  if (options?.oneWay !== true) run(nameOf(b), nameOf(a))
}
