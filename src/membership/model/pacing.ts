/**
 * Delays that scale with cluster size, in milliseconds per member unless stated otherwise.
 *
 * A cluster-wide change makes N members each send an update and receive N. Batching deferrable work for a
 * time proportional to N keeps the load per node about constant. An isolated change is not delayed. Most
 * fixed times are in each folder's `timing.ts`.
 */
export const PACE = {
  /** Between two rule evaluations caused by gossip. Gossip is forwarded meanwhile. */
  evaluateMs: 0.05,
  /** Between two deferrable evaluations in a large cluster, per suspicion. */
  rowMs: 0.1,
  /** Before evaluating suspicions that are still too few for a verdict. */
  debounceMs: 2,
  /** Between two pushes on one link, in addition to `pushIntervalMinMs`. */
  pushMs: 0.02,
  /** Replaces `evaluateMs` and `pushMs` if the only changes are roll call answers and epoch acks. */
  answerMs: 0.1,
  /** Between two roll calls. Every member answers each one. */
  rollCallMs: 4,
  /** Added to `rollCallTimeoutMs`, because answers are batched at each hop. */
  rollCallTimeoutMs: 1,
  /** Between two updates of one node's suspicions, and for merging updates and acks in the tree. */
  suspicionUpdateMs: 0.5,
  /** The minimum duration of a stall before it is reported, whatever the transport's threshold. */
  stallMs: 10,
  /** The most that local event loop lag adds to that. */
  stallLagMs: 20,
  /** Between two stall reports of one node. On an overloaded host, reporting stalls makes them worse. */
  stallUpdateMs: 20,
  /** Between two epochs of one leader, per member that had to acknowledge the last one. */
  epochMs: 1,
  /** Before repeating a vector exchange. */
  vectorMs: 10,
  /** Between two rounds of a membership check. */
  membershipCheckMs: 2,
  /** For an epoch to converge. Members then resend their acks, and publish `convergenceBlocked`. */
  ackMs: 5,
  /** Before welcoming joiners, per node that is expected to join with them. */
  welcomeMs: 1,
  /** After joining, while the node's links are still opening and silence does not suggest a partition. */
  justJoinedMs: 10,
  /** Before resending the welcome to a joiner that asks again. */
  welcomeAgainMs: 5,
  /** After the last admission of a batch, per admitted joiner, in case more follow. */
  gatherMs: 0.5,
  /**
   * Before welcoming a large batch without the joiners still expected. Adding those later costs more than
   * forming did.
   */
  crowdMs: 5,
} as const

/** A deadline that fires this late counts as a local pause. */
export const LATE_MS = 500

/** Messages queued during a pause are assumed to be processed within this time. */
export const BACKLOG_MS = 1000
