import type { DowningStrategy } from '../strategy.js'

/** Nothing is ever downed automatically: a person decides, with `cluster.down`. */
export function manual(): DowningStrategy {
  return {
    name: 'manual',
    stableAfterMs: 0,
    settings: {},
    decide: () => ({ decision: 'downNothing', evidence: { why: 'a person decides' } }),
  }
}
