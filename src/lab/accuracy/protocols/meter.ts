/**
 * Compares the suspicions that a protocol reports with the faults that a scenario injected, and computes
 * Chen's metrics at three levels:
 * - `link`: one observer suspects a subject on its own evidence;
 * - `node`: one node's view marks the member as failed (each view counts, as in the Lifeguard paper);
 * - `cluster`: a majority of the healthy nodes do so at the same time.
 *
 * A `dead` node must be detected. An `impaired` node is alive, but suspecting it is not a false positive, and
 * its own false positives are excluded from `atHealthy`.
 */
import type { Level } from '../result.js'

export interface FalsePositives {
  /** The start time of each false positive. */
  readonly atMs: readonly number[]
  /** How many came from healthy observers. */
  readonly atHealthy: number
  readonly totalMs: number
}

interface Fault {
  readonly subject: number
  /** For a bad link, the node that should detect it. Undefined if all nodes should. */
  readonly observer?: number
  readonly sinceMs: number
}

/** No cluster reports a stall this soon, so an earlier report belongs to the previous stall. */
const REACTION_MIN_MS = 1000
const TRUSTS = -1
const NEVER = Number.POSITIVE_INFINITY

/** The suspicions and false positives of all nodes at one level. */
class Suspicions {
  /** The start of the suspicion for each observer and subject, or `TRUSTS`. */
  readonly sinceMs: Float64Array
  readonly wrong: Uint8Array
  mistakesMs: number[] = []
  atHealthy = 0
  mistakenMs = 0

  constructor(pairs: number) {
    this.sinceMs = new Float64Array(pairs).fill(TRUSTS)
    this.wrong = new Uint8Array(pairs)
  }

  begin(pair: number, nowMs: number, isMistake: boolean, isHealthy: boolean): void {
    this.sinceMs[pair] = nowMs
    if (!isMistake) return
    this.wrong[pair] = 1
    this.mistakesMs.push(nowMs)
    if (isHealthy) this.atHealthy += 1
  }

  /** Stops counting a suspicion as a false positive. The suspicion itself may continue. */
  endMistake(pair: number, nowMs: number): void {
    if (this.wrong[pair] === 0) return
    this.wrong[pair] = 0
    this.mistakenMs += nowMs - this.sinceMs[pair]!
  }

  reset(nowMs: number): void {
    this.mistakesMs = []
    this.atHealthy = 0
    this.mistakenMs = 0
    for (const [pair, wrong] of this.wrong.entries()) if (wrong === 1) this.sinceMs[pair] = nowMs
  }
}

export class Meter {
  private readonly suspicions: Readonly<Record<Level, Suspicions>>
  private readonly dead: Uint8Array
  private readonly impaired: Uint8Array
  private faults: Fault[] = []
  private stallsMs: number[] = []
  /** When each node's view last changed. */
  private readonly changedMs: Float64Array
  private readonly changes: Int32Array

  constructor(
    readonly size: number,
    private readonly nowMs: () => number,
  ) {
    const pairs = size * size
    // The cluster level has one entry per subject.
    this.suspicions = {
      link: new Suspicions(pairs),
      node: new Suspicions(pairs),
      cluster: new Suspicions(size),
    }
    this.dead = new Uint8Array(size)
    this.impaired = new Uint8Array(size)
    this.changedMs = new Float64Array(size).fill(TRUSTS)
    this.changes = new Int32Array(size)
  }

  // --- called by protocols

  suspects(observer: number, subject: number, on: boolean): void {
    this.turn('link', observer, subject, on)
  }

  /** Records whether the observer's view marks the subject as failed. */
  misses(observer: number, subject: number, on: boolean): void {
    if (!this.turn('node', observer, subject, on)) return
    const nowMs = this.nowMs()
    if (this.changedMs[observer] !== nowMs) this.changes[observer]! += 1
    this.changedMs[observer] = nowMs
    this.poll(subject)
  }

  // --- called by scenarios

  /** Starts the measurement. */
  reset(): void {
    for (const suspicions of Object.values(this.suspicions)) suspicions.reset(this.nowMs())
    this.faults = []
    this.stallsMs = []
    this.changes.fill(0)
  }

  impair(node: number): void {
    this.impaired[node] = 1
  }

  /** Marks the start of a stall, which is taken as the cause of all false positives until the next one. */
  markStall(): void {
    this.stallsMs.push(this.nowMs())
  }

  /** Marks a node as failed. An existing suspicion counts as immediate detection. */
  markFailed(subject: number): void {
    const nowMs = this.nowMs()
    if (this.dead[subject] === 1) return
    this.dead[subject] = 1
    this.faults.push({ subject, sinceMs: nowMs })
    for (let observer = 0; observer < this.size; observer++)
      for (const level of ['link', 'node'] as const)
        this.suspicions[level].endMistake(observer * this.size + subject, nowMs)
    this.suspicions.cluster.endMistake(subject, nowMs)
  }

