/**
 * Latency and fault injection for the links between simulated hosts. Faults can start and end at any time,
 * and all randomness comes from the seed.
 *
 * A node is identified by its listen address or by `any`: `cut(a, 'any')` isolates a node, and `loss('any',
 * 'any', 0.01)` makes the whole network lossy.
 */
import { type Address, formatAddress } from '../../base/address.js'
import type { Random } from '../../base/time/random.js'
import type { Clock, Timer } from '../../base/time/virtual-clock.js'
import type { MemoryHost } from './memory-host.js'
import type { Fabric, Pipe, Retransmitter } from './memory-stream.js'

export interface LatencyRange {
  /** One way, in milliseconds. */
  readonly minMs: number
  readonly maxMs: number
}

export type End = Address | 'any'

export interface WayOptions {
  /** Affects only traffic from the first node to the second. Default false. */
  readonly oneWay?: boolean
}

interface Straggling {
  readonly probability: number
  readonly upToMs: number
}

/** A bandwidth limit, and the time at which the link's queue is empty. */
interface Limit {
  readonly bytesPerSecond: number
  freeAtMs: number
}

export interface FlapTimes {
  readonly downMs: number
  readonly upMs: number
  /** Starts this far into the cycle. */
  readonly elapsedMs?: number
}

interface Flap {
  readonly a: string
  readonly b: string
  timer: Timer | undefined
}

export abstract class LinkFaults implements Fabric {
  retransmitter: Retransmitter | undefined
  private readonly cuts = new LinkTable<true>()
  private readonly flapped = new LinkTable<true>()
  /** The end time of each clog. */
  private readonly clogs = new LinkTable<number>()
  private readonly losses = new LinkTable<number>()
  private readonly duplicates = new LinkTable<number>()
  private readonly stragglers = new LinkTable<Straggling>()
  private readonly limits = new LinkTable<Limit>()
  private readonly latencies = new LinkTable<LatencyRange>()
  private readonly flaps = new Set<Flap>()
  private readonly held = new Set<Pipe>()

  constructor(
    readonly clock: Clock,
    protected readonly random: Random,
    private readonly latency: LatencyRange,
  ) {}

  /** Partitions the link. Connects time out, and sent data waits until the link heals. */
  cut(a: End, b: End, options?: WayOptions): void {
    eachDirection(a, b, options, (from, to) => this.cuts.set(from, to, true))
  }

  /** Cuts every link between the two groups. */
  partition(groupA: readonly Address[], groupB: readonly Address[]): void {
    for (const a of groupA) for (const b of groupB) this.cut(a, b)
  }

