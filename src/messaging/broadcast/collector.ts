/**
 * Collects the results of one `requestAll`. Each selected member yields one `Answer` or `Silence`, unless the
 * call is canceled or this node closes first.
 */
import type { Uid } from '../../base/address.js'
import { isSkeinError, SkeinError, type SkeinErrorCode } from '../../base/errors.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import type { Member } from '../../membership/model/model.js'
import { abortedError, about, peerText, UnsentError, unreachableError } from '../failures.js'
import type { Answer, Answers, Silence, SilenceReason } from './answers.js'

const REASONS: Partial<Record<SkeinErrorCode, SilenceReason>> = {
  ERR_SKEIN_UNREACHABLE: 'unreachable',
  ERR_SKEIN_QUARANTINED: 'unreachable',
  ERR_SKEIN_BUSY: 'busy',
  ERR_SKEIN_OUTBOX_FULL: 'busy',
  ERR_SKEIN_NO_HANDLER: 'noHandler',
  ERR_SKEIN_TIMEOUT: 'timedOut',
}

const CODES: Record<SilenceReason, SkeinErrorCode> = {
  unreachable: 'ERR_SKEIN_UNREACHABLE',
  busy: 'ERR_SKEIN_BUSY',
  noHandler: 'ERR_SKEIN_NO_HANDLER',
  timedOut: 'ERR_SKEIN_TIMEOUT',
  failed: 'ERR_SKEIN_REMOTE_ERROR',
}

export interface CollectorPorts {
  readonly topic: string
  readonly signal: AbortSignal | undefined
  /** Reports a member that was not asked, because it is unreachable. */
  unsent?(error: SkeinError): void
  isStalled(uid: Uid): boolean
  /** Called once, when no more responses are awaited. */
  ended(): void
}

export class Collector<T> implements Answers<T> {
  readonly members: readonly Member[]
  readonly silent: Silence[] = []
  readonly #ports: CollectorPorts
  readonly #awaited = new Map<Uid, Member>()
  #unread: Answer<T>[] = []
  #end: { readonly error?: unknown } | undefined
  #wake: (() => void) | undefined
  #iterator: AsyncGenerator<Answer<T>, void> | undefined
  /** The error with which the loop has reported silent members. */
  #incomplete: SkeinError | undefined
  readonly #onAbort = () => this.#finish({ error: abortedError(this.#ports.topic) })

  constructor(members: readonly Member[], ports: CollectorPorts) {
    this.members = members
    this.#ports = ports
  }

  /** Calls `ask` for each member that is not unreachable. */
  begin(ask: (member: Member) => Promise<T>): void {
    const { signal, topic } = this.#ports
    if (signal?.aborted === true) return this.#onAbort()
    if (this.members.length === 0) return this.#finish({})
    whenAborted(signal, this.#onAbort)
    for (const member of this.members) this.#awaited.set(member.uid, member)
    for (const member of this.members) {
      if (member.reachability !== 'unreachable')
        ask(member).then(
          (value) => this.#answered(member, value),
          (error) => this.#failed(member, error),
        )
      else {
        const error = new UnsentError(member, unreachableText(topic, member))
        this.#ports.unsent?.(error)
        this.#failAsUnreachable(member, error, false)
      }
    }
  }

  /** Fails a member that has become unreachable, without waiting for the timeout. */
  giveUp(uid: Uid): void {
    const member = this.#awaited.get(uid)
    if (member !== undefined)
      this.#failAsUnreachable(
        member,
        unreachableError(member, unreachableText(this.#ports.topic, member)),
        true,
      )
  }

  [Symbol.asyncIterator](): AsyncGenerator<Answer<T>, void> {
    this.#iterator ??= this.#read()
    return this.#iterator
  }

  async collect(): Promise<{ answers: Answer<T>[]; silent: readonly Silence[] }> {
    const answers: Answer<T>[] = []
    try {
      for await (const answer of this) answers.push(answer)
    } catch (error) {
      if (error !== this.#incomplete) throw error
    }
    return { answers, silent: this.silent }
  }

  async *#read(): AsyncGenerator<Answer<T>, void> {
    try {
      while (this.#unread.length > 0 || this.#end === undefined) {
        const batch = this.#unread
        this.#unread = []
        // Speed: `yield*` would wrap each answer in further promises.
        for (const answer of batch) yield answer
        if (batch.length === 0)
          await new Promise<void>((resolve) => {
            this.#wake = resolve
          })
      }
      if ('error' in this.#end) throw this.#end.error
      this.#throwIfIncomplete()
    } finally {
      this.#finish({})
    }
  }

  /** A member without the handler has no answer to give. The first other silent member determines the code. */
  #throwIfIncomplete(): void {
    const { silent, members } = this
    const { topic } = this.#ports
    const missing = silent.filter(({ reason }) => reason !== 'noHandler')
    if (missing.length === 0) return
    const { member, reason, error: cause } = missing[0]!
    const text = `requestAll ${JSON.stringify(topic)} lacks the answers of ${missing.length} of ${members.length} members, first of ${peerText(member)} (${reason}). See error.silent, or use collect() to accept a partial result`
    const maybeHandled = silent.length < members.length || silent.some((one) => one.maybeHandled)
    this.#incomplete = Object.assign(new SkeinError(CODES[reason], text, { cause }), {
      topic,
      maybeHandled,
      silent,
    })
    throw this.#incomplete
  }

  #failAsUnreachable(member: Member, error: unknown, maybeHandled: boolean): void {
    const { uid, nodeId, address } = member
    this.#failed(member, about(error, { uid, nodeId, address }, this.#ports.topic, maybeHandled))
  }

  #answered(member: Member, value: T): void {
    if (!this.#awaited.delete(member.uid)) return
    this.#unread.push({ member, value })
    this.#advance()
  }

  #failed(member: Member, error: unknown): void {
    if (!this.#awaited.delete(member.uid)) return
    const known = isSkeinError(error) ? error : undefined
    if (known?.code === 'ERR_SKEIN_CLOSED') return this.#finish({ error })
    const reported = (known && REASONS[known.code]) ?? 'failed'
    const reason = reported === 'timedOut' && this.#ports.isStalled(member.uid) ? 'busy' : reported
    this.silent.push({ member, reason, maybeHandled: known?.maybeHandled ?? true, error })
    this.#advance()
  }

  #advance(): void {
    if (this.#awaited.size === 0) this.#finish({})
    else this.#wake?.()
  }

  #finish(end: { readonly error?: unknown }): void {
    if (this.#end !== undefined) return
    this.#end = end
    this.#awaited.clear()
    forgetAbort(this.#ports.signal, this.#onAbort)
    this.#ports.ended()
    this.#wake?.()
  }
}

function unreachableText(topic: string, member: Member): string {
  return `request ${JSON.stringify(topic)}: ${peerText(member)} is unreachable`
}
