import type { DowningStrategy } from '../strategy.js'
import { type DowningOptions, timesOf } from './options.js'

/** Everybody goes down as soon as somebody stays unreachable: for clusters that are quicker to restart than to repair. */
export function downAll(options: DowningOptions = {}): DowningStrategy {
  return {
    name: 'downAll',
    ...timesOf(options),
    settings: {},
    decide: () => ({
      decision: 'downAll',
      evidence: { why: 'somebody is unreachable, and then everybody goes down' },
    }),
  }
}
