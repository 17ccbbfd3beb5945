/** Public types of locks and elections. */

import type { Member } from '../../membership/model/model.js'
import type { ParentContext } from '../../messaging/types.js'

export interface LockOptions {
  /** How long to wait for the lock, in milliseconds. Default: 60,000. */
  readonly timeoutMs?: number | undefined
  /** Cancels the wait with `ERR_SKEIN_ABORTED`. It does not release a lock that is already held. */
  readonly signal?: AbortSignal | undefined
  /**
   * The context of the handler that needs the lock. Its deadline replaces the default timeout. That deadline and
   * its cancellation end the wait, or abort the `signal` of a lock that is held.
   */
  readonly parent?: ParentContext | undefined
}

export interface ElectionOptions {
  /**
   * The context of the handler that runs the election. Its deadline and its cancellation end the candidacy: the
   * leader's `signal` aborts, and the loop throws `ERR_SKEIN_TIMEOUT` or `_ABORTED`.
   */
  readonly parent?: ParentContext | undefined
}

/** The period during which this node holds a lock or leads an election. */
export interface Tenure {
  readonly name: string
  /**
   * The fencing token, which is higher than that of every earlier holder. Pass it with each external write,
   * and have the receiver reject lower tokens.
   */
  readonly fence: number
  /**
   * Aborts when the work must stop: this node has lost its lease, is leaving, or has closed, or the `parent`
   * has ended. Releasing a lock also aborts it.
   */
  readonly signal: AbortSignal
  /**
   * Resolves when it is safe to continue. That is immediate, except after a process pause, when the node must
   * first confirm its ownership. Rejects once `signal` has aborted.
   */
  ready(): Promise<void>
}

export interface Lock extends Tenure, AsyncDisposable {
  /**
   * Passes the lock to the longest-waiting caller whose node is not unreachable. Resolves after the first
   * attempt to notify the lock table; a failed attempt is retried in the background. It is idempotent and
   * never rejects.
   */
  release(): Promise<void>
}

/**
 * This node's candidacy, which lasts until `close`. A `for await` loop runs once each time the node is
 * elected, and should work until `signal` aborts. In a graceful handoff, the next leader starts after that
 * iteration has ended. Leaving the loop closes the election.
 */
export interface Election extends AsyncIterable<Tenure>, AsyncDisposable {
  readonly name: string
  /** True while this node is the leader. */
  readonly isLeader: boolean
  /** The leader as last known to this node, or undefined if there is none. */
  readonly leader: Member | undefined
  /** Steps down and ends the candidacy. It does not wait for the current iteration of the loop. */
  close(): Promise<void>
}
