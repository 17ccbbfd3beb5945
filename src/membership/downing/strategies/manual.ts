/** The `manual` strategy. */
import type { DowningStrategy } from '../../model/downing-strategy.js'

/** Never downs a member automatically. An operator decides, with `cluster.down`. */
export function manual(): DowningStrategy {
  return {
    name: 'manual',
    stableAfterMs: 0,
    settings: {},
    decide: () => ({ decision: 'downNothing', evidence: { why: 'downing is manual: an operator decides' } }),
  }
}
