/** The limits of topics and the service registry. */
export const SERVICE_LIMITS = {
  /** Names of topics, groups and services. */
  nameBytesMax: 255,
  /** The subscribed topics or registered services of one node, and their size in the directory. */
  entriesMax: 1024,
  entriesBytesMax: 15 * 1024,
  /** Groups of one topic that one node has subscribers in. */
  groupsMax: 64,
  /** The default buffer of a topic iterator. Also bounds the queue of an asynchronous schema. */
  unreadMax: 10_000,
  unreadBytesMax: 16 * 1024 * 1024,
  /** The largest buffer that an iterator may request. */
  unreadCeiling: 1_000_000,
  unreadBytesCeiling: 2 ** 32,
} as const
