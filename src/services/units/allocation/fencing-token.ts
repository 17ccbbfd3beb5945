/**
 * A fencing token is term (32 bits) | assignment (8 bits) | restarts (8 bits). An owner that keeps restarting
 * a unit behind a partition therefore never reaches the token of the next owner.
 */
const STARTS_PER_ASSIGNMENT = 2 ** 8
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
  const fraction = (dateMs - second * 1000) / 1000
  const number = Math.min(Math.max(0, second), TERMS - TERMS_SPARE)
  return { number, assignmentNumbers: number === second ? Math.floor((fraction * ASSIGNMENTS) / 2) : 0 }
}

/** The start of the term `number`. Its tokens are as close to `byDate`, from `termAt`, as the term allows. */
export function termStart(number: number, byDate: TermStart): TermStart {
  if (number === byDate.number) return byDate
  return { number, assignmentNumbers: number < byDate.number ? ASSIGNMENTS / 2 : 0 }
}

/**
 * Returns an owner's first fencing token. `assignmentNumber` is 0 if the owner already ran the unit when the
 * term began. Both arguments saturate.
 */
export function fencingToken(term: number, assignmentNumber: number): number {
  return (
    (Math.min(term, TERMS - 1) * ASSIGNMENTS + Math.min(assignmentNumber, ASSIGNMENT_MAX)) *
    STARTS_PER_ASSIGNMENT
  )
}

export function termOf(fence: number): number {
  return Math.floor(fence / (ASSIGNMENTS * STARTS_PER_ASSIGNMENT))
}

/** The token for a restart on the same owner. It saturates at the last token of the assignment. */
export function restartFence(fence: number): number {
  return fence === lastFence(fence) ? fence : fence + 1
}

/** The highest token that the same assignment can reach. */
export function lastFence(fence: number): number {
  return fence - (fence % STARTS_PER_ASSIGNMENT) + STARTS_PER_ASSIGNMENT - 1
}

/**
 * Returns `given`, or a token above `known` if that is not lower. `known` can be higher if it comes from an
 * earlier cluster.
 */
export function firstFence(given: number, known: number): number {
  return given > known ? given : lastFence(known) + 1
}
