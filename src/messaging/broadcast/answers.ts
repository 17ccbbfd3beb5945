/** The option and result types of `requestAll`. */
import type { Member } from '../../membership/model/model.js'
import type { MessageHeaders } from '../headers.js'
import type { ParentContext } from '../types.js'

export interface RequestAllOptions {
  /** Only members with this role. */
  readonly role?: string | undefined
  /** Only members in this zone. */
  readonly zone?: string | undefined
  /** Only members for which this returns true. */
  readonly where?: ((member: Member) => boolean) | undefined
  /** Whether this node also gets the request. Default true. */
  readonly includeSelf?: boolean | undefined
  /** The timeout for all responses together. Default 10_000. */
  readonly timeoutMs?: number | undefined
  /** Cancels the pending requests. The iteration then throws `ERR_SKEIN_ABORTED`. */
  readonly signal?: AbortSignal | undefined
  /** The context of the handler that makes this call. The call inherits its deadline and its cancellation. */
  readonly parent?: ParentContext | undefined
  /** Headers sent to each member. */
  readonly headers?: MessageHeaders | undefined
  /**
   * With more recipients than this, some of them forward the request and can read the responses. Default 64.
   */
  readonly directMax?: number | undefined
}

export interface Answer<T = Uint8Array> {
  readonly member: Member
  readonly value: T
}

/**
 * Why a member did not respond. `busy`: a queue was full, or the member's event loop was stalled at the
 * timeout. `failed`: its handler threw, or a value was invalid.
 */
export type SilenceReason = 'unreachable' | 'busy' | 'noHandler' | 'timedOut' | 'failed'

/** A member that did not respond successfully. */
export interface Silence {
  readonly member: Member
  readonly reason: SilenceReason
  /** False if the member's handler certainly did not run. */
  readonly maybeHandled: boolean
  /** The error with which a direct request to this member would have rejected. */
  readonly error: unknown
}

/**
 * The responses in arrival order; it can be iterated once. After the last response, the loop throws an error
 * with `silent` if a member is silent for a reason other than `noHandler`.
 * Breaking out early cancels the remaining requests. After an abort or a local
 * shutdown, it yields the responses received so far and then throws `ERR_SKEIN_ABORTED` or
 * `ERR_SKEIN_CLOSED`.
 */
export interface Answers<T = Uint8Array> extends AsyncIterable<Answer<T>> {
  /** All selected members, including unreachable ones. */
  readonly members: readonly Member[]
  /** The members that did not respond, with the reasons. The list is complete once iteration has ended. */
  readonly silent: readonly Silence[]
  /** Waits for all members and returns the results, also if some members are silent. */
  collect(): Promise<{ readonly answers: readonly Answer<T>[]; readonly silent: readonly Silence[] }>
}
