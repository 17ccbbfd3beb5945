/** Reads a node's options from `SKEIN_*` variables, for `optionsFromEnv` and `skein agent --from-env`. */
import { isSkeinError, SkeinError } from '../../errors.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { checkServerTls, checkTls } from '../../transport/tls-options.js'
import type { JoinOptions } from '../join-options.js'
import { BadSetting } from './bad-setting.js'
import { CertificateFiles, type CertificateSources } from './certificate-files.js'
import { variableOf } from './kinds.js'
import { joinOptions, type NodeSettings, settingsFault } from './settings.js'
import { SETTINGS } from './table.js'
import { sourcesOf, warnOfEmptyTls } from './tls.js'

type Environment = Readonly<Record<string, string | undefined>>

/** An empty value is an error for these, because a failed substitution must not switch security off. */
const SECURITY_VARIABLE = /_(TLS|SECRET|TOKEN)(_|$)/

/** Completes `explicit` from the environment. Throws `ERR_SKEIN_INVALID_OPTION`, naming the variable. */
export function settingsFromEnv(env: Environment, explicit: Partial<NodeSettings> = {}): NodeSettings {
  const settings: Record<string, unknown> = { ...explicit }
  for (const [name, setting] of Object.entries(SETTINGS)) {
    const variable = variableOf(name)
    const text = env[variable]?.trim()
    if (text === undefined || name in explicit) continue
    try {
      if (text !== '') settings[name] = setting.parseVariable(text)
      else if (SECURITY_VARIABLE.test(variable)) throw new BadSetting('it is empty; set it or remove it')
    } catch (cause) {
      if (!(cause instanceof BadSetting || isSkeinError(cause))) throw cause
      throw new SkeinError('ERR_SKEIN_INVALID_OPTION', `${variable} is invalid: ${cause.message}`, { cause })
    }
  }
  if (settings['cluster'] === undefined)
    throw new InvalidOptionError('SKEIN_CLUSTER', undefined, 'the cluster name')
  if (settings['listen'] === undefined)
    throw new InvalidOptionError('SKEIN_LISTEN', undefined, 'an address such as 127.0.0.1:7355')
  return settings as unknown as NodeSettings
}

/**
 * Reads the options of `joinCluster` from environment variables. They are named after the flags of
 * `skein agent`: `--node-id` is `SKEIN_NODE_ID`, and `--no-unix-sockets` is `SKEIN_UNIX_SOCKETS=false`.
 * `SKEIN_CLUSTER` and `SKEIN_LISTEN` are required. The result omits options whose variable is unset or empty,
 * but an empty path for a secret, token or certificate is an error.
 *
 * Secret and certificate files are read once. Throws `ERR_SKEIN_INVALID_OPTION`.
 *
 * ```ts
 * const cluster = await joinCluster({ downing: keepMajority(), ...optionsFromEnv() })
 * ```
 */
export function optionsFromEnv(env: Environment = process.env): JoinOptions {
  const settings = settingsFromEnv(env)
  const sources = sourcesOf(settings, env)
  const fault = settingsFault(settings, sources)
  if (fault !== undefined) throw new SkeinError('ERR_SKEIN_INVALID_OPTION', withVariableNames(fault))
  warnOfEmptyTls(settings, env)
  const options = { ...joinOptions(settings), tls: sources.node && readCertificates(sources.node, checkTls) }
  if (sources.management !== undefined)
    options.management = { ...options.management, tls: readCertificates(sources.management, checkServerTls) }
  const given = Object.entries(options).filter(([, value]) => value !== undefined)
  return Object.fromEntries(given) as unknown as JoinOptions
}

function readCertificates(sources: CertificateSources, check: typeof checkTls) {
  const files = new CertificateFiles(sources, check)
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
