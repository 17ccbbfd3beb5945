/**
 * Whether this node can be sure that its units are its own. The membership counts no time in which this process stood still, or was late. So a node that is late
 * again and again may take itself for a member when others have long removed it, and have its units. Here that time is added up, by the node's own
 * clock. While it is short nobody can have them. From then on nothing is kept and nothing is answered before another member has given its word,
 * and without one the units are stopped.
 */
import { OneTimer, type ShellClock } from '../../../time/clock.js'

const TICK_MS = 500
/** Asked for from so much lost time on. */
const ASKS_FROM_MS = 1000
/** Of the time that was not lost, so much makes up for some that was: now and then everybody is late. */
const FORGIVEN = 0.02
/** How long after that limit a word may take, by this node's own clock. */
const PATIENCE_MS = 3000

export interface CertaintyPorts {
  readonly clock: ShellClock
  /** Resolves when another member has said that this node is one: true; false where nobody has. Never rejects. */
  ask(): Promise<boolean>
  /** No word has come: others may have the units. */
  lost(): void
}

export class Certainty {
  readonly #ports: CertaintyPorts
  readonly #limitMs: number
  readonly #timer: OneTimer
  #lostMs = 0
  #dueMs: number | undefined
  #sinceMs: number | undefined
  #isAsking = false
  /** A word was asked for in good time, and has not come: the patience is spent. */
  #wasInVain = false
  #waiting: (() => void)[] = []

  /** `limitMs`: how much time may be lost before others can have what runs here. */
  constructor(ports: CertaintyPorts, limitMs: number) {
    this.#ports = ports
    this.#limitMs = limitMs
    this.#timer = new OneTimer(ports.clock, () => this.#turn())
  }

  /** From when something runs here. Idempotent. */
  begin(): void {
    if (this.#dueMs !== undefined) return
    // Where all have stood still nobody could give another its word, ever.
    this.#lostMs = 0
    this.#sinceMs = undefined
    this.#arm()
  }

  /** Nothing runs here. */
  end(): void {
    this.#dueMs = undefined
    this.#timer.arm(undefined)
    this.release()
  }

  /** Also in the first moment after a pause, when no timer has run yet. */
  get isSure(): boolean {
    if (this.#dueMs === undefined) return true
    return this.#lostMs + Math.max(0, this.#ports.clock.nowMs() - this.#dueMs) < this.#limitMs
  }

  /** Resolves when that may have changed. */
  async change(): Promise<void> {
    await new Promise<void>((resolve) => void this.#waiting.push(resolve))
  }

  #arm(): void {
    this.#dueMs = this.#ports.clock.nowMs() + TICK_MS
    this.#timer.arm(this.#dueMs)
  }

  #turn(): void {
    const nowMs = this.#ports.clock.nowMs()
    const lateMs = Math.max(0, nowMs - (this.#dueMs ?? nowMs))
    this.#lostMs = Math.max(0, this.#lostMs + lateMs - FORGIVEN * TICK_MS)
    this.#arm()
    if (this.#lostMs >= ASKS_FROM_MS && !this.#isAsking) void this.#ask(this.#lostMs)
    if (this.#lostMs < this.#limitMs) this.#sinceMs = undefined
    else this.#sinceMs ??= nowMs
    if (this.#lostMs < ASKS_FROM_MS) this.#wasInVain = false
    if (this.#sinceMs !== undefined && (this.#wasInVain || nowMs >= this.#sinceMs + PATIENCE_MS)) {
      this.#wasInVain = false
      this.#sinceMs = nowMs
      this.#ports.lost()
    }
    this.release()
  }

  /** The word covers what was lost before the question. */
  async #ask(lostMs: number): Promise<void> {
    this.#isAsking = true
    const isMember = await this.#ports.ask()
    this.#isAsking = false
    if (isMember || this.isSure) this.#wasInVain = !isMember
    if (!isMember) return
    this.#lostMs = Math.max(0, this.#lostMs - lostMs)
    // The next tick may be late again: its patience begins anew.
    if (this.isSure) this.#sinceMs = undefined
    this.release()
  }

  /** Lets those look again that wait for a change. */
  release(): void {
    for (const resolve of this.#waiting.splice(0)) resolve()
  }
}
