/**
 * Acquires, renews and releases the downing strategy's lease for the state machine. Errors and timeouts are
 * reported as answers, because the machine waits for one.
 */

import { isStrayPromise } from '../../base/boolean-result.js'
import { errorText } from '../../base/errors.js'
import { requireAnswer } from '../../base/options/predicate.js'
import type { ShellClock } from '../../base/time/clock.js'
import { LEASE_ANSWER_MS } from '../../membership/downing/timing.js'
import type { LeaseAnswer } from '../../membership/model/machine-io.js'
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
  /** The token of the current grant. Late grants for earlier requests are released. */
  #token: number | undefined
  /** Increases with each `acquire` and `#reset`, so that a late reply can tell that it is obsolete. */
  #generation = 0
  #timer: { cancel(): void } | undefined

  constructor(
    lease: Lease | undefined,
    private readonly holder: string,
    private readonly clock: ShellClock,
    private readonly answer: (answer: LeaseAnswer) => void,
  ) {
    this.#lease = guarded(lease ?? NO_LEASE)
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
    const generation = ++this.#generation
    const askedAtMs = this.clock.nowMs()
    let granted: number | undefined
    // Release an unused grant, so that the next candidate need not wait for its expiry.
    const giveBack = (): void => {
      if (granted !== undefined) void this.#lease.release(granted).catch(() => {})
      granted = undefined
    }
    const refuse = (detail: string, holder?: string): void => {
      giveBack()
      if (generation !== this.#generation) return
      this.#reset()
      this.answer({ outcome: 'refused', holder, detail })
    }
    this.#timer = this.clock.schedule(LEASE_ANSWER_MS, () =>
      refuse(`the lease did not answer within ${LEASE_ANSWER_MS} ms`),
    )
    void this.#requestGrant(generation).then(
      async (reply) => {
        if (!reply.granted) return refuse(holderText(reply.holder), reply.holder)
        granted = reply.token
        const removed = await this.#lease.note?.(reply.token, []).catch(() => undefined)
        // Safety: a node must not decide without knowing which members earlier holders removed.
        if (this.#lease.note !== undefined && removed === undefined) return refuse('its note cannot be read')
        if (generation !== this.#generation) return giveBack()
        this.#timer?.cancel()
        this.#token = reply.token
        this.#scheduleRenewal(askedAtMs + (reply.waitedMs ?? 0) + this.#lease.ttlMs)
        this.answer({ outcome: 'granted', token: reply.token, removed })
      },
      (error) => refuse(`the lease request failed: ${errorText(error)}`),
    )
  }

  /** Records removed members in the lease. Answers exactly once, unless the lease is lost first. */
  note(removed: readonly string[]): void {
    const generation = this.#generation
    const token = this.#token
    const fail = (): void => {
      if (generation === this.#generation) this.#lost('it did not record the removed members')
    }
    if (token === undefined || this.#lease.note === undefined) return fail()
    const timer = this.clock.schedule(LEASE_ANSWER_MS, fail)
    void this.#lease.note(token, removed).then(
      (noted) => {
        timer.cancel()
        if (noted === undefined) return fail()
        if (generation === this.#generation) this.answer({ outcome: 'noted', removed: noted })
      },
      () => {
        timer.cancel()
        fail()
      },
    )
  }

  release(): void {
    const token = this.#token
    this.#reset()
    // If the release fails, the grant expires.
    if (token !== undefined) void this.#lease.release(token).catch(() => {})
  }

  /** Stops renewing without releasing, so that other nodes find the lease held until it expires. */
  stop(): void {
    this.#reset()
  }

  #requestGrant(generation: number): ReturnType<Lease['acquire']> {
    return this.#lease.acquire(this.holder, (detail) => {
      if (generation === this.#generation && this.#token !== undefined) this.#lost(detail)
    })
  }

  #scheduleRenewal(expiresAtMs: number): void {
    const pauseMs = this.#lease.ttlMs / RENEWALS_PER_TTL
    this.#timer = this.clock.schedule(
      Math.min(pauseMs, Math.max(0, expiresAtMs - this.clock.nowMs())),
      () => {
        void this.#renew(expiresAtMs)
      },
    )
  }

  async #renew(expiresAtMs: number): Promise<void> {
    const generation = this.#generation
    const askedAtMs = this.clock.nowMs()
    if (askedAtMs >= expiresAtMs) return this.#lost('it could not be renewed in time')
    // Schedule the next attempt now, in case this one hangs.
    this.#scheduleRenewal(expiresAtMs)
    const renewed = await this.#lease.renew(this.#token as number).catch(() => undefined)
    if (generation !== this.#generation || renewed === undefined) return
    if (!renewed) return this.#lost('another node may have it')
    this.#timer?.cancel()
    this.#scheduleRenewal(Math.max(expiresAtMs, askedAtMs + this.#lease.ttlMs))
  }

  #lost(detail: string): void {
    this.#reset()
    this.answer({ outcome: 'lost', detail })
  }

  #reset(): void {
    this.#generation++
    this.#token = undefined
    this.#timer?.cancel()
    this.#timer = undefined
  }
}

/** Turns the exceptions and invalid replies of a custom lease into rejections, which the renewer handles. */
function guarded(lease: Lease): Lease {
  return {
    ttlMs: lease.ttlMs,
    async acquire(holder, onLost) {
      const reply = await lease.acquire(holder, onLost)
      if (
        (reply?.granted !== undefined || Object(reply).holder !== undefined) &&
        !isStrayPromise(reply.granted)
      )
        return reply
      throw new TypeError('acquire() must resolve with an object whose field granted is true or false')
    },
    renew: async (token) => requireAnswer(await lease.renew(token), 'renew() of the lease'),
    release: async (token) => lease.release(token),
    ...(lease.note && { note: async (token, removed) => lease.note?.(token, removed) }),
  }
}

function holderText(holder: string | undefined): string {
  return holder === undefined ? 'another node has it' : `${holder} has it`
}
