/**
 * Whether the referee of `keepReferee` was gone for so long that the others may have founded a cluster without it. A process that is killed cannot
 * say when, so it leaves a sign of life every few seconds.
 */

import type { DowningStrategy } from '../../core/downing/strategy.js'
import { REMEMBERED_REFUSES_MS } from '../../core/founding/founding.js'
import { type Address, formatAddress } from '../../core/model/address.js'
import type { ShellClock } from '../../time/clock.js'

const SIGN_INTERVAL_MS = 2000
/** A process that dies sooner may have lived between two dials, and is gone for the others all the while. */
const NOTICED_AFTER_MS = 10_000
/** The others may not call again in their last moment. */
const REFEREE_AWAY_MS = REMEMBERED_REFUSES_MS - 1000

/** What outlives a process. */
export interface SignOfLife {
  /** Infinite where there is none that can be trusted. Never rejects. */
  ageMs(): Promise<number>
  give(): void
}

export class RefereeAbsence {
  readonly #downing: DowningStrategy
  readonly #clock: ShellClock
  readonly #sign: SignOfLife | undefined
  #presentMs = Number.NEGATIVE_INFINITY
  #isReferee = false
  #isPresent = false
  #timer: { cancel(): void } | undefined

  constructor(downing: DowningStrategy, clock: ShellClock, sign: SignOfLife | undefined) {
    this.#downing = downing
    this.#clock = clock
    this.#sign = sign
  }

  async load(): Promise<void> {
    if (this.#downing.keepsOne === true && this.#sign !== undefined) this.recall(await this.#sign.ageMs())
  }

  /** The last sign of an earlier process is so old. */
  recall(ageMs: number): void {
    this.#presentMs = this.#clock.nowMs() - ageMs
  }

  /** Asked when an incarnation begins; false of any other node. It holds, also across restarts, until the referee is a member again. */
  wasAway(address: Address): boolean {
    const isOld = this.#clock.nowMs() >= this.#presentMs + REFEREE_AWAY_MS
    return this.#isAt(address) && isOld
  }

  listens(address: Address): void {
    this.#isReferee = this.#isAt(address)
    if (this.#isReferee && !this.wasAway(address)) this.#signIn(NOTICED_AFTER_MS)
  }

  entered(): void {
    if (this.#isReferee && !this.#isPresent) this.#giveSigns()
  }

  ended(): void {
    if (this.#isPresent) this.#presentMs = this.#clock.nowMs()
    this.#timer?.cancel()
    this.#isPresent = false
    this.#isReferee = false
  }

  #giveSigns(): void {
    this.#isPresent = true
    this.#sign?.give()
    this.#signIn(SIGN_INTERVAL_MS)
  }

  #signIn(delayMs: number): void {
    this.#timer?.cancel()
    this.#timer = this.#clock.schedule(delayMs, () => this.#giveSigns())
  }

  #isAt(address: Address): boolean {
    const { keepsOne, settings } = this.#downing
    return keepsOne === true && settings?.['address'] === formatAddress(address)
  }
}
