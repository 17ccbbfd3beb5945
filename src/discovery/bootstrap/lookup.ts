/** A discovery lookup with a timeout. */
import type { ContactPoint, Discovery } from '../discovery.js'
import { BOOTSTRAP_LIMITS } from './limits.js'

/** Rejects after `lookupTimeoutMs`, or when `ended` aborts. */
export async function lookUpInTime(
  discovery: Discovery,
  ended: AbortSignal,
): Promise<readonly ContactPoint[]> {
  ended.throwIfAborted()
  const timeout = AbortSignal.timeout(BOOTSTRAP_LIMITS.lookupTimeoutMs)
  // Node.js 20 garbage-collects a signal that only `AbortSignal.any` refers to. A listener retains it.
  timeout.addEventListener('abort', () => {}, { once: true })
  const limit = AbortSignal.any([ended, timeout])
  // A custom discovery may ignore the signal.
  return await Promise.race([discovery.lookup(limit), abortOf(limit)])
}

function abortOf(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => {
    signal.addEventListener('abort', () => reject(new Error('the lookup took too long')), { once: true })
  })
}
