/**
 * Who holds whom for what, against what is true. Every protocol tells its opinions here as they change; what comes out are Chen's
 * metrics at three levels. Nodes are numbered from 0.
 *
 * - `link`: an observer's own evidence makes it suspect a subject.
 * - `node`: by the rule of its protocol a node's view misses a member. Each node's view counts, as in Lifeguard's tables.
 * - `cluster`: more than half of the nodes that are well miss it at once.
 *
 * The truth is told by whoever injects the faults. `dead`: right to miss, and wrong ever to see again. `impaired`: alive, but what it says
 * is to be told apart from what others say, and what is said of it is no mistake.
 */
import type { Level } from '../result.js'

export interface Mistakes {
  /** When they were made. */
  readonly atMs: readonly number[]
  /** Of these, by observers that are well. */
  readonly atHealthy: number
  readonly totalMs: number
}

interface Fault {
  readonly subject: number
  /** Of a bad link, the end that should notice; undefined where all should. */
  readonly observer?: number
  readonly sinceMs: number
}

const TRUSTS = -1
const NEVER = Number.POSITIVE_INFINITY

/** The opinions of all nodes at one level, and the mistakes among them. */
class Opinions {
  /** By observer and subject; `TRUSTS`, or since when it does not. */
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

  /** The mistake is over, if it was one; the opinion may stay. */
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
  private readonly opinions: Readonly<Record<Level, Opinions>>
  private readonly dead: Uint8Array
  private readonly impaired: Uint8Array
  private faults: Fault[] = []
  /** When the view of each node last changed, and how often it has. */
  private readonly changedMs: Float64Array
  private readonly changes: Int32Array

  constructor(
    readonly size: number,
    private readonly nowMs: () => number,
  ) {
    const pairs = size * size
    // The cluster has one opinion of each node: they are in the first row.
    this.opinions = { link: new Opinions(pairs), node: new Opinions(pairs), cluster: new Opinions(size) }
    this.dead = new Uint8Array(size)
    this.impaired = new Uint8Array(size)
    this.changedMs = new Float64Array(size).fill(TRUSTS)
    this.changes = new Int32Array(size)
  }

  // --- told by protocols

  suspects(observer: number, subject: number, on: boolean): void {
    this.turn('link', observer, subject, on)
  }

  /** The observer's view holds the subject for gone, or no longer. */
  misses(observer: number, subject: number, on: boolean): void {
    if (!this.turn('node', observer, subject, on)) return
    const nowMs = this.nowMs()
    if (this.changedMs[observer] !== nowMs) this.changes[observer]! += 1
    this.changedMs[observer] = nowMs
    this.poll(subject)
  }

  // --- told by scenarios

  /** From now on mistakes count. */
  reset(): void {
    for (const opinions of Object.values(this.opinions)) opinions.reset(this.nowMs())
    this.faults = []
    this.changes.fill(0)
  }

  impair(node: number): void {
    this.impaired[node] = 1
  }

  /** It has crashed, or is to be treated as if it had. Whoever misses it already was right in time. */
  condemn(subject: number): void {
    const nowMs = this.nowMs()
    if (this.dead[subject] === 1) return
    this.dead[subject] = 1
    this.faults.push({ subject, sinceMs: nowMs })
    for (let observer = 0; observer < this.size; observer++)
      for (const level of ['link', 'node'] as const)
        this.opinions[level].endMistake(observer * this.size + subject, nowMs)
    this.opinions.cluster.endMistake(subject, nowMs)
  }

  /** The observer hears nothing of the subject, which is alive: its own suspicion is right, and nobody is to miss the subject. */
  sever(observer: number, subject: number): void {
    this.faults.push({ subject, observer, sinceMs: this.nowMs() })
  }

  /** A new process takes its place: it trusts everybody, and what was held against its predecessor is not held against it. */
  replace(node: number): void {
    this.dead[node] = 0
    this.faults = this.faults.filter(({ subject }) => subject !== node)
    for (let other = 0; other < this.size; other++)
      for (const level of ['link', 'node'] as const)
        for (const pair of [node * this.size + other, other * this.size + node])
          this.opinions[level].sinceMs[pair] = TRUSTS
    this.opinions.cluster.sinceMs[node] = TRUSTS
  }

  /** Ends what is still wrong, for its duration. */
  finish(): void {
    const nowMs = this.nowMs()
    for (const opinions of Object.values(this.opinions))
      for (let pair = 0; pair < opinions.wrong.length; pair++) opinions.endMistake(pair, nowMs)
  }

  // --- results

  mistakes(level: Level): Mistakes {
    const { mistakesMs: atMs, atHealthy, mistakenMs: totalMs } = this.opinions[level]
    return { atMs, atHealthy, totalMs }
  }

  /**
   * From each fault to its detection for good; `Infinity` where there was none. `link`: by the first observer; `node`: by the first view;
   * `cluster`: by the last view of those that are well.
   */
  detectedAfterMs(level: Level): number[] {
    return this.faults
      .filter(({ observer }) => level === 'link' || observer === undefined)
      .map(({ subject, observer, sinceMs }) => {
        const observers = observer === undefined ? this.well(subject) : [observer]
        const opinions = this.opinions[level === 'link' ? 'link' : 'node']
        const delays = observers.map((at) => {
          const suspectedMs = opinions.sinceMs[at * this.size + subject]!
          return suspectedMs === TRUSTS ? NEVER : Math.max(0, suspectedMs - sinceMs)
        })
        return level === 'cluster' ? Math.max(...delays) : Math.min(...delays)
      })
  }

  /** How often the view of a node that is well has changed, on average. */
  viewChanges(): number {
    const well = this.well(TRUSTS)
    return well.reduce((sum, node) => sum + this.changes[node]!, 0) / well.length
  }

  private well(except: number): number[] {
    return Array.from(this.dead, (_, node) => node).filter(
      (node) => node !== except && this.dead[node] === 0 && this.impaired[node] === 0,
    )
  }

  /** Returns whether the opinion is another now. */
  private turn(level: 'link' | 'node', observer: number, subject: number, on: boolean): boolean {
    const opinions = this.opinions[level]
    const pair = observer * this.size + subject
    if ((opinions.sinceMs[pair] !== TRUSTS) === on || this.dead[observer] === 1 || observer === subject)
      return false
    const nowMs = this.nowMs()
    if (on) {
      const isRight = this.isAtFault(subject) || (level === 'link' && this.isSevered(observer, subject))
      opinions.begin(pair, nowMs, !isRight, this.impaired[observer] === 0)
    } else {
      opinions.endMistake(pair, nowMs)
      opinions.sinceMs[pair] = TRUSTS
    }
    return true
  }

  /** Whether most of those that are well miss the subject now. */
  private poll(subject: number): void {
    const { cluster, node } = this.opinions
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
