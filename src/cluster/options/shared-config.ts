/**
 * The settings that must be equal on all members. Each member computes observers, reachability and downing
 * decisions locally, and safety requires that they use the same rules.
 */

import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { CORE_LIMITS } from '../../membership/model/limits.js'
import type { ResolvedOptions } from './member-options.js'

/** Returns sorted `key=value` lines. Throws `InvalidOptionError` if they exceed the protocol's limits. */
export function configurationOf(
  options: Pick<ResolvedOptions, 'aggregation' | 'observersMax' | 'downing' | 'compatibility'> &
    Partial<Pick<ResolvedOptions, 'dataCenter'>>,
): readonly string[] {
  const lines = [
    `aggregation=${options.aggregation}`,
    `observersMax=${options.observersMax}`,
    ...(options.dataCenter === undefined ? [] : [`dataCenter=${options.dataCenter}`]),
    `downing=${options.downing.name}`,
    ...Object.entries(options.downing.settings ?? {}).map(
      ([key, value]) => `downing.${key}=${String(value)}`,
    ),
    ...Object.entries(options.compatibility).map(([key, value]) => `compatibility.${key}=${value}`),
  ].sort()
  const { configurationLinesMax, configurationLineBytesMax } = CORE_LIMITS
  if (lines.length > configurationLinesMax)
    throw new InvalidOptionError(
      'compatibility',
      lines.length,
      `at most ${configurationLinesMax} lines in all`,
    )
  const long = lines.find((line) => Buffer.byteLength(line) > configurationLineBytesMax)
  if (long !== undefined)
    throw new InvalidOptionError('compatibility', long, `lines of at most ${configurationLineBytesMax} bytes`)
  return lines
}
