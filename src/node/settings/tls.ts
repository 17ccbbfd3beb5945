/** Locates certificates from flags or environment variables. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { SkeinError } from '../../base/errors.js'
import { warnOfSetting } from '../../base/options/setting-warning.js'
import type { CertificateField, CertificateSources, Source } from './certificate-files.js'
import { flagOf, type ValuesOf, variableOf } from './kinds.js'
import { TLS_SETTINGS } from './table.js'

export type TlsFlags = ValuesOf<typeof TLS_SETTINGS>

const TLS_FILES: readonly (readonly [field: CertificateField, flag: keyof TlsFlags])[] = [
  ['cert', 'tlsCertFile'],
  ['key', 'tlsKeyFile'],
  ['ca', 'tlsCaFile'],
  ['crl', 'tlsCrlFile'],
  ['pfx', 'tlsPfxFile'],
  ['passphrase', 'tlsPassphraseFile'],
]

/** The file names of a Kubernetes TLS Secret. */
const IN_A_FOLDER = { cert: 'tls.crt', key: 'tls.key', ca: 'ca.crt' } as const

export const TLS_VARIABLES = 'SKEIN_TLS_'

/** The fields whose content a variable can hold. */
const INLINE_FIELDS = ['cert', 'key', 'ca', 'crl', 'passphrase'] as const
const inlineVariable = (field: CertificateField) => TLS_VARIABLES + field.toUpperCase()
export const INLINE_TLS_VARIABLES = INLINE_FIELDS.map(inlineVariable)

/**
 * For each field, prefers its own file, then the directory, then a variable. Undefined means no TLS. Throws
 * `ERR_SKEIN_INVALID_OPTION` for an empty value.
 */
export function nodeSources(flags: TlsFlags, env = process.env): CertificateSources | undefined {
  refuseEmpty(flags, env)
  const sources: Partial<Record<CertificateField, Source>> = flags.tlsDir ? inFolder(flags.tlsDir) : {}
  for (const [field, flag] of TLS_FILES) {
    const variable = inlineVariable(field)
    const [path, text] = [flags[flag], field === 'pfx' ? undefined : env[variable]]
    if (path) sources[field] = { name: `--tls-${field}-file ${path}`, path }
    else if (text) sources[field] ??= { name: variable, text }
  }
  return Object.keys(sources).length > 0 ? sources : undefined
}

/** A failed substitution must not switch off encryption or revocation. */
function refuseEmpty(flags: TlsFlags, env: NodeJS.ProcessEnv): void {
  const paths: (keyof TlsFlags)[] = ['tlsDir', ...TLS_FILES.map(([, flag]) => flag)]
  const flag = paths.find((name) => flags[name]?.trim() === '')
  const empty =
    flag === undefined
      ? INLINE_TLS_VARIABLES.find((name) => env[name]?.trim() === '')
      : `${flagOf(flag, TLS_SETTINGS[flag])} or ${variableOf(flag)}`
  if (empty !== undefined)
    throw new SkeinError('ERR_SKEIN_INVALID_OPTION', `${empty} is empty; set it or remove it`)
}

/** `ca.crt` is optional here, because only bootstrap needs it. */
export function managementSources(folder: string): CertificateSources {
  const { ca, ...own } = inFolder(folder)
  return existsSync(ca.path) ? { ...own, ca } : own
}

function inFolder(folder: string) {
  const source = (name: string) => ({ name: join(folder, name), path: join(folder, name) })
  return { cert: source(IN_A_FOLDER.cert), key: source(IN_A_FOLDER.key), ca: source(IN_A_FOLDER.ca) }
}

/** Locates the node's certificates, and those of its management server if it has its own. */
export function sourcesOf(flags: TlsFlags & { readonly managementTls?: string | true }, env = process.env) {
  const folder = flags.managementTls
  return {
    node: nodeSources(flags, env),
    management: typeof folder === 'string' ? managementSources(folder) : undefined,
  }
}

export function warnOfIgnoredTls(flags: TlsFlags, env = process.env): void {
  const sources = nodeSources(flags, env)
  for (const field of INLINE_FIELDS) {
    const variable = inlineVariable(field)
    if (env[variable] !== undefined && sources?.[field]?.name !== variable)
      warnOfSetting(`${variable} is ignored, because a file takes precedence. Remove it`)
  }
}
