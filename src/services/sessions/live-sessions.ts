/** Connects sessions to the messaging, membership events and shutdown sequence of a running node. */

import { formatAddress, NO_UID } from '../../base/address.js'
import { isSkeinError } from '../../base/errors.js'
import { nextTick } from '../../base/time/unfaked.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Member } from '../../membership/model/model.js'
import { markAnswered } from '../../messaging/answered-failures.js'
import { DeadLetterBox } from '../../messaging/dispatch/dead-letters.js'
import type { DeadLetter, Handler } from '../../messaging/messaging.js'
import { pollUntil } from '../../messaging/shutdown/request-drain.js'
import type { Storage } from '../storage/storage.js'
import { type HandledTopic, SESSION_TOPIC, type SessionPorts } from './ports.js'
import type { Session } from './session.js'
import { Sessions } from './sessions.js'

const RECEIVER_LOST = ['unreachable', 'memberExited', 'memberDowned', 'memberRemoved'] as const

export interface SessionRuntime {
  readonly runtime: ServiceRuntime
  readonly topicOf: (name: string) => HandledTopic
  readonly storage: Storage | undefined
  readonly messageBytesMax: number
  /** The option `rejoin`: the next incarnation resumes this node's sessions. */
  readonly rejoins: boolean
  /** The node's list of faults, for `explain()`. */
  readonly faults: {
    failed(step: 'session', topic: string, message: string, cause: unknown): void
    recovered(step: 'session', topic: string, message: string): void
  }
}

/** Starts accepting sessions. Until one opens, the only cost is a registered handler. */
export function sessionsOn(given: SessionRuntime): Sessions {
  const { runtime, storage, messageBytesMax } = given
  const sessions = new Sessions(portsOf(given), storage, messageBytesMax)
  const handler: Handler = (bytes, { from }) => sessions.onFrame(from, bytes)
  runtime.cluster.handle(SESSION_TOPIC, handler)
  runtime.shutdown.add('finishLocalWork', (signal) =>
    pollUntil(runtime.clock, signal, sessions.inboundBacklog()),
  )
  runtime.shutdown.add('flushMessages', (signal) => flush(sessions, runtime.cluster, signal))
  return sessions
}

/**
 * Waits until the messages sent so far are acknowledged. A receiver that is absent or unreachable does not
 * delay the shutdown. Its messages go to `onUndelivered` on close, or stay in their durable outbox.
 */
function flush(sessions: Sessions, cluster: ServiceRuntime['cluster'], signal: AbortSignal): Promise<void> {
  const pending = new Set(sessions.unflushed())
  const canDeliver = ({ to }: Session) =>
    cluster.state.members.some(
      ({ nodeId, status, reachability }) =>
        nodeId === to && status !== 'down' && status !== 'exiting' && reachability !== 'unreachable',
    )
  return new Promise((resolve) => {
    const check = () => {
      if (!signal.aborted && [...pending].some(canDeliver)) return
      for (const type of RECEIVER_LOST) cluster.off(type, check)
      signal.removeEventListener('abort', check)
      resolve()
    }
    for (const type of RECEIVER_LOST) cluster.on(type, check)
    signal.addEventListener('abort', check)
    for (const session of pending) {
      const done = () => {
        pending.delete(session)
        check()
      }
      session.emptied().then(done, done)
    }
    check()
  })
}

function portsOf({ runtime, topicOf, rejoins, faults }: SessionRuntime): SessionPorts {
  const { cluster, clock, random, logger, publish } = runtime
  return {
    clock,
    random,
    logger,
    topicOf,
    rejoins,
    chosenNodeId: () => {
      const { nodeId, address } = cluster.self
      return nodeId === formatAddress(address) || nodeId.startsWith(`${address.host}/`) ? undefined : nodeId
    },
    defer: nextTick,
    send: (uid, frame) => {
      try {
        cluster.send({ uid }, SESSION_TOPIC, frame)
        return true
      } catch (error) {
        // The outbox is full, the peer is gone or this node is closed. The session retransmits the frame.
        if (isSkeinError(error)) return false
        throw error
      }
    },
    memberOf: (nodeId) => newest(cluster.state.members.filter((member) => member.nodeId === nodeId)),
    isMember: (uid) => cluster.state.members.some((member) => member.uid === uid),
    isFenced: () => {
      const { fenced, members } = cluster.state
      return fenced || members.length === 0
    },
    notHandled: (peer, topic, bytes) =>
      publish({
        type: 'deadLetter',
        reason: 'noHandler',
        peer,
        topic,
        bytes,
        count: 1,
        maybeDelivered: false,
      }),
    draining: runtime.draining,
    handlerStarted: (topic) => runtime.shutdown.work.start(topic).finish,
    blocked: (topic, message, cause) => {
      faults.failed('session', topic, message, cause)
      return () => faults.recovered('session', topic, message)
    },
    handlerFailed: (topic, from, error) => publish({ type: 'handlerFailed', topic, from, error }),
    undelivered: (peer, reason, messages, isReturned) => {
      const deadLetter = (letter: DeadLetter) => {
        if (isReturned) markAnswered(letter)
        publish(letter)
      }
      const box = new DeadLetterBox({ deadLetter }, peer, reason)
      for (const { topic, bytes, maybeDelivered } of messages) box.add(topic, bytes.length, maybeDelivered)
      box.close()
    },
    watch: (listener) => {
      for (const type of ['memberJoined', 'memberWeaklyUp', 'memberUp'] as const)
        cluster.on(type, ({ member }) => listener.changed(member.nodeId))
      cluster.on('reachable', ({ members }) => {
        for (const { nodeId } of members) listener.changed(nodeId)
      })
      cluster.on('memberRemoved', ({ member, cause }) =>
        listener.removed(member.uid, member.nodeId, cause === 'left' ? 'left' : 'quarantined'),
      )
      cluster.on('rejoining', () => listener.left())
      cluster.on('rejoined', () => listener.returned())
      cluster.on('closed', () => listener.closed())
    },
  }
}

/** During a restart, two incarnations of one nodeId may both be members. */
function newest(members: readonly Member[]): Member | undefined {
  let found: Member | undefined
  for (const member of members) if (member.uid > (found?.uid ?? NO_UID)) found = member
  return found
}
