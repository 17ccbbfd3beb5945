/**
 * The part of messaging in the shutdown sequence. A leaving node refuses new requests, so that their senders
 * can retry elsewhere. It answers those that it has accepted, and delivers all that it has queued.
 */
import type { Uid } from '../../core/model/address.js'
import { UNIT_TOPIC } from '../../messaging/dispatch/topics.js'
import type { MessagingEndpoint } from '../../messaging/endpoint.js'
import { MESSAGING_LIMITS } from '../../messaging/limits.js'
import type { Logger } from '../../options/types.js'
import type { ShellClock } from '../../time/clock.js'
import { RUNTIME_LIMITS } from '../limits.js'
import type { ShutdownHooks } from './shutdown-sequence.js'

export interface DrainPorts {
  readonly clock: ShellClock
  readonly logger: Logger
  /** The endpoints of the current incarnation. */
  endpoints(): readonly MessagingEndpoint[]
  /** True if a connection to that node can be expected to open. */
  isReachable(uid: Uid): boolean
}

export function drainOnShutdown(shutdown: ShutdownHooks, ports: DrainPorts): void {
  const { clock, logger } = ports
  const until = async (signal: AbortSignal, isDone: () => boolean) => {
    while (!signal.aborted && !isDone())
      await new Promise<void>((resolve) => void clock.schedule(MESSAGING_LIMITS.drainPollMs, resolve))
  }
  // Units take messages until they are handed over, in a later phase.
  const areAnswered = (owed: readonly string[]) => owed.every((topic) => topic === UNIT_TOPIC)
  const owedTo = (whom: 'others' | 'all') => ports.endpoints().flatMap((endpoint) => endpoint.owed(whom))
  const refuse = (whom: 'others' | 'all') => {
    for (const endpoint of ports.endpoints()) endpoint.refuses = whom
  }
  const allOf = (conditions: readonly (() => boolean)[]) => () => conditions.every((holds) => holds())

  shutdown.add('stopTakingWork', () => refuse('others'))
  shutdown.add('finishRequests', (signal) => until(signal, () => areAnswered(owedTo('others'))))
  shutdown.add('finishLocalWork', async (signal) => {
    refuse('all')
    await until(signal, () => areAnswered(owedTo('all')))
    // Units may still call this node's handlers while they stop.
    refuse('others')
  })
  shutdown.add('flushMessages', async (signal) => {
    const endpoints = ports.endpoints()
    refuse('all')
    const isProbed = allOf(endpoints.map((endpoint) => endpoint.probeBeforeLeaving()))
    const probedByMs = clock.nowMs() + MESSAGING_LIMITS.lastCallMs
    await until(signal, () => isProbed() || clock.nowMs() >= probedByMs)
    await until(signal, () => !endpoints.some((endpoint) => endpoint.hasUnsent(ports.isReachable)))
    await until(signal, allOf(endpoints.map((endpoint) => endpoint.arrival())))
    const owed = owedTo('all')
    if (owed.length === 0) return
    logger.warn(
      { topics: [...new Set(owed)].slice(0, RUNTIME_LIMITS.owedTopicsTold) },
      `${owed.length} incoming requests and streams were not answered in time; the node exits, and they fail`,
    )
  })
}
