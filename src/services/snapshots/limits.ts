/** Every bound of snapshots. */
export const SNAPSHOT_LIMITS = {
  unitBytesMax: 255,
  /** Of one snapshot. */
  snapshotBytesMax: 1024 * 1024 * 1024,
  /** The newest ones kept of a unit, whoever wrote them. */
  newestKept: 2,
  /** Owners before the last one of which the last snapshot is kept, too: it may have lost a conflict. */
  formerOwnersKept: 2,
  /** Origins that a snapshot names. An owner whose removal is forgotten takes one, too: it may have been in another cluster. */
  originsMax: 4,
  /** What stands before the bytes of a snapshot in its file. */
  headerBytesMax: 4096,
  /** A claim that somebody else was faster with is made again, so many times. */
  claimAttemptsMax: 16,
  /** The same for the record of a unit in a shared store. */
  editAttemptsMax: 32,
  /** Snapshots in a shared store that are to be deleted, for each unit. Of more the first ones are forgotten, and stay. */
  unusedMax: 64,
  /** Units of which a process remembers what it has seen last of them. */
  unitsKnownMax: 65_536,
  /** Of the keys in a shared store. */
  prefixBytesMax: 255,
  /** Other members that keep a copy. */
  copies: 2,
  /** Members that are remembered to have the last snapshot of a unit. */
  holdersMax: 16,
  /** Earlier nodeIds that a disk remembers, beside those that it knows to be holders. */
  formerNames: 8,
  /** Of copies that are on their way to this node; more are refused, and go to others. */
  incomingBytesMax: 1024 * 1024 * 1024 + 4096,
  /** For the word of another member on a unit. Who does not give it in time is gone on without. */
  answerTimeoutMs: 2000,
  /** So many others are all asked about copies. Each one beyond them adds to the time for an answer, up to a most: lanes to all are opened at once. */
  fewMembers: 8,
  answerEachMs: 50,
  answerTimeoutMaxMs: 15_000,
  /** Where too few members answer they are asked again so soon, for so much longer than the quiet time of the downing strategy. */
  witnessesAgainMs: 200,
  witnessesMs: 10_000,
  /** For so long a new cluster waits for all that had units or snapshots in the one before. */
  foundedMs: 5000,
  /** Whoever has waited so long to be let in begins no unit from nothing for as long again. */
  lateEntryMs: 3000,
  /** For a copy: so long, and as long as it takes at this speed. */
  copyTimeoutMs: 10_000,
  copyBytesPerMs: 5000,
  /** Copies are looked after so long after a member has come or gone, and again where somebody did not take one. */
  careAfterMs: 1000,
  careAgainMs: 10_000,
  careAgainMaxMs: 600_000,
  /** A leaving member retries a failed copy after this time. */
  handOverAgainMs: 200,
  /** A member that comes up gets copies at once, unless another one did within this time. */
  careApartMs: 250,
  /** Units that are looked after at once. */
  careUnits: 8,
  /** For so long a unit that is done is remembered by its last claim, so that a stale owner does not bring it back. */
  doneKeptMs: 7 * 24 * 3_600_000,
}
