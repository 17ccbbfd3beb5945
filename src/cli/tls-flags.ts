/** The certificates of an agent: where flags and the environment say that they are. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { type Command, Option } from 'commander'
import type { CertificateField, CertificateSources, Source } from './certificate-files.js'

/** As commander hands them over. */
export interface TlsFlags {
  readonly tlsDir?: string
  readonly tlsCertFile?: string
  readonly tlsKeyFile?: string
  readonly tlsCaFile?: string
  readonly tlsCrlFile?: string
  readonly tlsPfxFile?: string
  readonly tlsPassphraseFile?: string
}

const FILES: readonly (readonly [field: CertificateField, flag: keyof TlsFlags, meaning: string])[] = [
  ['cert', 'tlsCertFile', 'the certificate of this node, for the host that it advertises'],
  ['key', 'tlsKeyFile', 'its private key'],
  ['ca', 'tlsCaFile', 'the authorities that sign the certificates of the nodes'],
  ['crl', 'tlsCrlFile', 'lists of revoked certificates'],
  ['pfx', 'tlsPfxFile', 'certificate and key as PKCS #12'],
  ['passphrase', 'tlsPassphraseFile', 'the passphrase of the key or the pfx'],
]

/** As in a Secret of Kubernetes. */
const IN_A_FOLDER = { cert: 'tls.crt', key: 'tls.key', ca: 'ca.crt' } as const

export const TLS_VARIABLES = 'SKEIN_TLS_'

export function addTlsFlags(command: Command): Command {
  const folder =
    'speak TLS, with tls.crt, tls.key and ca.crt of this folder; all such files are read again when they change, and at SIGHUP'
  command.addOption(new Option('--tls-dir <path>', folder).env(`${TLS_VARIABLES}DIR`))
  for (const [field, , meaning] of FILES) {
    const option = new Option(`--tls-${field}-file <path>`, `a file with ${meaning}`)
    command.addOption(option.env(`${TLS_VARIABLES}${field.toUpperCase()}_FILE`))
  }
  return command
}

/** Each by its own file, else by the folder, else by its text in a variable. Undefined: no TLS. */
export function nodeSources(flags: TlsFlags, env = process.env): CertificateSources | undefined {
  const sources: Partial<Record<CertificateField, Source>> = flags.tlsDir ? inFolder(flags.tlsDir) : {}
  for (const [field, flag] of FILES) {
    const variable = TLS_VARIABLES + field.toUpperCase()
    const [path, text] = [flags[flag], field === 'pfx' ? undefined : env[variable]]
    if (path) sources[field] = { name: `--tls-${field}-file ${path}`, path }
    else if (text) sources[field] ??= { name: variable, text }
  }
  // A path that is empty, as of a variable that was forgotten, must not start a node without encryption.
  const isWanted = flags.tlsDir !== undefined || FILES.some(([, flag]) => flags[flag] !== undefined)
  return isWanted || Object.keys(sources).length > 0 ? sources : undefined
}

/** Only a bootstrap needs authorities there. */
export function managementSources(folder: string): CertificateSources {
  const { ca, ...own } = inFolder(folder)
  return existsSync(ca.path) ? { ...own, ca } : own
}

function inFolder(folder: string) {
  const source = (name: string) => ({ name: join(folder, name), path: join(folder, name) })
  return { cert: source(IN_A_FOLDER.cert), key: source(IN_A_FOLDER.key), ca: source(IN_A_FOLDER.ca) }
}
