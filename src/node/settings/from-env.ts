/** Reads a node's options from `SKEIN_*` variables, for `optionsFromEnv` and `skein agent --from-env`. */
import { isSkeinError, SkeinError } from '../../base/errors.js'
import { checkOptions } from '../../base/options/argument.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { warnOfSetting } from '../../base/options/setting-warning.js'
import { OPTION_NAMES } from '../../cluster/options/resolve.js'
import { recipeOf } from '../../cluster/options/strategy-recipes.js'
import { checkServerTls, checkTls } from '../../transport/tls-options.js'
import type { CreateTransportOptions } from '../create-transport.js'
import type { JoinOptions } from '../join-options.js'
import { noteUnmerged } from '../lost-settings.js'
import { refuseMisplacedOptions } from '../misplaced-options.js'
import { BadSetting } from './bad-setting.js'
import { CertificateFiles, type CertificateSources } from './certificate-files.js'
import { downingOf } from './downing.js'
import { defined, variableOf } from './kinds.js'
import { joinOptions, type NodeSettings, settingsFault } from './settings.js'
import { DOWNING_SETTINGS, SETTINGS } from './table.js'
import { sourcesOf, warnOfIgnoredTls } from './tls.js'
import { type Environment, warnOfUnknownVariables } from './variables.js'

/** An empty value is an error for these, because a failed substitution must not switch security off. */
const SECURITY_VARIABLE = /_(TLS|SECRET|TOKEN)(_|$)/

/** Completes `explicit` from the environment. Throws `ERR_SKEIN_INVALID_OPTION`, naming the variable. */
export function settingsFromEnv(env: Environment, explicit: Partial<NodeSettings> = {}): NodeSettings {
  return complete(readVariables(env, explicit))
}

/** Reads the variables of the settings that `explicit` lacks. Throws like `settingsFromEnv`. */
export function readVariables(env: Environment, explicit: Partial<NodeSettings> = {}): Partial<NodeSettings> {
  const settings: Record<string, unknown> = { ...explicit }
  for (const [name, setting] of Object.entries(SETTINGS)) {
    const variable = variableOf(name)
    const text = env[variable]?.trim()
    if (text === undefined || name in explicit) continue
    try {
      if (text !== '') settings[name] = setting.parseVariable(text)
      else if (SECURITY_VARIABLE.test(variable)) throw new BadSetting('it is empty; set it or remove it')
      else warnOfSetting(`${variable} is ignored, because it is empty. Set it or remove it`)
    } catch (cause) {
      if (!(cause instanceof BadSetting || isSkeinError(cause))) throw cause
      throw new SkeinError('ERR_SKEIN_INVALID_OPTION', `${variable} is invalid: ${cause.message}`, { cause })
    }
  }
  return settings
}

function complete(settings: Partial<NodeSettings>): NodeSettings {
  if (settings.cluster === undefined)
    throw new InvalidOptionError('SKEIN_CLUSTER', undefined, 'the cluster name')
  if (settings.listen === undefined)
    throw new InvalidOptionError('SKEIN_LISTEN', undefined, 'an address such as 127.0.0.1:7355')
  return settings as NodeSettings
}

/**
 * Reads the options of `joinCluster` or `createTransport` from environment variables. They are named after the
 * flags of `skein agent`: `--node-id` is `SKEIN_NODE_ID`, and `--no-secret` is `SKEIN_SECRET=false`.
 * `SKEIN_SECRET` can also hold the secret itself. A variable overrides one field of `defaults`, so
 * `SKEIN_MANAGEMENT` keeps `management.token`. For a member, one of the two must give the cluster name and the
 * address to listen on.
 *
 * An unknown or empty variable causes a warning, but an empty secret, token or TLS variable is an error. Secret
 * and certificate files are read once. Throws `ERR_SKEIN_INVALID_OPTION`.
 *
 * ```ts
 * const cluster = await joinCluster(optionsFromEnv(process.env, { name: 'shop' }))
 * ```
 */
export function optionsFromEnv(
  env?: Environment,
  defaults?: Partial<JoinOptions>,
): JoinOptions & CreateTransportOptions
/** The same call, with the options of a transport as `defaults`. */
export function optionsFromEnv(
  env: Environment | undefined,
  defaults: CreateTransportOptions,
): CreateTransportOptions
/** The same call. `Parameters` and `ReturnType` read this signature. */
export function optionsFromEnv(env?: Environment, defaults?: Partial<JoinOptions>): JoinOptions
export function optionsFromEnv(
  env: Environment = process.env,
  defaults?: Partial<JoinOptions> | CreateTransportOptions,
): JoinOptions | CreateTransportOptions {
  if (typeof env !== 'object') throw new InvalidOptionError('env', env, 'an object, such as process.env')
  refuseMisplacedOptions(defaults)
  const code = checkOptions(defaults as Partial<JoinOptions> | undefined, OPTION_NAMES)
  warnOfUnknownVariables(env)
  // A program that passes the variable on by itself uses it untrimmed, and its peers expect that.
  const isPassedOn =
    code.secret !== undefined && code.secret === env['SKEIN_SECRET'] && code.secret !== 'false'
  const { secret, ...others } = readVariables(env)
  const settings = withPrerequisites(
    { ...others, ...(secret && !isPassedOn && { secret }) },
    code,
  ) as NodeSettings
  const sources = sourcesOf(settings, env)
  const fault = settingsFault(settings, { ...sources, node: sources.node ?? (code.tls && {}) })
  if (fault !== undefined) throw new SkeinError('ERR_SKEIN_INVALID_OPTION', withVariableNames(fault))
  warnOfIgnoredTls(settings, env)
  const options = { ...mergedOptions(settings, code) }
  if (sources.node !== undefined) options.tls = readCertificates(sources.node, checkTls, code.tls)
  if (sources.management !== undefined)
    options.management = {
      ...options.management,
      tls: readCertificates(sources.management, checkServerTls, code.management?.tls),
    }
  if (defaults === undefined) noteUnmerged(options)
  return options
}

function readCertificates(sources: CertificateSources, check: typeof checkTls, defaults: unknown) {
  const files = new CertificateFiles(sources, (given) =>
    check({ ...(typeof defaults === 'object' && defaults), ...given }),
  )
  try {
    return files.certificatesIn(files.first)
  } catch (error) {
    throw isSkeinError(error) ? new SkeinError(error.code, withVariableNames(error.message)) : error
  }
}

/** Replaces the flag names in a message that is shared with the agent. */
function withVariableNames(message: string): string {
  return message.replace(
    /(?<![^\s(])--(?:no-)?([a-z][a-z-]*)/g,
    (_, flag: string) => `SKEIN_${flag.replaceAll('-', '_').toUpperCase()}`,
  )
}

// Merges the settings from the environment, field by field, into the options that a program has in its code.

type Defaults = Partial<JoinOptions>

/** Stands for the address of a management server that the code configures. */
const IN_CODE = ''

/** Adds the settings that others depend on, where the code has them. Throws `ERR_SKEIN_INVALID_OPTION`. */
function withPrerequisites(settings: Partial<NodeSettings>, defaults: Defaults): Partial<NodeSettings> {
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
function mergedOptions(settings: NodeSettings, defaults: Defaults): JoinOptions {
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
