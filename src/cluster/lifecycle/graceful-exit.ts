/**
 * Implements `leave` and `shutdown`. A leaving member becomes exiting, runs its shutdown sequence, and closes once
 * the cluster has removed it. An unreachable member can block the removal indefinitely. After their timeout,
 * `leave` rejects and names the blockers, and `shutdown` closes the node anyway.
 */

import { SkeinError } from '../../base/errors.js'
import type { Logger } from '../../base/options/types.js'
import type { ShellClock } from '../../base/time/clock.js'
import { Deferred } from '../../base/time/deferred.js'
import { withTimeout } from '../../base/time/with-timeout.js'
import type { ClusterState, Member } from '../../membership/model/model.js'
import { drainOnShutdown, unanswered } from '../../messaging/shutdown/request-drain.js'
import { ShutdownSequence } from '../../messaging/shutdown/shutdown-sequence.js'
import type { Closed, EventOf } from '../events/events.js'
import type { EventHub } from '../events/hub.js'
import { RUNTIME_LIMITS } from '../limits.js'
import { blockersText, nodeText } from '../text/events.js'
import type { Supervisor } from './supervisor.js'

export class GracefulExit {
  readonly sequence: ShutdownSequence
  readonly #supervisor: Supervisor
  readonly #clock: ShellClock
  readonly #removals: Removals
  /** When `shutdown()` closes the node at the latest. */
  #closeAtMs: number | undefined
  /** When the explicit timeout of the latest `leave()` ends. */
  #leaveByMs = 0
  /** The shutdown sequence of this incarnation, once it has begun. */
  #running: Promise<void> | undefined

  constructor(supervisor: Supervisor, clock: ShellClock, logger: Logger) {
    this.#supervisor = supervisor
    this.#clock = clock
    this.#removals = new Removals(supervisor.hub, clock, () => supervisor.sharedState)
    this.sequence = new ShutdownSequence(clock, logger, supervisor.topics.running, (error) =>
      supervisor.exceptions?.warn('a beforeExit task', error),
    )
    const isReachable = (uid: string) => supervisor.isReachable(uid)
    drainOnShutdown(this.sequence, { clock, logger, isReachable, endpoints: () => supervisor.endpoints })
  }

  /** Resolves once `member`, which may be this node, is removed. Only an explicit timeout extends the sequence. */
  leave(member: Member, timeoutMs: number, isExplicit: boolean): Promise<void> {
    const supervisor = this.#supervisor
    if (member.uid !== supervisor.current.identity.uid) {
      const removed = this.#removals.of(member, timeoutMs)
      supervisor.current.submit({ type: 'leave', uid: member.uid })
      return removed
    }
    this.#leaveByMs = this.#clock.nowMs() + (isExplicit ? timeoutMs : 0)
    // The delay lets waiting units start. A part of it would start none, so a short timeout skips it.
    const delayMs = supervisor.hooks?.leaveDelayMs() ?? 0
    supervisor.leave(delayMs <= timeoutMs / 2 ? delayMs : 0)
    return this.awaitOwnRemoval(timeoutMs)
  }

  /** Rejects if the node ends for another reason during the wait. */
  async awaitOwnRemoval(timeoutMs: number): Promise<void> {
    const { outcome: before, current, node } = this.#supervisor
    const { nodeId } = current.identity
    const closed = await this.#removals.within(node.closed, timeoutMs, nodeId, this.sequence)
    if (before !== undefined || closed.reason === 'left') return
    const why = closed.detail === '' ? closed.reason : `${closed.reason}, ${closed.detail}`
    throw new SkeinError('ERR_SKEIN_CLOSED', `node ${nodeId} ended before it had left: ${why}`)
  }

