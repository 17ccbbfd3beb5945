/** Merges the settings from the environment, field by field, into the options that a program has in its code. */

import { SkeinError } from '../../base/errors.js'
import { warnOfSetting } from '../../base/options/setting-warning.js'
import { recipeOf } from '../../cluster/options/strategy-recipes.js'
import type { JoinOptions } from '../join-options.js'
import { downingOf } from './downing.js'
import { defined, variableOf } from './kinds.js'
import { joinOptions, type NodeSettings } from './settings.js'
import { DOWNING_SETTINGS } from './table.js'

type Defaults = Partial<JoinOptions>

/** Stands for the address of a management server that the code configures. */
const IN_CODE = ''

/** Adds the settings that others depend on, where the code has them. Throws `ERR_SKEIN_INVALID_OPTION`. */
export function withPrerequisites(
  settings: Partial<NodeSettings>,
  defaults: Defaults,
): Partial<NodeSettings> {
  const { name, listen, management, bootstrap, downing } = defaults
  const fromCode = {
    cluster: name,
    listen,
    management: management && IN_CODE,
    discovery: bootstrap?.discovery && [bootstrap.discovery],
    requiredContactPoints: bootstrap?.requiredContactPoints,
    downing: downing && adjustedStrategy(settings, downing),
  }
  return { ...(defined(fromCode) as Partial<NodeSettings>), ...settings }
}

/** The name of the code's strategy, if a variable concerns it. */
function adjustedStrategy(
  settings: Partial<NodeSettings>,
  strategy: NonNullable<Defaults['downing']>,
): string | undefined {
  const given = Object.keys(DOWNING_SETTINGS).find((name) => name in settings)
  if (given === undefined) return undefined
  const isAdjustable = recipeOf(strategy) !== undefined || strategy.name === 'manual'
  if (settings.downing === undefined && !isAdjustable)
    throw new SkeinError(
      'ERR_SKEIN_INVALID_OPTION',
      `${variableOf(given)} cannot change a custom downing strategy. Remove it, or set SKEIN_DOWNING`,
    )
  if (settings.leaseTtlMs !== undefined && settings.leaseFile === undefined)
    throw new SkeinError('ERR_SKEIN_INVALID_OPTION', 'SKEIN_LEASE_TTL_MS goes with SKEIN_LEASE_FILE')
  if (settings.downing !== undefined && (settings.downing !== strategy.name || !isAdjustable))
    warnOfSetting(`SKEIN_DOWNING replaces the strategy ${strategy.name} of the code. Remove one of the two`)
  return strategy.name
}

/** Leaves certificates to the caller. */
export function mergedOptions(settings: NodeSettings, defaults: Defaults): JoinOptions {
  const { management, bootstrap, metadata, ...others } = joinOptions(settings)
  // `joinOptions` omits a switch in its default position, which must override the code too.
  const isTlsOff = 'managementTls' in settings && settings.managementTls === undefined
  const server = {
    ...management,
    ...(settings.management === IN_CODE && { listen: undefined }),
    ...(isTlsOff && { tls: false }),
  }
  const fromEnv = {
    ...others,
    unixSockets: settings.unixSockets,
    downing: downingOf(settings, defaults.downing),
    metadata: metadata && { ...defaults.metadata, ...metadata },
    management: management && { ...defaults.management, ...defined(server) },
    bootstrap: bootstrap && {
      ...defaults.bootstrap,
      ...defined({ ...bootstrap, newClusterEnabled: settings.newCluster }),
    },
  }
  return { ...defaults, ...defined(fromEnv) }
}
