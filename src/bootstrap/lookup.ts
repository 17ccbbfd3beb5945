/** One question to discovery, which has an end. */
import type { ContactPoint, Discovery } from '../discovery/discovery.js'
import { BOOTSTRAP_LIMITS } from './limits.js'

/** Rejects when it takes too long, or `ended` fires. */
export function lookUpInTime(discovery: Discovery, ended: AbortSignal): Promise<readonly ContactPoint[]> {
  const limit = AbortSignal.any([ended, AbortSignal.timeout(BOOTSTRAP_LIMITS.lookupTimeoutMs)])
  // Raced, since a discovery of the user's may not heed the signal.
  return Promise.race([discovery.lookup(limit), abortOf(limit)])
}

/** Rejects when the signal fires. */
function abortOf(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => {
    signal.addEventListener('abort', () => reject(new Error('the lookup took too long')), { once: true })
  })
}