  /** Leaves, and closes the node after `timeoutMs` at the latest. */
  shutdown(timeoutMs: number): void {
    const supervisor = this.#supervisor
    this.#closeAtMs = Math.min(this.#closeAtMs ?? Number.POSITIVE_INFINITY, this.#clock.nowMs() + timeoutMs)
    if (timeoutMs === 0) return supervisor.end()
    if (!supervisor.isMember) return supervisor.abandonJoin()
    // Liveness: an unreachable member blocks the exit. It must not keep this node's locks and vote too.
    const timer = this.#clock.schedule(Math.ceil(timeoutMs / 2), () => {
      if (supervisor.isMember) void this.runSequence()
    })
    void supervisor.node
      .leave({ timeoutMs })
      .catch(() => supervisor.end(this.#whyNotLeft(timeoutMs)))
      .finally(() => timer.cancel())
  }

  /** Runs once per incarnation. `leave()` never closes the node, so its timeout can only extend the default time. */
  runSequence(): Promise<void> {
    const nowMs = this.#clock.nowMs()
    const endMs = this.#closeAtMs ?? Math.max(this.#leaveByMs, nowMs + RUNTIME_LIMITS.shutdownTimeoutMs)
    this.#running ??= this.sequence.run(endMs - nowMs)
    return this.#running
  }

  /** The incarnation has ended. */
  cancelSequence(): void {
    this.sequence.cancel()
    this.#running = undefined
  }

  /** The outcome as users see it, which includes state that a shutdown has left at risk. */
  outcomeOf(closed: Closed): Closed {
    if (closed.reason !== 'left' && this.#closeAtMs === undefined) return closed
    return this.sequence.outcomeOf(closed, unanswered(this.#supervisor.current.endpoints.both))
  }

  #whyNotLeft(timeoutMs: number): string {
    const { blockers } = this.#supervisor.state
    const why = blockers.length === 0 ? '' : ` (${blockersText(blockers)})`
    return `it could not leave within ${timeoutMs} ms${why}; the other members will treat it as crashed`
  }
}

/** Waits for a member's removal. */
export class Removals {
  constructor(
    private readonly hub: EventHub,
    private readonly clock: ShellClock,
    private readonly state: () => ClusterState,
  ) {}

  /** Waits until another member is removed. Rejects if this node closes or rejoins first. */
  async of(subject: Member, timeoutMs: number): Promise<void> {
    const removal = new Deferred<void>()
    const onRemoved = (event: EventOf<'memberRemoved'>) => {
      if (event.member.uid === subject.uid) removal.resolve()
    }
    const onClosed = (event: EventOf<'closed' | 'rejoining'>) =>
      removal.reject(
        new SkeinError(
          'ERR_SKEIN_CLOSED',
          `this node was out of the cluster (${event.reason}) before ${nodeText(subject)} left`,
        ),
      )
    this.hub.on('memberRemoved', onRemoved)
    this.hub.on('closed', onClosed)
    this.hub.on('rejoining', onClosed)
    try {
      await this.within(removal.promise, timeoutMs, nodeText(subject))
    } finally {
      this.hub.off('memberRemoved', onRemoved)
      this.hub.off('closed', onClosed)
      this.hub.off('rejoining', onClosed)
    }
  }

  /** Rejects with `ERR_SKEIN_LEAVE_TIMEOUT` when `promise` takes longer. `own` is given if this node leaves. */
  within<T>(
    promise: Promise<T>,
    timeoutMs: number,
    who: string,
    own?: Pick<ShutdownSequence, 'waitText'>,
  ): Promise<T> {
    return withTimeout(promise, this.clock, timeoutMs, () => {
      const { blockers } = this.state()
      const why = blockers.length === 0 ? '' : ` Convergence is blocked: ${blockersText(blockers)}.`
      const work = own?.waitText === undefined ? '' : ` ${own.waitText}.`
      return new SkeinError(
        'ERR_SKEIN_LEAVE_TIMEOUT',
        `${who} has not been removed within ${timeoutMs} ms and is still leaving.${work}${why} Wait for it, or close()`,
        { retryable: true },
      )
    })
  }
}
