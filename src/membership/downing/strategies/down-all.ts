/** The `downAll` strategy. */
import type { DowningStrategy } from '../../model/downing-strategy.js'
import { type DowningOptions, timesOf } from './options.js'

/**
 * Downs all members when any member stays unreachable. Suits clusters that are quicker to restart than to
 * repair.
 */
export function downAll(options: DowningOptions = {}): DowningStrategy {
  return {
    name: 'downAll',
    ...timesOf(options),
    settings: {},
    decide: () => ({
      decision: 'downAll',
      evidence: { why: 'a member is unreachable, so all members go down' },
    }),
  }
}
