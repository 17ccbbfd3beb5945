/** What `requestAll` takes and returns. */
import type { Member } from '../../core/model/model.js'
import type { MessageHeaders } from '../headers.js'

export interface RequestAllOptions {
  /** Only members with this role. */
  readonly role?: string | undefined
  /** Only members in this zone. */
  readonly zone?: string | undefined
  /** Only members for which this returns true. */
  readonly where?: ((member: Member) => boolean) | undefined
  /** Whether this node is asked too. Default true. */
  readonly includeSelf?: boolean | undefined
  /** For all answers together. Default 10_000. */
  readonly timeoutMs?: number | undefined
  /** Gives up what is not answered yet; the loop throws `ERR_SKEIN_ABORTED`. */
  readonly signal?: AbortSignal | undefined
  /** Texts that go along to each member. */
  readonly headers?: MessageHeaders | undefined
  /** Up to so many members are asked directly; more by way of some of them, which read what passes. Default 64. */
  readonly directMax?: number | undefined
}

export interface Answer<T = Uint8Array> {
  readonly member: Member
  readonly value: T
}

/** `busy`: it refused for lack of room, or its event loop stood still to the end. `failed`: its handler threw, or a value was invalid. */
export type SilenceReason = 'unreachable' | 'busy' | 'noHandler' | 'timedOut' | 'failed'

/** A member that gave no answer. */
export interface Silence {
  readonly member: Member
  readonly reason: SilenceReason
  /** False where it is certain that its handler has not had the request. */
  readonly maybeHandled: boolean
  /** What a request to this member alone would have been rejected with. */
  readonly error: unknown
}

/**
 * The answers as they come, for one loop. It ends when each member has answered or is in `silent`. Leaving it early gives up the rest. It throws
 * `ERR_SKEIN_ABORTED`, or `ERR_SKEIN_CLOSED` where this node ends, after the answers that had come.
 */
export interface Answers<T = Uint8Array> extends AsyncIterable<Answer<T>> {
  /** All who are meant, whether they can be reached or not. */
  readonly members: readonly Member[]
  /** Who has given no answer, and why. It grows while the answers come, and is complete when the loop has ended. */
  readonly silent: readonly Silence[]
  /** In place of a loop: waits for the end. */
  collect(): Promise<{ readonly answers: readonly Answer<T>[]; readonly silent: readonly Silence[] }>
}
