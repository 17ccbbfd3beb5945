/**
 * Acquires, renews and releases the downing strategy's lease for the state machine. Errors and timeouts are
 * reported as answers, because the machine waits for one.
 */
import { LEASE_ANSWER_MS } from '../../core/downing/timing.js'
import type { LeaseAnswer } from '../../core/model/machine-io.js'
import { errorText } from '../../errors.js'
import type { ShellClock } from '../../time/clock.js'
import type { Lease } from './lease.js'

/** Refuses every request. Used if the strategy has no lease. */
const NO_LEASE: Lease = {
  ttlMs: LEASE_ANSWER_MS,
  acquire: () => Promise.reject(new Error('the strategy has no lease')),
  renew: () => Promise.resolve(false),
  release: () => Promise.resolve(),
}

/** Renewal attempts per `ttlMs`. */
const RENEWALS_PER_TTL = 3

export class LeaseRenewer {
  readonly #lease: Lease
  readonly #holder: string
  readonly #clock: ShellClock
  readonly #answer: (answer: LeaseAnswer) => void
  /** The token of the current grant. Late grants for earlier requests are released. */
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

  /** Probes the lease and returns the error, if any, so that it is noticed before a partition. */
  async fault(): Promise<string | undefined> {
    try {
      // Token 0 is never granted, so this has no effect.
      await this.#lease.renew(0)
      return undefined
    } catch (error) {
      return errorText(error)
    }
  }

  /**
   * Answers `granted` or `refused` within `LEASE_ANSWER_MS`, unless it is released or stopped first. `lost`
   * may follow a grant.
   */
  acquire(): void {
    const request = ++this.#request
    const askedAtMs = this.#clock.nowMs()
    let granted: number | undefined
    // Release an unused grant, so that the next candidate need not wait for its expiry.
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
        // Safety: a node must not decide without knowing which members earlier holders removed.
        if (this.#lease.note !== undefined && removed === undefined) return refuse('its note cannot be read')
        if (request !== this.#request) return giveBack()
        this.#timer?.cancel()
        this.#token = reply.token
        this.#renewUntil(askedAtMs + (reply.waitedMs ?? 0) + this.#lease.ttlMs)
        this.#answer({ outcome: 'granted', token: reply.token, removed })
      },
      (error) => refuse(`the lease request failed: ${errorText(error)}`),
    )
  }

  /** Records removed members in the lease. Answers exactly once, unless the lease is lost first. */
  note(removed: readonly string[]): void {
    const request = this.#request
    const token = this.#token
    const fail = (): void => {
      if (request === this.#request) this.#lost('it did not record the removed members')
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
    // If the release fails, the grant expires.
    if (token !== undefined) void this.#lease.release(token).catch(() => {})
  }

  /** Stops renewing without releasing, so that other nodes find the lease held until it expires. */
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
    // Schedule the next attempt now, in case this one hangs.
    this.#renewUntil(untilMs)
    const renewed = await this.#lease.renew(this.#token as number).catch(() => undefined)
    if (request !== this.#request || renewed === undefined) return
    if (!renewed) return this.#lost('another node may have it')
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
  return holder === undefined ? 'another node has it' : `${holder} has it`
}
