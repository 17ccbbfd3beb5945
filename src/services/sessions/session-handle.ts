/** The session that the application gets. Its state refers to all other sessions, which a log of it must not show. */

import type { AnyMessageType } from '../../messaging/codecs/message-type.js'
import { SESSION_TOPIC } from '../../messaging/dispatch/topics.js'
import { requestingTurn } from '../../messaging/turns/running-turn.js'
import type { ReliableSession, Session, SessionTarget } from './session.js'

export class SessionHandle implements Session {
  readonly id: string
  readonly #session: ReliableSession

  constructor(session: ReliableSession) {
    this.id = session.id
    this.#session = session
  }

  get to(): string {
    return this.#session.to
  }

  get waiting(): Session['waiting'] {
    return this.#session.waiting
  }

  get sequence(): number {
    return this.#session.sequence
  }

  get writableNeedDrain(): boolean {
    return this.#session.writableNeedDrain
  }

  send(topic: string | AnyMessageType, value: unknown, extra?: unknown): boolean {
    return this.#session.send(topic, value, extra)
  }

  drain(extra?: unknown): Promise<void> {
    return this.#session.drain(extra)
  }

  flushed(extra?: unknown): Promise<void> {
    return this.#afterSends(() => this.#session.flushed(extra))
  }

  stored(extra?: unknown): Promise<void> {
    return this.#afterSends(() => this.#session.stored(extra))
  }

  moveTo(to: SessionTarget): Promise<void> {
    return this.#afterSends(() => this.#session.moveTo(to))
  }

  close(): Promise<void> {
    return this.#afterSends(() => this.#session.close())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#afterSends(() => this.#session[Symbol.asyncDispose]())
  }

  /** The messages of a unit's handler enter the session only once its changes are saved. */
  #afterSends(start: () => Promise<void>): Promise<void> {
    const limits = () => ({ timeoutMs: Number.POSITIVE_INFINITY })
    return requestingTurn()?.request({ to: this.#session, topic: SESSION_TOPIC, limits, start }) ?? start()
  }
}
