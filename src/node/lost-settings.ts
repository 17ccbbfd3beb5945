/** Warns of settings that were lost before they reached `joinCluster`. */
import { warnOfSetting } from '../base/options/setting-warning.js'
import { processWide } from '../base/platform/process-wide.js'
import type { JoinOptions } from './join-options.js'

/** The options that have fields. A spread replaces each as a whole. */
const GROUPS = ['management', 'bootstrap', 'tls', 'downing', 'metadata'] as const

/** The result of `optionsFromEnv` to which each group belongs. */
const RESULTS = processWide('unmergedOptions', new WeakMap<object, JoinOptions>())

/** Records a result of `optionsFromEnv` that was built without the program's own options. */
export function noteUnmerged(result: JoinOptions): void {
  for (const group of GROUPS) if (result[group] !== undefined) RESULTS.set(result[group], result)
}

export function warnOfLostSettings(options: JoinOptions): void {
  const spread = GROUPS.filter((group) => (RESULTS.get(options[group] ?? {}) ?? options) !== options)
  if (spread.length > 0)
    warnOfSetting(
      `The result of optionsFromEnv() was spread, which discards anything that the code has set in ${spread.join(', ')}. Call optionsFromEnv(process.env, options) to merge the two`,
    )
}
