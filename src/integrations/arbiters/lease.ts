/**
 * The lease of `leaseMajority`, built on compare-and-swap.
 *
 * The record has no timestamp, so wall clocks do not matter. The holder renews by rewriting the record.
 * Another node takes over only after it has seen one revision for longer than the holder's `ttlMs`.
 */
import { randomUUID } from 'node:crypto'
import { SkeinError } from '../../base/errors.js'
import { systemClock } from '../../base/time/clock.js'
import type { Arbiter } from '../../cluster/lease/arbiter.js'
import type { Lease, LeaseReply } from '../../cluster/lease/lease.js'
import { NOTED_MAX } from '../../cluster/lease/lease-state.js'
import * as json from '../../wire/json.js'
import { ARBITER_LIMITS } from './limits.js'
import { arbiterErrors } from './requests.js'

/** Safety: the rates of two monotonic clocks may differ by 2%. */
const CLOCK_DRIFT = 1.02
const POLLS_PER_TTL = 6
const FORMAT = 1

interface LeaseRecord {
  readonly token: number
  /** Undefined after a release. */
  readonly holder: string | undefined
  /** Identifies the granting client, because tokens start again at 1 if the object is deleted. */
  readonly client: string
  readonly ttlMs: number
  /** The latest uids that holders have recorded with `Lease.note`. Each new grant inherits them. */
  readonly removed: readonly string[]
}

interface Stored {
  readonly record: LeaseRecord
  readonly revision: string
}

/** `store` must not be used for anything else. */
export function leaseOn(store: Arbiter, ttlMs: number): Required<Lease> {
  const client = randomUUID()

  async function acquire(holder: string): Promise<LeaseReply> {
    const startedAtMs = systemClock.nowMs()
    let expiredRevision: string | undefined
    for (let attempt = 1; attempt <= ARBITER_LIMITS.attemptsMax; attempt += 1) {
      const stored = await load(store)
      const isHeld = stored?.record.holder !== undefined && stored.record.holder !== holder
      if (isHeld && stored.revision !== expiredRevision) {
        // After the first attempt, the record has just changed, so its holder is alive.
        if (attempt > 1) return { granted: false, holder: stored.record.holder }
        // Liveness: a node that is refused downs its side, so it must first rule out a crashed holder.
        if (!(await staysUnchanged(store, stored))) continue
        expiredRevision = stored.revision
      }
      const token = (stored?.record.token ?? 0) + 1
      const record = { token, holder, client, ttlMs, removed: stored?.record.removed ?? [] }
      const waitedMs = systemClock.nowMs() - startedAtMs
      if (await write(stored, record, attempt)) return { granted: true, token, waitedMs }
    }
    throw contended(store)
  }

  /**
   * Resolves with false after a conflict or an unknown outcome, so that the caller reads the record again. On
   * the last attempt, an unknown outcome rejects.
   */
  async function write(stored: Stored | undefined, record: LeaseRecord, attempt: number): Promise<boolean> {
    try {
      return (await store.compareAndSwap(stored?.revision, encode(record))) !== undefined
    } catch (error) {
      if (error instanceof SkeinError && error.retryable && attempt < ARBITER_LIMITS.attemptsMax) return false
      throw error
    }
  }

  /** Rewrites the record while the grant of `token` is current. Otherwise resolves with undefined. */
  async function update(token: number, change: (record: LeaseRecord) => Partial<LeaseRecord>) {
    for (let attempt = 1; attempt <= ARBITER_LIMITS.attemptsMax; attempt += 1) {
      const stored = await load(store)
      if (stored?.record.holder === undefined) return undefined
      if (stored.record.token !== token || stored.record.client !== client) return undefined
      const record = { ...stored.record, ...change(stored.record) }
      if (await write(stored, record, attempt)) return record
    }
    throw contended(store)
  }

  return {
    ttlMs,
    acquire,
    renew: async (token) => (await update(token, () => ({}))) !== undefined,
    release: async (token) => void (await update(token, () => ({ holder: undefined }))),
    note: async (token, uids) => {
      const add = ({ removed }: LeaseRecord) => ({
        removed: [...new Set([...removed, ...uids])].slice(-NOTED_MAX),
      })
      return (await update(token, add))?.removed
    },
  }
}

/**
 * Waits until the grant has expired. Resolves with false as soon as a poll finds another revision. The
 * caller's compare-and-swap detects any renewal, so a poll that fails or hangs does not matter.
 */
function staysUnchanged(store: Arbiter, { record, revision }: Stored): Promise<boolean> {
  return new Promise((resolve) => {
    const expiresAtMs = systemClock.nowMs() + record.ttlMs * CLOCK_DRIFT
    const polls = new AbortController()
    let timer: NodeJS.Timeout | undefined
    const end = (isUnchanged: boolean) => {
      clearTimeout(timer)
      polls.abort()
      resolve(isUnchanged)
    }
    const wait = () => {
      const waitMs = Math.min(record.ttlMs / POLLS_PER_TTL, expiresAtMs - systemClock.nowMs())
      timer = setTimeout(poll, Math.max(0, Math.ceil(waitMs)))
    }
    const poll = () => {
      if (systemClock.nowMs() >= expiresAtMs) return end(true)
      wait()
      store.read(polls.signal).then(
        (stored) => stored?.revision === revision || end(false),
        () => {},
      )
    }
    wait()
  })
}

async function load(store: Arbiter): Promise<Stored | undefined> {
  const stored = await store.read()
  if (stored === undefined) return undefined
  const record = decode(stored.value)
  if (record !== undefined) return { record, revision: stored.revision }
  throw new SkeinError(
    'ERR_SKEIN_LEASE_DAMAGED',
    `${store.description} does not contain a skein lease. Choose another name, or delete it while no node holds the lease`,
  )
}

const RECORD = json.object<LeaseRecord & { readonly lease: typeof FORMAT }>({
  lease: json.oneOf(FORMAT),
  token: json.countIn(1),
  holder: json.normalized(json.optional(json.text), (holder) => holder ?? undefined),
  client: json.text,
  ttlMs: json.countIn(1, ARBITER_LIMITS.ttlMsMax),
  removed: json.list(json.text),
})

function encode(record: LeaseRecord): string {
  return JSON.stringify(RECORD.write({ ...record, lease: FORMAT }))
}

function decode(value: string): LeaseRecord | undefined {
  return json.decode(RECORD, value)
}

function contended({ description }: Arbiter): Error {
  const message = `${ARBITER_LIMITS.attemptsMax} writes in a row conflicted. Check that no other program writes to it`
  return arbiterErrors(description).failed('unavailable', message)
}
