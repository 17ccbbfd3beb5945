/** The limits of the key-value store in `dataDir`. */
export const STORAGE_LIMITS = {
  pathBytesMax: 4096,
  partNameBytesMax: 64,
  keyBytesMax: 1024,
  /** Former nodeIds that a disk remembers, in addition to those in the index. */
  formerNames: 8,
  /** Larger data belongs in its own file. */
  valueBytesMax: 16 * 1024 * 1024,
  /** The size of one group commit. A larger write is committed alone. */
  commitBytesMax: 4 * 1024 * 1024,
  /** Writes are refused while this many bytes are queued. */
  queuedBytesMax: 256 * 1024 * 1024,
  /**
   * The size of LevelDB's log. It rewrites all live changes after every four logs. It would merge a larger one at
   * once, because its level 1 holds 10 MiB.
   */
  logBytes: 10 * 1024 * 1024,
  /** LevelDB writes each block of a table with its own system calls. */
  blockBytes: 32 * 1024,
  /** The free space needed to reopen the database after a failed write, unless its logs need more. */
  reopenBytesMin: 16 * 1024 * 1024,
  /** How often LevelDB gets the logs in one open, if it fails to read them. */
  openAttemptsMax: 2,
  /** One key represents this much data in the estimate of garbage. */
  sampleBytes: 128 * 1024,
  /** The sampled keys are looked up in groups of this size, which bounds the memory for their values. */
  lookupKeysMax: 16,
  /** Garbage is reclaimed whenever this much has arisen. LevelDB merges its newest tables about as often. */
  reclaimBytes: 32 * 1024 * 1024,
  /** The share of garbage is judged for ranges of the first size. One compaction covers up to the second. */
  reclaimWindowBytes: 4 * 1024 * 1024,
  reclaimStepBytes: 48 * 1024 * 1024,
  /**
   * Writes are paced if this much new garbage waits, and `reclaimBytes` were written during one step. For each
   * `reclaimBytes` that were paced, a write waits `paceMs` longer, and as long again for each MiB that it has.
   */
  overdueBytes: 48 * 1024 * 1024,
  paceMs: 10,
  /** How often a step looks at LevelDB's progress, and how long it waits for any, or makes writes wait. */
  compactionPollMs: 5,
  compactionWaitMs: 30_000,
  /** LevelDB compacts a table after one seek per 16 KiB, and 100 at least. This many suffice for a usual table. */
  seeksPerPoll: 160,
  /** A scan reads all garbage up to the next live value. */
  scansPerPoll: 8,
  /** The database is reopened when LevelDB's diagnostic log exceeds this size. Its manifest grows more slowly. */
  infoLogBytesMax: 1024 * 1024,
  /** The free space that a start tries to provide for the first compaction, and the tombstones that it uses for that. */
  compactionBytes: 64 * 1024 * 1024,
  tombstonesMax: 1_000_000,
  /** How long `diskSnapshots` waits for a folder of another process, and how often a successor tries its lock. */
  lockWaitMs: 30_000,
  lockRetryMs: 100,
  /** A disk hangs if it finishes no call for `hungMs`, or for `hungReadMs` in a read of unknown size. */
  hungMs: 5000,
  hungReadMs: 15_000,
  /** Each pending call, and its data at this rate, extend that time. */
  hungEachMs: 10,
  hungBytesPerMs: 5000,
}
