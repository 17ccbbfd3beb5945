/** Reads a node's options from `SKEIN_*` variables, for `optionsFromEnv` and `skein agent --from-env`. */

import { isSkeinError, SkeinError } from '../../base/errors.js'
import { checkOptions } from '../../base/options/argument.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { warnOfSetting } from '../../base/options/setting-warning.js'
import { OPTION_NAMES } from '../../cluster/options/resolve.js'
import { checkServerTls, checkTls } from '../../transport/tls-options.js'
import type { CreateTransportOptions } from '../create-transport.js'
import type { JoinOptions } from '../join-options.js'
import { noteUnmerged } from '../lost-settings.js'
import { refuseMisplacedOptions } from '../misplaced-options.js'
import { BadSetting } from './bad-setting.js'
import { CertificateFiles, type CertificateSources } from './certificate-files.js'
import { mergedOptions, withPrerequisites } from './defaults.js'
import { variableOf } from './kinds.js'
import { type NodeSettings, settingsFault } from './settings.js'
import { SETTINGS } from './table.js'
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
