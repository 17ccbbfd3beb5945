/**
 * The part of messaging in the shutdown sequence. A leaving node refuses new requests, so that their senders
 * can retry elsewhere. As far as the deadline allows, it finishes the requests and messages that it has
 * accepted, and delivers what it has queued.
 */
import type { Uid } from '../../base/address.js'
import type { Logger } from '../../base/options/types.js'
import type { ShellClock } from '../../base/time/clock.js'
import { sleep } from '../../base/time/delays.js'
import { UNIT_TOPIC } from '../dispatch/topics.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { SHUTDOWN_LIMITS } from './limits.js'
import { holdsMessages } from './own-calls.js'
import type { ShutdownHooks } from './shutdown-sequence.js'

export interface DrainPorts {
  readonly clock: ShellClock
  readonly logger: Logger
  /** The endpoints of the current incarnation. */
  endpoints(): readonly MessagingEndpoint[]
  /** True if a connection to that node can be expected to open. */
  isReachable(uid: Uid): boolean
}

/** Resolves when `isDone` holds or the signal aborts. */
export async function pollUntil(
  clock: ShellClock,
  signal: AbortSignal,
  isDone: () => boolean,
): Promise<void> {
  while (!signal.aborted && !isDone()) await sleep(clock, MESSAGING_LIMITS.drainPollMs)
}

/** The topics of the unanswered requests and streams, except those to units, whose senders retry. */
export function unanswered(endpoints: readonly MessagingEndpoint[]): string[] {
  return endpoints.flatMap((endpoint) => endpoint.owed()).filter((topic) => topic !== UNIT_TOPIC)
}

/**
 * Adds messaging's tasks to the shutdown phases. `whom` selects the senders: `others` leaves out this node's
 * requests to itself. A `mark` separates the handlers started so far from later ones.
 */
export function drainOnShutdown(shutdown: ShutdownHooks, ports: DrainPorts): void {
  const { clock, logger } = ports
  const { work } = shutdown
  const until = (signal: AbortSignal, isDone: () => boolean) => pollUntil(clock, signal, isDone)
  // Units take messages until they are handed over, in a later phase.
  const areAnswered = (owed: readonly string[]) => owed.every((topic) => topic === UNIT_TOPIC)
  const owedTo = (whom: 'others' | 'all') => ports.endpoints().flatMap((endpoint) => endpoint.owed(whom))
  const refuse = (whom: 'others' | 'all') => {
    for (const endpoint of ports.endpoints()) endpoint.refuses = whom
  }
  const allOf = (conditions: readonly (() => boolean)[]) => () => conditions.every((holds) => holds())

  // One-way messages cannot be refused, so each phase waits only for those that it has found.
  const finish = async (signal: AbortSignal, whom: 'others' | 'all') => {
    await until(signal, () => areAnswered(owedTo(whom)))
    const mark = work.mark()
    await until(signal, () => work.isFinished(mark))
  }
  /** Handlers that started before this mark have had their time when the units are handed over. */
  let localMark = 0
  /** `finishLocalWork` is over, or continues in the background. */
  let hasHandoverBegun = false

  shutdown.add('stopTakingWork', () => {
    hasHandoverBegun = false
    refuse('others')
    // After the refusal, so that a feed that ends now is not opened here again.
    for (const endpoint of ports.endpoints()) endpoint.draining.abort()
  })
  shutdown.add('finishRequests', (signal) => finish(signal, 'others'))
  shutdown.add('finishLocalWork', async (signal) => {
    localMark = work.mark()
    // Running handlers may still send requests to this node.
    if (!work.isFinished(localMark)) await until(signal, () => work.isFinished(localMark))
    if (hasHandoverBegun) return
    refuse('all')
    await until(signal, () => areAnswered(owedTo('all')))
    if (hasHandoverBegun) return
    refuse('others')
    await finish(signal, 'others')
  })
  shutdown.add('handOverUnits', () => {
    hasHandoverBegun = true
    // Units may still call this node's handlers while they stop.
    refuse('others')
  })
  shutdown.add('finishLateMessages', (signal) => {
    const mark = work.mark()
    return until(signal, () => work.isFinished(mark, localMark) && !ports.endpoints().some(holdsMessages))
  })
  shutdown.add('flushMessages', async (signal) => {
    const endpoints = ports.endpoints()
    refuse('all')
    // If a link has just failed, the probe moves its lanes to a relay, which delivers the stuck messages.
    const isProbed = allOf(endpoints.map((endpoint) => endpoint.probeBeforeLeaving()))
    const probedByMs = clock.nowMs() + MESSAGING_LIMITS.lastCallMs
    await until(signal, () => isProbed() || clock.nowMs() >= probedByMs)
    await until(signal, () => !endpoints.some((endpoint) => endpoint.hasUnsent(ports.isReachable)))
    await until(signal, allOf(endpoints.map((endpoint) => endpoint.arrival(undefined, endpoint.isForfeit))))
    const owed = owedTo('all')
    if (owed.length === 0) return
    logger.warn(
      { topics: [...new Set(owed)].slice(0, SHUTDOWN_LIMITS.owedTopicsLogged) },
      `${owed.length} incoming requests and streams were not answered in time; the node exits, and they fail`,
    )
  })
}
