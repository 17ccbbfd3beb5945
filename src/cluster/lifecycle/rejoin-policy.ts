/** Decides whether a node rejoins after an incarnation has ended, when, and with which uid. */
import type { Address, Uid } from '../../core/model/address.js'
import type { JoinRefusal } from '../../core/model/model.js'
import { backoffMs } from '../../time/delays.js'
import type { Ending } from './incarnation.js'
import { refusalOf } from './join-failure.js'

export interface Rejoin {
  readonly delayMs: number
  /** The next uid must exceed this one. */
  readonly above?: Uid | undefined
  /** The next uid is drawn as if the clock were this far ahead. */
  readonly aheadMs?: number | undefined
  /** Addresses to ask before the seeds. */
  readonly firstSeeds: readonly Address[]
}

/** The membership history of this process. */
export interface Past {
  /** How long it was a member; undefined if it never was. */
  readonly memberForMs: number | undefined
  /** Some incarnation of this node was a member. */
  readonly hasJoined: boolean
}

const DELAY_MIN_MS = 500
const DELAY_MAX_MS = 30_000
/** A membership of this length resets the back-off. */
const BACKOFF_RESET_MS = 30_000
/** Several redraws may be needed, because each member may know a higher uid than the previous one. */
const REDRAWS_MAX = 16
/** Members of 0.1.0 do not report the uid to exceed, so try clock errors of an hour, a day and a month. */
const AHEAD_MS = [3_600_000, 86_400_000, 31 * 86_400_000] as const
/** Refusals that persist until the configuration changes or another node stops. */
const FINAL: ReadonlySet<JoinRefusal | undefined> = new Set<JoinRefusal>([
  'duplicateNodeId',
  'notTheOwner',
  'incompatibleConfiguration',
])
/** Refusals that a higher uid overcomes. */
const PAST: ReadonlySet<JoinRefusal | undefined> = new Set<JoinRefusal>([
  'olderIncarnation',
  'removedIncarnation',
])
/**
 * The node closes only after this many `FINAL` refusals, because the previous incarnation may briefly look
 * like a duplicate.
 */
const FINAL_AFTER = 4

export class RejoinPolicy {
  readonly #rejoins: boolean
  readonly #random: () => number
  /** Attempts since the back-off was reset. */
  #attempts = 0
  #redraws = 0
  #refusals = 0
  /** The cluster that this node was last sent to, until it has joined. */
  #sentTo: Pick<Rejoin, 'firstSeeds'> = { firstSeeds: [] }

  /** `rejoins` is the option `rejoin`: also rejoin after being downed or quarantined. */
  constructor(rejoins: boolean, random: () => number) {
    this.#rejoins = rejoins
    this.#random = random
  }

  /** Returns undefined if the node is to close. */
  after(ending: Ending, past: Past): Rejoin | undefined {
    const { reason, detail, next } = ending
    if (past.memberForMs !== undefined) this.#joined(past.memberForMs)
    if (reason === 'left' || ending.isFault === true) return undefined
    if (next?.seeds !== undefined) this.#sentTo = { firstSeeds: next.seeds }
    if (reason === 'joinRefused' && PAST.has(refusalOf(detail))) {
      const draw = this.#redraw(next?.above)
      if (draw !== undefined) return { delayMs: 0, ...draw, ...this.#sentTo }
    }
    const isLost = reason === 'downed' || reason === 'quarantined'
    // The node was weakly up, and its cluster disappeared.
    const isLeft = reason === 'joinTimeout' && past.memberForMs !== undefined
    const shouldRejoin = reason === 'yielded' || (this.#rejoins && (isLost || isLeft))
    if (!shouldRejoin && !past.hasJoined) return undefined
    // A member was closed by the user, or removed while `rejoin` is off.
    if (!shouldRejoin && past.memberForMs !== undefined) return undefined
    if (reason === 'joinRefused' && this.#isFinal(refusalOf(detail))) return undefined
    const delayMs = this.#delayMs()
    this.#attempts += 1
    return { delayMs, above: next?.above, ...this.#sentTo }
  }

  #joined(memberForMs: number): void {
    this.#redraws = 0
    this.#refusals = 0
    this.#sentTo = { firstSeeds: [] }
    if (memberForMs >= BACKOFF_RESET_MS) this.#attempts = 0
  }

  #redraw(above: Uid | undefined): Pick<Rejoin, 'above' | 'aheadMs'> | undefined {
    const aheadMs = AHEAD_MS[this.#redraws]
    this.#redraws += 1
    if (above !== undefined) return this.#redraws <= REDRAWS_MAX ? { above } : undefined
    return aheadMs === undefined ? undefined : { aheadMs }
  }

  #isFinal(refusal: JoinRefusal | undefined): boolean {
    if (!FINAL.has(refusal)) return false
    this.#refusals += 1
    return this.#refusals >= FINAL_AFTER
  }

  /** No delay at first, then exponential back-off with jitter, because many nodes may rejoin at once. */
  #delayMs(): number {
    if (this.#attempts === 0) return 0
    const mostMs = backoffMs(DELAY_MIN_MS, DELAY_MAX_MS, this.#attempts - 1)
    return Math.round(mostMs * (1 - this.#random() / 2))
  }
}
