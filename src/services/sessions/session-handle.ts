/** The session that the application gets. Its state refers to all other sessions, which a log of it must not show. */
import type { AnyMessageType } from '../../messaging/codecs/message-type.js'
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
    return this.#session.flushed(extra)
  }

  stored(extra?: unknown): Promise<void> {
    return this.#session.stored(extra)
  }

  moveTo(to: SessionTarget): Promise<void> {
    return this.#session.moveTo(to)
  }

  close(): Promise<void> {
    return this.#session.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#session[Symbol.asyncDispose]()
  }
}
