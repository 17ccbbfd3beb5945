/** The fencing tokens that a coordinator gives to units in one term (T1 in docs/internals/rules.md). */
import { fencingToken, type TermStart, termAt, termOf } from './fencing-token.js'

const STEP = fencingToken(0, 1)

/** A token that is further ahead shows that wall clocks disagree, so waiting for the date is pointless. */
const LEAD_MAX_MS = 5000

/** A term can follow its predecessor by this much if elections fail. A larger step comes from another history. */
const TERM_STEP_MAX = 3

export class UnitTokens {
  /** No token of this term or an earlier one is higher. */
  highest: number
  /** Above all tokens of earlier terms, even unknown ones. */
  readonly #start: number
  #floor: number
  readonly #last = new Map<string, number>()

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
    return Math.max(this.#last.get(unit) ?? this.#floor, byDate) + STEP
  }

  /** For how long that token is ahead of the date, or 0 if that exceeds `LEAD_MAX_MS`. */
  waitMs(token: number, dateMs: number): number {
    const leadMs = termOf(token) * 1000 - dateMs
    return leadMs > LEAD_MAX_MS ? 0 : Math.max(0, Math.ceil(leadMs))
  }

  /** The token's assignment number in this term. It is below 1 if the term cannot express the token. */
  numberOf(token: number): number {
    return (token - fencingToken(this.term.number, 0)) / STEP
  }

  use(unit: string, token: number): void {
    this.#last.set(unit, token)
    this.highest = Math.max(this.highest, token)
  }
}
