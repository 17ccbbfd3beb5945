/**
 * Pauses that grow with the cluster, in milliseconds for each member. A change that concerns everybody makes N members speak,
 * and each of them hear N words. What can wait therefore waits a little longer where there are more of them: so a stream of
 * changes costs a node about as much in a cluster of a thousand as in one of ten, and what comes alone does not wait at all.
 */
export const PACE = {
  /** Between two looks at what gossip leads to; it is passed on meanwhile. */
  settleMs: 0.05,
  /** Between two looks of any kind, for each accusation that has to be read then. */
  rowMs: 0.1,
  /** Before a look at words against members that are too few for a verdict. */
  hearsayMs: 2,
  /** Between two pushes on one link, besides `pushIntervalMinMs`. */
  pushMs: 0.02,
  /** And for each accusation: while a cut begins or ends there is more news all the time. */
  rowPushMs: 0.01,
  /** The same for answers, of which there are as many as members. */
  answerMs: 0.1,
  /** Before further words against members that are convicted are pushed. */
  surplusMs: 2,
  /** Between two roll calls: everybody answers each. */
  rollCallMs: 4,
  /** For the answers to a roll call, besides `rollCallTimeoutMs`: they pass several members, and wait for each other there. */
  answersMs: 1,
  /** Between two tales by one node of peers that it does not hear. */
  taleMs: 0.5,
  /** Between the last conviction and the news of all of them. */
  gatherCutMs: 0.05,
  /** Before a loop that does not turn is told of, whatever the transport takes for long. */
  stallMs: 10,
  /** Longer than that where this node's own loop is as late. */
  stallLagMs: 20,
  /** Between two tales of such loops by one node. On a machine that has too much to do all loops are late, and talk of it makes them later. */
  stallTellMs: 20,
  /** Before it is worth an event that convergence is missing. */
  blockedMs: 5,
  /** Between two cuts of one leader, for each that had to report the last one: everybody does. */
  cutMs: 1,
  /** Before vectors are exchanged anew with a neighbour whose answer has not come. */
  vectorMs: 10,
  /** Before more neighbours are asked whether this node is still a member. */
  inquireMs: 2,
  /** Before members report by gossip that which has reached the leader, or should have. */
  reportMs: 5,
  /** Before newcomers are welcomed, for each outsider that is expected to come in with them. */
  welcomeMs: 1,
  /** After a newcomer was let in: until then it says nothing of the others that it hears few of them. */
  newMs: 10,
  /** Before a newcomer is welcomed again that asks again. */
  welcomeAgainMs: 5,
  /** After the last of them has come in, for each that has: others may be a little later. */
  gatherMs: 0.5,
  /** Before a crowd of newcomers is welcomed without those that are still expected: to add them afterwards costs more than all of forming. */
  crowdMs: 5,
} as const

/** From so many members on news takes several hops, and what everybody has to answer is dear. */
export const LARGE_FROM_MEMBERS = 32

/** How late a deadline may fire before it counts as a pause of our own. */
export const LATE_MS = 500

/** What has come during a standstill is read within this time. */
export const BACKLOG_MS = 1000