  /** Alternately cuts and heals a link, starting with a cut. */
  flap(a: End, b: End, { downMs, upMs, elapsedMs = 0 }: FlapTimes): void {
    const flap: Flap = { a: nameOf(a), b: nameOf(b), timer: undefined }
    this.flaps.add(flap)
    const turn = (down: boolean, forMs = down ? downMs : upMs): void => {
      eachDirection(a, b, {}, (from, to) => {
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

  /** Holds back data for `forMs` and then delivers it. Connects still succeed. */
  clog(a: End, b: End, forMs: number, options?: WayOptions): void {
    const untilMs = this.clock.nowMs() + forMs
    eachDirection(a, b, options, (from, to) => this.clogs.set(from, to, untilMs))
    this.clock.schedule(forMs, () => this.releaseHeld())
  }

  /**
   * Drops packets with this probability. A stream stalls for a retransmission timeout, which doubles from 200
   * ms, and then delivers in order. A lost connect times out.
   */
  loss(a: End, b: End, probability: number, options?: WayOptions): void {
    eachDirection(a, b, options, (from, to) => this.losses.set(from, to, probability))
  }

  /** Delays some segments by up to `upToMs`. This reorders data across streams, never within one. */
  reorder(a: End, b: End, probability: number, upToMs: number, options?: WayOptions): void {
    eachDirection(a, b, options, (from, to) => this.stragglers.set(from, to, { probability, upToMs }))
  }

  /**
   * Duplicates a connect and its first data with this probability, as a retrying proxy or TCP Fast Open can.
   * The duplicate has no live dialler. Bytes within a stream are never duplicated.
   */
  duplicate(a: End, b: End, probability: number, options?: WayOptions): void {
    eachDirection(a, b, options, (from, to) => this.duplicates.set(from, to, probability))
  }

  /**
   * Limits the bandwidth per direction, shared by all streams. With `any`, it limits the other node's total.
   */
  limit(a: End, b: End, bytesPerSecond: number, options?: WayOptions): void {
    eachDirection(a, b, options, (from, to) => this.limits.set(from, to, { bytesPerSecond, freeAtMs: 0 }))
  }

  /** Overrides a link's latency, drawn uniformly from the range. `heal` does not reset it. */
  setLatency(a: End, b: End, latency: LatencyRange, options?: WayOptions): void {
    eachDirection(a, b, options, (from, to) => this.latencies.set(from, to, latency))
  }

  /**
   * Removes all faults between the two, in both directions, and delivers held data in order. `any` also
   * matches faults of specific hosts. A fault that was set with `any` must be healed with `any`.
   */
  heal(a: End, b: End): void {
    const [nameA, nameB] = [nameOf(a), nameOf(b)]
    for (const flap of this.flaps) {
      const matches = isNamed(nameA, flap.a) && isNamed(nameB, flap.b)
      if (!matches && !(isNamed(nameB, flap.a) && isNamed(nameA, flap.b))) continue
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

  // --- Used by streams

  travelMs(from: MemoryHost, to: MemoryHost, bytes: number): number {
    const { minMs, maxMs } = this.latencies.get(from.key, to.key) ?? this.latency
    const travelMs = minMs + this.random() * (maxMs - minMs)
    return travelMs + this.straggleMs(from, to) + this.queueMs(from, to, bytes)
  }

  isHeld(from: MemoryHost, to: MemoryHost): boolean {
    return this.isCut(from, to) || (this.clogs.get(from.key, to.key) ?? 0) > this.clock.nowMs()
  }

  isLost(from: MemoryHost, to: MemoryHost): boolean {
    return this.happens(this.losses, from, to)
  }

  hold(pipe: Pipe): void {
    this.held.add(pipe)
  }

  // --- Used by connects

  protected isCut(from: MemoryHost, to: MemoryHost): boolean {
    return this.cuts.get(from.key, to.key) === true || this.flapped.get(from.key, to.key) === true
  }

  protected isDuplicated(from: MemoryHost, to: MemoryHost): boolean {
    return this.happens(this.duplicates, from, to)
  }

  /** Draws a random number only on an affected link, so that other links do not shift the sequence. */
  private happens(probabilities: LinkTable<number>, from: MemoryHost, to: MemoryHost): boolean {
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

/** Whether the pattern `wanted`, a host name or `ANY`, matches `name`. */
export function isNamed(wanted: string, name: string): boolean {
  return wanted === ANY || wanted === name
}

function eachDirection(
  a: End,
  b: End,
  options: WayOptions | undefined,
  run: (from: string, to: string) => void,
): void {
  run(nameOf(a), nameOf(b))
  if (options?.oneWay !== true) run(nameOf(b), nameOf(a))
}

/** The wildcard host. */
const ANY = '*'

/** Maps directed links between `host:port` names to values. The most specific matching entry wins. */
class LinkTable<V> {
  private readonly links = new Map<string, Map<string, V>>()

  get(from: string, to: string): V | undefined {
    if (this.links.size === 0) return undefined
    return this.at(from, to) ?? this.at(from, ANY) ?? this.at(ANY, to) ?? this.at(ANY, ANY)
  }

  set(from: string, to: string, value: V): void {
    const known = this.links.get(from)
    if (known === undefined) this.links.set(from, new Map([[to, value]]))
    else known.set(to, value)
  }

  /** Deletes entries. `ANY` also matches entries for specific hosts. */
  delete(from: string, to: string): void {
    for (const [key, links] of from === ANY ? [...this.links] : [[from, this.links.get(from)] as const]) {
      if (to === ANY) links?.clear()
      else links?.delete(to)
      if (links?.size === 0) this.links.delete(key)
    }
  }

  private at(from: string, to: string): V | undefined {
    return this.links.get(from)?.get(to)
  }
}
