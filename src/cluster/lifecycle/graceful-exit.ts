/** Waits for a member's removal. Other members can block it indefinitely, so a timeout names the blockers. */

import { SkeinError } from '../../base/errors.js'
import type { ShellClock } from '../../base/time/clock.js'
import { Deferred } from '../../base/time/deferred.js'
import { withTimeout } from '../../base/time/with-timeout.js'
import type { ClusterState, Member } from '../../membership/model/model.js'
import type { ShutdownSequence } from '../../messaging/shutdown/shutdown-sequence.js'
import type { EventOf } from '../events/events.js'
import type { EventHub } from '../events/hub.js'
import { blockersText, nodeText } from '../text/events.js'

export class Removals {
  readonly #hub: EventHub
  readonly #clock: ShellClock
  readonly #state: () => ClusterState

  constructor(hub: EventHub, clock: ShellClock, state: () => ClusterState) {
    this.#hub = hub
    this.#clock = clock
    this.#state = state
  }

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
    this.#hub.on('memberRemoved', onRemoved)
    this.#hub.on('closed', onClosed)
    this.#hub.on('rejoining', onClosed)
    try {
      await this.within(removal.promise, timeoutMs, nodeText(subject))
    } finally {
      this.#hub.off('memberRemoved', onRemoved)
      this.#hub.off('closed', onClosed)
      this.#hub.off('rejoining', onClosed)
    }
  }

  /** Rejects with `ERR_SKEIN_LEAVE_TIMEOUT` when `promise` takes longer. `own` is given if this node leaves. */
  within<T>(
    promise: Promise<T>,
    timeoutMs: number,
    who: string,
    own?: Pick<ShutdownSequence, 'waitText'>,
  ): Promise<T> {
    return withTimeout(promise, this.#clock, timeoutMs, () => {
      const { blockers } = this.#state()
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
