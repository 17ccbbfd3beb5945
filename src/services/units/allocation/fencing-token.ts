/**
 * A fencing token is term (32 bits) | assignment (8 bits) | restarts (8 bits). An owner that keeps restarting
 * a unit behind a partition therefore never reaches the token of the next owner.
 */
const STARTS = 2 ** 8
const ASSIGNMENTS = 2 ** 8
const TERMS = 2 ** 32

/** How often a unit can be assigned in one term. */
export const ASSIGNMENT_MAX = ASSIGNMENTS - 1

/** Terms that remain available after a wall clock that is far ahead. */
const TERMS_SPARE = 2 ** 24

/** The first term and assignment number of a coordinator. */
export interface TermStart {
  readonly number: number
  /** Each unit's assignment numbers start above this. */
  readonly assignmentNumbers: number
}

/**
 * Derives a term from the wall clock. The second is the term, and its fraction maps to the lower half of the
 * assignment numbers. Tokens thus keep rising even if the whole cluster is lost with its disks, unless the
 * wall clock has gone back.
 */
export function termAt(dateMs: number): TermStart {
  const second = Math.floor(dateMs / 1000)
  const part = (dateMs - second * 1000) / 1000
  const number = Math.min(Math.max(0, second), TERMS - TERMS_SPARE)
  return { number, assignmentNumbers: number === second ? Math.floor((part * ASSIGNMENTS) / 2) : 0 }
}

/** The start of the term `number` at the date `today`. Its tokens are as close to the date as the term allows. */
export function termStart(number: number, today: TermStart): TermStart {
  if (number === today.number) return today
  return { number, assignmentNumbers: number < today.number ? ASSIGNMENTS / 2 : 0 }
}

/**
 * Returns an owner's first fencing token. `assignmentNumber` is 0 if the owner already ran the unit when the
 * term began. Both arguments saturate.
 */
export function fencingToken(term: number, assignmentNumber: number): number {
  return (Math.min(term, TERMS - 1) * ASSIGNMENTS + Math.min(assignmentNumber, ASSIGNMENT_MAX)) * STARTS
}

export function termOf(fence: number): number {
  return Math.floor(fence / (ASSIGNMENTS * STARTS))
}

/** The token for a restart on the same owner. It saturates at the last token of the assignment. */
export function restartFence(fence: number): number {
  return fence === lastFence(fence) ? fence : fence + 1
}

/** The highest token that the same assignment can reach. */
export function lastFence(fence: number): number {
  return fence - (fence % STARTS) + STARTS - 1
}

/**
 * Returns `given`, or a token above `known` if that is not lower. `known` can be higher if it comes from an
 * earlier cluster, or if the coordinator runs a release without assignment numbers.
 */
export function firstFence(given: number, known: number): number {
  return given > known ? given : lastFence(known) + 1
}
