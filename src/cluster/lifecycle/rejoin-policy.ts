/** Decides whether a node rejoins after an incarnation has ended, when, and with which uid. */
import type { Address, Uid } from '../../base/address.js'
import { backoffMs } from '../../base/time/delays.js'
import type { JoinRefusal } from '../../membership/model/model.js'
import type { Ending } from './incarnation.js'
import { refusalOf } from './join-failure.js'

export interface Rejoin {
  readonly delayMs: number
  /** The next uid must exceed this one. */
  readonly above?: Uid | undefined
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
/** Several new uids may be needed, because each member may know a higher uid than the previous one. */
const UID_RETRIES_MAX = 16
/** Refusals that persist until the configuration changes or another node stops. */
const PERMANENT_REFUSALS: ReadonlySet<JoinRefusal | undefined> = new Set<JoinRefusal>([
  'duplicateNodeId',
  'notTheOwner',
  'incompatibleConfiguration',
])
/** Refusals that a higher uid overcomes. */
const STALE_UID_REFUSALS: ReadonlySet<JoinRefusal | undefined> = new Set<JoinRefusal>([
  'olderIncarnation',
  'removedIncarnation',
])
/**
 * A rejoining node closes only after this many permanent refusals, because its previous incarnation may
 * briefly look like a duplicate.
 */
const PERMANENT_REFUSALS_MAX = 4

export class RejoinPolicy {
  /** Attempts since the back-off was reset. */
  #attempts = 0
  #uidRetries = 0
  #collisions = 0
  #permanentRefusals = 0
  /** The cluster that this node was last sent to, until it has joined. */
  #sentTo: Pick<Rejoin, 'firstSeeds'> = { firstSeeds: [] }

  /** `rejoins` is the option `rejoin`: also rejoin after being downed or quarantined. */
  constructor(
    private readonly rejoins: boolean,
    private readonly random: () => number,
  ) {}

  /** Returns undefined if the node is to close. */
  after(ending: Ending, past: Past): Rejoin | undefined {
    const { reason, detail, next } = ending
    if (past.memberForMs !== undefined) this.#joined(past.memberForMs)
    if (reason === 'left' || ending.isFault === true) return undefined
    if (next?.seeds !== undefined) this.#sentTo = { firstSeeds: next.seeds }
    if (reason === 'joinRefused' && STALE_UID_REFUSALS.has(refusalOf(detail))) {
      this.#uidRetries += 1
      if (next?.above !== undefined && this.#uidRetries <= UID_RETRIES_MAX)
        return { delayMs: 0, above: next.above, ...this.#sentTo }
    }
    if (reason === 'joinRefused' && refusalOf(detail) === 'uidCollision') {
      // Nodes that start in the same millisecond can draw the same uid. The next draw differs.
      this.#collisions += 1
      if (this.#collisions <= UID_RETRIES_MAX) return { delayMs: 0, ...this.#sentTo }
    }
    const wasRemoved = reason === 'downed' || reason === 'quarantined'
    // The node was weakly up, and its cluster disappeared.
    const isOrphaned = reason === 'joinTimeout' && past.memberForMs !== undefined
    const shouldRejoin = reason === 'yielded' || (this.rejoins && (wasRemoved || isOrphaned))
    // A failed first join is reported to the caller. A failed rejoin is retried.
    if (!shouldRejoin && !past.hasJoined) return undefined
    // A member was closed by the user, or removed while `rejoin` is off.
    if (!shouldRejoin && past.memberForMs !== undefined) return undefined
    if (reason === 'joinRefused' && this.#isFinal(refusalOf(detail))) return undefined
    const delayMs = this.#delayMs()
    this.#attempts += 1
    return { delayMs, above: next?.above, ...this.#sentTo }
  }

  #joined(memberForMs: number): void {
    this.#uidRetries = 0
    this.#collisions = 0
    this.#permanentRefusals = 0
    this.#sentTo = { firstSeeds: [] }
    if (memberForMs >= BACKOFF_RESET_MS) this.#attempts = 0
  }

  #isFinal(refusal: JoinRefusal | undefined): boolean {
    if (!PERMANENT_REFUSALS.has(refusal)) return false
    this.#permanentRefusals += 1
    return this.#permanentRefusals >= PERMANENT_REFUSALS_MAX
  }

  /** No delay at first, then exponential back-off with jitter, because many nodes may rejoin at once. */
  #delayMs(): number {
    if (this.#attempts === 0) return 0
    const ceilingMs = backoffMs(DELAY_MIN_MS, DELAY_MAX_MS, this.#attempts - 1)
    return Math.round(ceilingMs * (1 - this.random() / 2))
  }
}
