/** Every bound of asking everybody. Times in milliseconds. */
export const ASKING_LIMITS = {
  /** Default of `directMax`: so many members are asked each over a connection of its own. */
  directMax: 64,
  /** Delegates are looked at so often. Silence is counted in looks, so that a pause of this process is charged to nobody. */
  lookMs: 50,
  /** After so many looks without a word another member is asked beside a delegate; later where all are slow, and after a third of the time at the latest. */
  silentLooks: 16,
  /** Delegates of one group, one after the other. Then its members are asked directly. */
  delegatesMax: 3,
  /** A delegate holds an answer back so long for others to go with it, and says after the second that it has none. */
  gatherMs: 5,
  holdMs: 150,
  /** What a delegate returns at once, unless it is one answer. */
  batchBytesMax: 60 * 1024,
  /** Members that a delegate is given at once, and groups that it asks at a time. It refuses more, and another one is chosen. */
  groupMax: 1024,
  groupsMax: 4096,
  /** Questions that a member remembers, of all who ask, and the bytes of their answers. */
  rememberedMax: 16_384,
  rememberedBytesMax: 16 * 1024 * 1024,
} as const
