/** Every bound of the units, in one place. Times are in milliseconds. */
export const WORK_LIMITS = {
  /** Terms of keepers: one each time the oldest member goes. */
  termMax: 2 ** 40,
  /** Groups that one member offers. */
  offersMax: 1024,
  /** Of one group. */
  shardsMax: 4096,
  /** Default of how many. */
  shards: 64,
  /** Of an entity's name within its shard, in UTF-8. */
  entityBytesMax: 256,
  /** That one member holds. */
  unitsMax: 8192,
  /** Of a group's name, in UTF-8. */
  nameBytesMax: 128,
  /** Of a unit's: a shard's number follows. */
  unitBytesMax: 136,
  /** Members that were downed and may run on. */
  mournedMax: 12_288,
  /** Twice the longest removal margin. */
  mournedMsMax: 1_200_000,
  /**
   * The two sides of a cut find out up to so much apart. Whoever is downed may run on for so much longer than the removal margin, which begins when
   * the others remove it. Simulated, they are up to 7 s apart.
   */
  laterMs: 10_000,
  /** An address must have refused connections for so long: units of whoever ends within its process take a moment to stop. */
  refusedMs: 5000,
  /** How long the lock table waits for an answer of the coordinator. */
  wordMs: 2000,
  /** A founder gives no unit away before the members of the last cluster that it has heard are up, or for so long. */
  returningMs: 3000,
  /** A member answers a new keeper when the term is on its disk, or after so long: one disk that hangs must not stop all units. */
  storeTermMs: 2000,
  /** What was not answered is said again after this. */
  repeatMs: 500,
  /** Among more members it is not while it is still under way, which may take as long once more for each so many, up to the second. */
  repeatMembers: 10,
  underWayMsMax: 10_000,
  /** What fails to start is tried again after this, then after twice as long each time, up to the second. */
  retryMs: 500,
  retryMaxMs: 30_000,
  /** A unit that another node has claimed is not given to this one again before. */
  fencedMs: 5000,
  /** How long a snapshot that was asked for waits for the message that is being handled, and the end of a node for units that are to stop. */
  turnMs: 10_000,
  /** The same for one entity, unless its shard is to stop. */
  entityTurnMs: 5000,
  /** A shard that is to be handed over goes on for so long at most, until it has no message in hand. */
  drainMs: 500,
  /** Its neighbours are kept without it after the interval divided by this. */
  entityWaitShare: 4,
  /**
   * Messages of one member that are under way to one owner. A unit or entity may have as many as are left for others, and always its share. All are fewer
   * than the requests that messaging takes of one peer.
   */
  ownerMessagesMax: 8192,
  ownerShareMin: 8,
  /** That wait for one unit or entity where it runs. More are refused, and stay with their senders. */
  mailboxMessagesMax: 4096,
  mailboxBytesMax: 64 * 1024 * 1024,
  /** Entities that are told of in one answer, about. */
  entitiesListed: 4096,
  /** Default of how often a unit's state is kept. */
  snapshotIntervalMs: 10_000,
  /** Default of how long a unit is without an owner before a stand-by has it. */
  standByMs: 10_000,
  /** Who has crashed so often, and is mourned for it still, gets nothing while others can have it. */
  crashesMax: 2,
  /** Where versions differ, and somebody has come or gone within this time, members are being replaced. */
  rolloutMs: 300_000,
  /** At most one in so many shards of a group is on the move at once, and always one. */
  movingShare: 10,
} as const
