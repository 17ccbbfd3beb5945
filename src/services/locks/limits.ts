/** Every bound of locks and elections. Times in milliseconds. */
export const LOCK_LIMITS = {
  /** In UTF-8. That of an election is part of the name of a unit. */
  nameBytesMax: 512,
  electionBytesMax: 100,
  /** Locks that one node holds or waits for. */
  claimsMax: 65_536,
  /** Default of how long a lock is waited for: as long as a message waits for a unit. */
  timeoutMs: 60_000,
  /** How long a member and the table wait for each other's word, and after how long they try again. */
  wordMs: 5000,
  retryMs: 100,
  /** Fences that a table announces ahead. It announces more when half are given, and its successor leaves out as many again. */
  fencesAhead: 2 ** 20,
  /** Fences of one millisecond of the date, above which each table begins. */
  fencesPerMs: 1024,
} as const
