/** Whether a node comes back after an incarnation of it has ended, as which one, and when. */
import type { Address, Uid } from '../../core/model/address.js'
import type { JoinRefusal } from '../../core/model/model.js'
import type { Ending } from './incarnation.js'
import { refusalOf } from './join-failure.js'

export interface Comeback {
  readonly delayMs: number
  /** The next uid is to be higher than this one. */
  readonly above?: Uid | undefined
  /** It is to be as high as if this node started so much later. */
  readonly aheadMs?: number | undefined
  /** Where to ask first. */
  readonly firstSeeds: readonly Address[]
}

/** What is known of the incarnation that has ended, and of those before. */
export interface Past {
  /** How long it was a member; undefined if it never was. */
  readonly memberForMs: number | undefined
  /** Some incarnation of this node was a member. */
  readonly hasJoined: boolean
}

const DELAY_MIN_MS = 500
const DELAY_MAX_MS = 30_000
/** Whoever was a member for so long comes back without a pause. */
const SETTLED_AFTER_MS = 30_000
/** Each member that refuses an older incarnation may know of a higher one than those before it. */
const REDRAWS_MAX = 16
/** Members of the released version do not say which uid they know: a clock that was wrong was so by an hour, a day or a month. */
const AHEAD_MS = [3_600_000, 86_400_000, 31 * 86_400_000] as const
/** These need another configuration, or the end of somebody else. */
const FINAL: ReadonlySet<JoinRefusal | undefined> = new Set<JoinRefusal>([
  'duplicateNodeId',
  'notTheOwner',
  'incompatibleConfiguration',
])
/** A higher incarnation of this node may come in. */
const PAST: ReadonlySet<JoinRefusal | undefined> = new Set<JoinRefusal>([
  'olderIncarnation',
  'removedIncarnation',
])
/** For a moment after it has ended the last incarnation of this node may pass for another process. */
const FINAL_AFTER = 4

export class Comebacks {
  readonly #rejoins: boolean
  readonly #random: () => number
  /** Attempts since this node was last settled. */
  #attempts = 0
  #redraws = 0
  #refusals = 0
  /** Of the cluster that this node was to join last, until it has. */
  #sentTo: Pick<Comeback, 'firstSeeds'> = { firstSeeds: [] }

  /** `rejoins`: also when it was downed or quarantined. */
  constructor(rejoins: boolean, random: () => number) {
    this.#rejoins = rejoins
    this.#random = random
  }

  /** Undefined: the node is over. */
  after(ending: Ending, past: Past): Comeback | undefined {
    const { reason, detail, next } = ending
    if (past.memberForMs !== undefined) this.#joined(past.memberForMs)
    if (reason === 'left' || ending.isFault === true) return undefined
    if (next?.seeds !== undefined) this.#sentTo = { firstSeeds: next.seeds }
    if (reason === 'joinRefused' && PAST.has(refusalOf(detail))) {
      const draw = this.#redraw(next?.above)
      if (draw !== undefined) return { delayMs: 0, ...draw, ...this.#sentTo }
    }
    const isLost = reason === 'downed' || reason === 'quarantined'
    // Weakly up, and the cluster has gone before it was more.
    const isLeft = reason === 'joinTimeout' && past.memberForMs !== undefined
    const isMeant = reason === 'yielded' || (this.#rejoins && (isLost || isLeft))
    if (!isMeant && !past.hasJoined) return undefined
    // A member ends by a word that it does not come back from, or by its user's.
    if (!isMeant && past.memberForMs !== undefined) return undefined
    if (reason === 'joinRefused' && this.#isFinal(refusalOf(detail))) return undefined
    const delayMs = this.#delayMs()
    this.#attempts += 1
    return { delayMs, above: next?.above, ...this.#sentTo }
  }

  #joined(memberForMs: number): void {
    this.#redraws = 0
    this.#refusals = 0
    this.#sentTo = { firstSeeds: [] }
    if (memberForMs >= SETTLED_AFTER_MS) this.#attempts = 0
  }

  #redraw(above: Uid | undefined): Pick<Comeback, 'above' | 'aheadMs'> | undefined {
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

  /** None at first, then twice as long each time, less up to half by chance: many may come back at once. */
  #delayMs(): number {
    if (this.#attempts === 0) return 0
    const mostMs = Math.min(DELAY_MAX_MS, DELAY_MIN_MS * 2 ** Math.min(this.#attempts - 1, 16))
    return Math.round(mostMs * (1 - this.#random() / 2))
  }
}
