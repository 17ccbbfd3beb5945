/**
 * Asks for the lease of a downing strategy when the machine wants it, and renews it until the machine gives it back. Whatever
 * goes wrong is an answer: the machine waits for one.
 */
import { LEASE_ANSWER_MS } from '../../core/downing/strategies/lease-majority.js'
import type { LeaseAnswer } from '../../core/model/machine-io.js'
import type { ShellClock } from '../../time/clock.js'
import type { Lease } from './lease.js'

/** Of a strategy that has none: what it asks for is refused. */
const NO_LEASE: Lease = {
  ttlMs: LEASE_ANSWER_MS,
  acquire: () => Promise.reject(new Error('the strategy comes without a lease')),
  renew: () => Promise.resolve(false),
  release: () => Promise.resolve(),
}

/** Renewals within one `ttlMs`: two may fail. */
const RENEWALS_PER_TTL = 3

export class LeaseKeeper {
  readonly #lease: Lease
  readonly #holder: string
  readonly #clock: ShellClock
  readonly #answer: (answer: LeaseAnswer) => void
  /** Of the grant that counts; replies to older requests are given back. */
  #token: number | undefined
  #request = 0
  #timer: { cancel(): void } | undefined

  constructor(
    lease: Lease | undefined,
    holder: string,
    clock: ShellClock,
    answer: (answer: LeaseAnswer) => void,
  ) {
    this.#lease = lease ?? NO_LEASE
    this.#holder = holder
    this.#clock = clock
    this.#answer = answer
  }

  /** Resolves with what is wrong with the lease, if anything: better known before the network is cut. */
  async fault(): Promise<string | undefined> {
    try {
      // No grant has this token, so that nothing changes.
      await this.#lease.renew(0)
      return undefined
    } catch (error) {
      return textOf(error)
    }
  }

  /** Exactly one answer follows, within `LEASE_ANSWER_MS`. */
  acquire(): void {
    const request = ++this.#request
    const askedAtMs = this.#clock.nowMs()
    let granted: number | undefined
    // Whoever asks next must not wait for it to run out.
    const giveBack = (): void => {
      if (granted !== undefined) void this.#lease.release(granted).catch(() => {})
      granted = undefined
    }
    const refuse = (detail: string, holder?: string): void => {
      giveBack()
      if (request !== this.#request) return
      this.#forget()
      this.#answer({ outcome: 'refused', holder, detail })
    }
    this.#timer = this.#clock.schedule(LEASE_ANSWER_MS, () =>
      refuse(`the lease did not answer within ${LEASE_ANSWER_MS} ms`),
    )
    void this.#ask(request).then(
      async (reply) => {
        if (!reply.granted) return refuse(holderText(reply.holder), reply.holder)
        granted = reply.token
        const removed = await this.#lease.note?.(reply.token, []).catch(() => undefined)
        // Whoever does not know whom others have removed must not decide.
        if (this.#lease.note !== undefined && removed === undefined) return refuse('its note cannot be read')
        if (request !== this.#request) return giveBack()
        this.#timer?.cancel()
        this.#token = reply.token
        this.#renewUntil(askedAtMs + this.#lease.ttlMs)
        this.#answer({ outcome: 'granted', token: reply.token, removed })
      },
      (error) => refuse(`the lease cannot be asked for: ${textOf(error)}`),
    )
  }

  /** Exactly one answer follows, unless the lease is lost before. */
  note(removed: readonly string[]): void {
    const request = this.#request
    const token = this.#token
    const fail = (): void => {
      if (request === this.#request) this.#lost('it did not note who is removed')
    }
    if (token === undefined || this.#lease.note === undefined) return fail()
    const timer = this.#clock.schedule(LEASE_ANSWER_MS, fail)
    void this.#lease.note(token, removed).then(
      (noted) => {
        timer.cancel()
        if (noted === undefined) return fail()
        if (request === this.#request) this.#answer({ outcome: 'noted', removed: noted })
      },
      () => {
        timer.cancel()
        fail()
      },
    )
  }

  release(): void {
    const token = this.#token
    this.#forget()
    // What cannot be given back runs out.
    if (token !== undefined) void this.#lease.release(token).catch(() => {})
  }

  /** Of a node that ends: the lease runs out by itself, so that those who are left still find it taken. */
  stop(): void {
    this.#forget()
  }

  async #ask(request: number): ReturnType<Lease['acquire']> {
    return this.#lease.acquire(this.#holder, (detail) => {
      if (request === this.#request && this.#token !== undefined) this.#lost(detail)
    })
  }

  #renewUntil(untilMs: number): void {
    const pauseMs = this.#lease.ttlMs / RENEWALS_PER_TTL
    this.#timer = this.#clock.schedule(Math.min(pauseMs, Math.max(0, untilMs - this.#clock.nowMs())), () => {
      void this.#renew(untilMs)
    })
  }

  async #renew(untilMs: number): Promise<void> {
    const request = this.#request
    const askedAtMs = this.#clock.nowMs()
    if (askedAtMs >= untilMs) return this.#lost('it could not be renewed in time')
    // The next attempt does not wait for this one to fail.
    this.#renewUntil(untilMs)
    const renewed = await this.#lease.renew(this.#token as number).catch(() => undefined)
    if (request !== this.#request || renewed === undefined) return
    if (!renewed) return this.#lost('somebody else may have it')
    this.#timer?.cancel()
    this.#renewUntil(Math.max(untilMs, askedAtMs + this.#lease.ttlMs))
  }

  #lost(detail: string): void {
    this.#forget()
    this.#answer({ outcome: 'lost', detail })
  }

  #forget(): void {
    this.#request++
    this.#token = undefined
    this.#timer?.cancel()
    this.#timer = undefined
  }
}

function holderText(holder: string | undefined): string {
  return holder === undefined ? 'somebody else has it' : `${holder} has it`
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
