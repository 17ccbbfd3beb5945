/**
 * The number that tells who has a unit later than whom. It rises with the keeper's term, within that each time the unit is given to somebody, and within that
 * each time its owner starts it anew. So an owner that starts it again and again behind a cut never reaches the next one, who has not heard of it.
 */
const STARTS = 2 ** 8
const GIFTS = 2 ** 8
const TERMS = 2 ** 32

/** The unit can be given to somebody so many times in one term. */
export const GIFTS_MAX = GIFTS - 1

/** A clock that is a century ahead leaves so many terms to those that follow. */
const TERMS_SPARE = 2 ** 24

/** Where a term begins that knows of none before. */
export interface TermStart {
  readonly number: number
  /** As if each unit had been given to somebody so often in it. */
  readonly gifts: number
}

/**
 * The term of a date is its second, and half of the gifts are its parts. So whoever begins when nobody is left who knew the last term is above it: a cluster
 * that was lost as a whole, disks included, and is founded anew, be it a moment later.
 */
export function termAt(dateMs: number): TermStart {
  const second = Math.floor(dateMs / 1000)
  const part = (dateMs - second * 1000) / 1000
  const number = Math.min(Math.max(0, second), TERMS - TERMS_SPARE)
  return { number, gifts: number === second ? Math.floor((part * GIFTS) / 2) : 0 }
}

/** The start of the term `number` at the date `today`. Its tokens are as close to the date as the term allows. */
export function termStart(number: number, today: TermStart): TermStart {
  if (number === today.number) return today
  return { number, gifts: number < today.number ? GIFTS / 2 : 0 }
}

/** The first one of whoever has the unit by the gift of this number. 0: it was there when the term began. */
export function fenceOf(term: number, gift: number): number {
  return (Math.min(term, TERMS - 1) * GIFTS + Math.min(gift, GIFTS_MAX)) * STARTS
}

export function termOf(fence: number): number {
  return Math.floor(fence / (GIFTS * STARTS))
}

/** For the same owner, once more. The last one stands for all that follow. */
export function fenceAgain(fence: number): number {
  return fence === lastFence(fence) ? fence : fence + 1
}

/** None of the same owner is above it. */
export function lastFence(fence: number): number {
  return fence - (fence % STARTS) + STARTS - 1
}

/**
 * For an owner that was given the unit with `given`, and knows of others up to `known`: these are higher where they come from an earlier life of the cluster, or
 * where the keeper numbers no gifts.
 */
export function firstFence(given: number, known: number): number {
  return given > known ? given : lastFence(known) + 1
}
