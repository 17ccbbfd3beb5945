/** Combines several discoveries into one. */
import { integer, listOf } from '../base/options/checks.js'
import { Reader } from '../base/options/reader.js'
import { forgetAbort, sharedController, whenAborted } from '../base/options/signals.js'
import { distinct } from './contact-points.js'
import { aborted, type ContactPoint, type Discovery, discoveryOption } from './discovery.js'
import { terminatingOf, withTerminating } from './endpoint-notes.js'
import { DISCOVERY_LIMITS } from './limits.js'

export interface AggregateDiscoveryOptions {
  /** How long a failing discovery's last result is reused, from 0 to 86,400,000 ms. Default: 60,000. */
  readonly keepMs?: number | undefined
}

/**
 * Returns the union of the results of 1 to 16 discoveries.
 *
 * If one fails, its last result is used until that is `keepMs` old. Without such a result the whole lookup
 * rejects, because nodes with an incomplete list could form a second cluster.
 */
export function aggregateDiscovery(
  parts: readonly Discovery[],
  options: AggregateDiscoveryOptions = {},
): Discovery {
  const check = listOf(discoveryOption, 1, DISCOVERY_LIMITS.aggregatePartsMax, (part) => part)
  const cached = check(parts, 'parts').map((part) => new CachedPart(part))
  const reader = new Reader(options, '', ['keepMs'], new Map())
  const keepMs = reader.optional('keepMs', integer(0, 86_400_000), DISCOVERY_LIMITS.aggregateKeepMs)
  const name = cached.map(({ part }) => part.name).join(' + ')
  return {
    name,
    lookup: async (signal) => {
      // Every part adds a listener, and Node.js warns about more than ten on an ordinary signal.
      const shared = sharedController()
      const abort = () => shared.abort(signal.reason)
      if (signal.aborted) abort()
      else whenAborted(signal, abort)
      // Wait for all parts, so that each caches its result even if another fails first.
      const answers = await Promise.allSettled(cached.map((each) => each.lookup(shared.signal, keepMs)))
      forgetAbort(signal, abort)
      if (signal.aborted) throw aborted(name, signal)
      const lists = answers.map((answer) => {
        if (answer.status === 'fulfilled') return answer.value
        throw answer.reason
      })
      return withTerminating(distinct(name, lists.flat()), lists.flatMap(terminatingOf))
    },
    watch: (changed) => {
      const stops = cached.map(({ part }) => part.watch?.(changed))
      return () => {
        for (const stop of stops) stop?.()
      }
    },
  }
}

/** A discovery with its last successful result. */
class CachedPart {
  #last: { readonly points: readonly ContactPoint[]; readonly atMs: number } | undefined

  constructor(readonly part: Discovery) {}

  async lookup(signal: AbortSignal, keepMs: number): Promise<readonly ContactPoint[]> {
    try {
      const points = await this.part.lookup(signal)
      this.#last = { points, atMs: performance.now() }
      return points
    } catch (error) {
      if (this.#last !== undefined && performance.now() - this.#last.atMs < keepMs) return this.#last.points
      throw error
    }
  }
}
