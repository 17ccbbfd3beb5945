/** The pending calls of `flushed()`, and the losses that they must report. */
import { SkeinError } from '../../base/errors.js'
import type { Undelivered } from './ports.js'

/** Dropped messages that no callback has received. */
interface Loss {
  readonly first: Pick<Undelivered, 'sequence' | 'topic' | 'reason'>
  readonly count: number
}

interface Wait {
  readonly upTo: number
  readonly reportsLoss: boolean
  loss: Loss | undefined
  resolve(): void
  reject(error: SkeinError): void
}

export class FlushWaits {
  readonly #waits: Wait[] = []
  /** The loss that no pending call covers. The next call reports it. */
  #unreported: Loss | undefined

  constructor(private readonly session: { readonly to: string }) {}

  /** The last message that a call waits for. */
  get upTo(): number | undefined {
    return this.#waits.at(-1)?.upTo
  }

  /** With `reportsLoss` false, the call leaves every loss to the others. */
  add(upTo: number, reportsLoss: boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waits.push({
        upTo,
        loss: reportsLoss ? this.#unreported : undefined,
        resolve,
        reject,
        reportsLoss,
      })
      if (reportsLoss) this.#unreported = undefined
    })
  }

  noteLoss(messages: readonly Undelivered[]): void {
    const reporting = this.#waits.filter(({ reportsLoss }) => reportsLoss)
    for (const wait of reporting)
      wait.loss = withMessages(
        wait.loss,
        messages.filter(({ sequence }) => sequence <= wait.upTo),
      )
    const coveredUpTo = reporting.at(-1)?.upTo ?? 0
    this.#unreported = withMessages(
      this.#unreported,
      messages.filter(({ sequence }) => sequence > coveredUpTo),
    )
  }

  /** Settles the calls whose messages have all left the outbox. */
  settleUpTo(sequence: number): void {
    while (this.#waits[0] !== undefined && this.#waits[0].upTo <= sequence) {
      const { loss, resolve, reject } = this.#waits.shift()!
      if (loss === undefined) resolve()
      else reject(undeliveredError(this.session.to, loss))
    }
  }

  rejectAll(error: SkeinError): void {
    for (const { reject } of this.#waits.splice(0)) reject(error)
  }
}

function withMessages(loss: Loss | undefined, messages: readonly Undelivered[]): Loss | undefined {
  if (messages[0] === undefined) return loss
  const { sequence, topic, reason } = loss?.first ?? messages[0]
  return { first: { sequence, topic, reason }, count: (loss?.count ?? 0) + messages.length }
}

function undeliveredError(to: string, { first, count }: Loss): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_UNDELIVERED',
    `the session to ${to} has given up ${count} message(s), first number ${first.sequence} of ${JSON.stringify(first.topic)} (${first.reason}). The session stays open. Pass onUndelivered to get such messages back`,
  )
}
