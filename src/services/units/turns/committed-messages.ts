/**
 * Sends the one-way messages of a unit's handlers after their commit. The handler can no longer get an error, so a
 * message that finds a full outbox waits for room, in order. Any other failure is a dead letter.
 */
import { NO_UID } from '../../../base/address.js'
import { isSkeinError } from '../../../base/errors.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { reasonOf } from '../../../messaging/routing/held-calls.js'
import type { TurnMessage } from '../../../messaging/turns/running-turn.js'
import type { DeadLetterReason } from '../../../messaging/types.js'
import { DELIVERY_LIMITS } from '../delivery/limits.js'

export type TurnRuntime = Pick<ServiceRuntime, 'clock' | 'publish' | 'dateMs'> &
  Partial<Pick<ServiceRuntime, 'shutdown'>>

const NOBODY = { uid: NO_UID, nodeId: '', address: { host: '', port: 0 } }

export class CommittedMessages {
  /** By recipient. */
  readonly #waiting = new Map<unknown, { readonly messages: TurnMessage[]; readonly error: unknown }>()

  constructor(private readonly runtime: TurnRuntime) {}

  /** Throws the error that a send outside a handler would get. This also bounds the waiting messages. */
  refuseIfFull(to: unknown): void {
    if (this.#waiting.has(to)) throw this.#waiting.get(to)!.error
  }

  send(message: TurnMessage): void {
    const queue = this.#waiting.get(message.to)
    if (queue !== undefined) return void queue.messages.push(message)
    const error = this.#attempt(message, true)
    if (error === undefined) return
    const messages = [message]
    this.#waiting.set(message.to, { messages, error })
    const sent = this.#sendWhenRoom(message.to, messages)
    void sent.then(this.runtime.shutdown?.add('finishLateMessages', () => sent))
  }

  report({ topic, bytes }: TurnMessage, reason: DeadLetterReason, peer = NOBODY): void {
    this.runtime.publish({ type: 'deadLetter', reason, peer, topic, bytes, count: 1, maybeDelivered: false })
  }

  async #sendWhenRoom(to: unknown, messages: readonly TurnMessage[]): Promise<void> {
    const { clock } = this.runtime
    const endMs = clock.nowMs() + DELIVERY_LIMITS.unitTimeoutMs
    for (const message of messages)
      while (this.#attempt(message, clock.nowMs() < endMs) !== undefined)
        await new Promise<void>((resolve) => clock.schedule(DELIVERY_LIMITS.outboxRetryMs, resolve))
    this.#waiting.delete(to)
  }

  /** Returns the error for which the message must wait, if any. */
  #attempt(message: TurnMessage, mayWait: boolean): unknown {
    try {
      message.send()
    } catch (error) {
      const { code, peer } = isSkeinError(error) ? error : { code: undefined, peer: undefined }
      if (mayWait && (code === 'ERR_SKEIN_OUTBOX_FULL' || code === 'ERR_SKEIN_BROADCASTS_FULL')) return error
      this.report(message, reasonOf(error), peer)
    }
    return undefined
  }
}