  /**
   * Marks a link as broken. The observer's own suspicion is then correct, but no view should drop the
   * subject.
   */
  sever(observer: number, subject: number): void {
    this.faults.push({ subject, observer, sinceMs: this.nowMs() })
  }

  /** Clears all suspicions by and about a node that has restarted. */
  replace(node: number): void {
    this.dead[node] = 0
    this.faults = this.faults.filter(({ subject }) => subject !== node)
    for (let other = 0; other < this.size; other++)
      for (const level of ['link', 'node'] as const)
        for (const pair of [node * this.size + other, other * this.size + node]) {
          this.suspicions[level].endMistake(pair, this.nowMs())
          this.suspicions[level].sinceMs[pair] = TRUSTS
        }
    this.suspicions.cluster.sinceMs[node] = TRUSTS
  }

  /** Closes open false positives, so that their duration counts. */
  finish(): void {
    const nowMs = this.nowMs()
    for (const suspicions of Object.values(this.suspicions))
      for (let pair = 0; pair < suspicions.wrong.length; pair++) suspicions.endMistake(pair, nowMs)
  }

  // --- results

  /** Whether the majority currently reports the node as failed. */
  isReported(node: number): boolean {
    return this.suspicions.cluster.sinceMs[node] !== TRUSTS
  }

  mistakes(level: Level): FalsePositives {
    const { mistakesMs: atMs, atHealthy, mistakenMs: totalMs } = this.suspicions[level]
    return { atMs, atHealthy, totalMs }
  }

  /** Filters the start times of false positives, so that each marked stall keeps only its first. */
  oncePerStall(atMs: readonly number[]): number[] {
    const stalls = atMs.map((ms) => this.stallsMs.findLastIndex((startMs) => startMs + REACTION_MIN_MS <= ms))
    return atMs.filter((_, i) => stalls[i] === -1 || stalls[i] !== stalls[i - 1])
  }

  /**
   * Returns the time from each fault to its permanent detection, or `Infinity`. Detection means the first
   * observer (`link`), the first view (`node`) or the last healthy view (`cluster`).
   */
  detectedAfterMs(level: Level): number[] {
    return this.faults
      .filter(({ observer }) => level === 'link' || observer === undefined)
      .map(({ subject, observer, sinceMs }) => {
        const observers = observer === undefined ? this.healthy(subject) : [observer]
        const suspicions = this.suspicions[level === 'link' ? 'link' : 'node']
        const delays = observers.map((at) => {
          const suspectedMs = suspicions.sinceMs[at * this.size + subject]!
          return suspectedMs === TRUSTS ? NEVER : Math.max(0, suspectedMs - sinceMs)
        })
        return level === 'cluster' ? Math.max(...delays) : Math.min(...delays)
      })
  }

  /** Returns the mean number of view changes per healthy node. */
  viewChanges(): number {
    const healthy = this.healthy(TRUSTS)
    return healthy.reduce((sum, node) => sum + this.changes[node]!, 0) / healthy.length
  }

  private healthy(except: number): number[] {
    return Array.from(this.dead, (_, node) => node).filter(
      (node) => node !== except && this.dead[node] === 0 && this.impaired[node] === 0,
    )
  }

  /** Updates a suspicion and returns whether it changed. */
  private turn(level: 'link' | 'node', observer: number, subject: number, on: boolean): boolean {
    const suspicions = this.suspicions[level]
    const pair = observer * this.size + subject
    if ((suspicions.sinceMs[pair] !== TRUSTS) === on || this.dead[observer] === 1 || observer === subject)
      return false
    const nowMs = this.nowMs()
    if (on) {
      const isRight = this.isAtFault(subject) || (level === 'link' && this.isSevered(observer, subject))
      suspicions.begin(pair, nowMs, !isRight, this.impaired[observer] === 0)
    } else {
      suspicions.endMistake(pair, nowMs)
      suspicions.sinceMs[pair] = TRUSTS
    }
    return true
  }

  /** Updates the cluster level from the majority of healthy views. */
  private poll(subject: number): void {
    const { cluster, node } = this.suspicions
    let lead = 0
    for (let observer = 0; observer < this.size; observer++)
      if (observer !== subject && !this.isAtFault(observer))
        lead += node.sinceMs[observer * this.size + subject] === TRUSTS ? -1 : 1
    const on = lead > 0
    if ((cluster.sinceMs[subject] !== TRUSTS) === on) return
    const nowMs = this.nowMs()
    if (on) return cluster.begin(subject, nowMs, !this.isAtFault(subject), true)
    cluster.endMistake(subject, nowMs)
    cluster.sinceMs[subject] = TRUSTS
  }

  private isAtFault(subject: number): boolean {
    return this.dead[subject] === 1 || this.impaired[subject] === 1
  }

  private isSevered(observer: number, subject: number): boolean {
    return this.faults.some((fault) => fault.observer === observer && fault.subject === subject)
  }
}
