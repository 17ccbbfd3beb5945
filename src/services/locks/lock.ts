/** Locks and elections, as users hold them. */
import type { Member } from '../../core/model/model.js'

export interface LockOptions {
  /** How long to wait for it. Default 60_000. */
  readonly timeoutMs?: number | undefined
  /** Gives up waiting, with `ERR_SKEIN_ABORTED`. It does not release a lock that is held. */
  readonly signal?: AbortSignal | undefined
}

/** The time for which this node holds a lock, or leads. */
export interface Tenure {
  readonly name: string
  /** Higher than that of every earlier holder. Hand it to whatever you write to, and let that refuse a lower one. */
  readonly fence: number
  /** Aborted when the work is to stop: this node leaves or ends, or others may have taken it for dead. */
  readonly signal: AbortSignal
  /** Resolves at once, or, after this process stood still for long, when it is sure again that it is a member. Rejects once `signal` is aborted. */
  ready(): Promise<void>
}

export interface Lock extends Tenure, AsyncDisposable {
  /** Gives it to whoever has waited longest. Resolves when the table of locks has been told, or could not be: then it is told later. Idempotent; never rejects. */
  release(): Promise<void>
}

/**
 * This node stands for leader until `close`. A loop over it has a turn each time this node is elected: work until `signal` is aborted, and the next
 * leader begins when the turn has ended. Leaving the loop closes the election.
 */
export interface Election extends AsyncIterable<Tenure>, AsyncDisposable {
  readonly name: string
  /** This node leads now. */
  readonly isLeader: boolean
  /** Who leads, as far as this node has heard; undefined while nobody does. */
  readonly leader: Member | undefined
  /** Steps down, and stands no more. A turn of the loop is not waited for. */
  close(): Promise<void>
}
