/**
 * The fencing tokens that a coordinator gives to units in one term (T1 in docs/internals/rules.md). A token
 * should not be ahead of the wall clock, because a cluster that has lost all its state starts again from the
 * clock, and its tokens must still be higher.
 */
import { fencingToken, type TermStart, termAt, termOf } from './fencing-token.js'

const TOKENS_PER_ASSIGNMENT = fencingToken(0, 1)

/** A token that is further ahead shows that wall clocks disagree, so waiting for the date is pointless. */
const LEAD_MAX_MS = 5000

/** A term can follow its predecessor by this much if elections fail. A larger step comes from another history. */
const TERM_STEP_MAX = 3

export class UnitTokens {
  /** No token of this term or an earlier one is higher. */
  highest: number
  /** Above all tokens of earlier terms, even unknown ones. */
  readonly #start: number
  /** The first token of each unit in this term is above this. */
  #floor: number
  readonly #lastByUnit = new Map<string, number>()
  /** The second of the highest token that this term has used. */
  #usedSecond = 0

  constructor(private readonly term: TermStart) {
    this.highest = this.#floor = this.#start = fencingToken(term.number, term.assignmentNumbers)
  }

  /**
   * Terms count seconds, so quick elections take them ahead of the date. Tokens then continue from the
   * highest one of the previous coordinator instead. To be called before the first assignment.
   */
  continueFrom(previous: { readonly term: number; readonly highest: number }, dateMs: number): void {
    if (this.term.number > Math.max(previous.term, termAt(dateMs).number) + TERM_STEP_MAX) return
    this.highest = this.#floor = Math.min(this.#start, previous.highest)
  }

  /** The token of the unit's next assignment. */
  next(unit: string, dateMs: number): number {
    const { number, assignmentNumbers } = termAt(dateMs)
    const byDate = Math.min(this.#start, fencingToken(number, assignmentNumbers))
    return Math.max(this.#lastByUnit.get(unit) ?? this.#floor, byDate) + TOKENS_PER_ASSIGNMENT
  }

  /**
   * For how long that token is ahead of the date. It is 0 if that exceeds `LEAD_MAX_MS`, or did when a token of
   * the same second was used.
   */
  waitMs(token: number, dateMs: number): number {
    if (termOf(token) <= this.#usedSecond) return 0
    const leadMs = termOf(token) * 1000 - dateMs
    return leadMs > LEAD_MAX_MS ? 0 : Math.max(0, Math.ceil(leadMs))
  }

  /** The token's assignment number in this term. It is below 1 if the term cannot express the token. */
  numberOf(token: number): number {
    return (token - fencingToken(this.term.number, 0)) / TOKENS_PER_ASSIGNMENT
  }

  use(unit: string, token: number): void {
    this.#lastByUnit.set(unit, token)
    this.#usedSecond = Math.max(this.#usedSecond, termOf(token))
    this.highest = Math.max(this.highest, token)
  }
}
