/** Locates certificates from flags or environment variables. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { warnOfSetting } from '../../options/setting-warning.js'
import type { CertificateField, CertificateSources, Source } from './certificate-files.js'
import type { ValuesOf } from './kinds.js'
import type { TLS_SETTINGS } from './table.js'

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

/** For each field, prefers its own file, then the directory, then a variable. Undefined means no TLS. */
export function nodeSources(flags: TlsFlags, env = process.env): CertificateSources | undefined {
  const sources: Partial<Record<CertificateField, Source>> = flags.tlsDir ? inFolder(flags.tlsDir) : {}
  for (const [field, flag] of TLS_FILES) {
    const variable = inlineVariable(field)
    const [path, text] = [flags[flag], field === 'pfx' ? undefined : env[variable]]
    if (path) sources[field] = { name: `--tls-${field}-file ${path}`, path }
    else if (text) sources[field] ??= { name: variable, text }
  }
  // An empty path, as from a failed substitution, must not start a node without encryption.
  const isWanted = flags.tlsDir !== undefined || TLS_FILES.some(([, flag]) => flags[flag] !== undefined)
  return isWanted || Object.keys(sources).length > 0 ? sources : undefined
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

/** Only a warning, because deployments may pass empty variables to run without TLS. */
export function warnOfIgnoredTls(flags: TlsFlags, env = process.env): void {
  const sources = nodeSources(flags, env)
  if (sources === undefined) return warnOfEmptyTls(env)
  for (const field of INLINE_FIELDS) {
    const [variable, source] = [inlineVariable(field), sources[field]]
    if (env[variable] === undefined || source?.name === variable) continue
    warnOfSetting(
      `${variable} is ignored, because ${source === undefined ? 'it is empty' : 'a file takes precedence'}. Remove it`,
    )
  }
}

function warnOfEmptyTls(env: NodeJS.ProcessEnv): void {
  const empty = INLINE_TLS_VARIABLES.filter((name) => env[name] === '')
  if (empty.length === 0) return
  process.emitWarning(
    `The environment does not enable TLS, because these variables are empty: ${empty.join(', ')}. Set them to encrypt this node's traffic, or remove them`,
    { type: 'SkeinWarning', code: 'SKEIN_TLS_EMPTY' },
  )
}
