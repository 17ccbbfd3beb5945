/** Every bound of the cluster tools. Times in milliseconds. */
export const TOOLS_LIMITS = {
  /** Names of topics, groups, services and units. */
  nameBytesMax: 255,
  /** Topics that one node subscribes to, or services that it offers; and the bytes of what the cluster is told of them. */
  entriesMax: 1024,
  entriesBytesMax: 15 * 1024,
  /** Groups of one topic that one node has subscribers in. */
  groupsMax: 64,
  /** Defaults of what a loop over a topic may leave unread; and what may wait for an asynchronous schema. */
  unreadMax: 10_000,
  unreadBytesMax: 16 * 1024 * 1024,
  /** The most that a loop may ask for. */
  unreadCeiling: 1_000_000,
  unreadBytesCeiling: 2 ** 32,

  /** Default of `timeoutMs` of a message to a unit: longer than it takes to find its owner dead and to start it elsewhere. */
  unitTimeoutMs: 60_000,
  /** Messages to one unit that are not answered yet, waiting or under way; and their bytes. */
  unitMessagesMax: 4096,
  unitBytesMax: 16 * 1024 * 1024,
  /** The same for all units together. */
  heldMessagesMax: 32_768,
  heldBytesMax: 64 * 1024 * 1024,
  /** An owner that did not take a message is asked again after this, twice as long each time, unless the directory names another one before. */
  retryMinMs: 100,
  retryMaxMs: 2000,
  /** It is asked with one message. The rest follow when that is answered, or has not been refused for so long. */
  trialMs: 500,
} as const
