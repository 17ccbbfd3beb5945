/** Reads and validates certificate files. Errors name the file or variable instead of the option. */
import { statSync } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import { SkeinError } from '../../base/errors.js'
import { BadText, readBytes, textOf } from '../../base/options/text-file.js'
import { BadTlsOption } from '../../transport/bad-tls-option.js'
import type { CertificateOptions, TlsOptions } from '../../transport/transport.js'

export type CertificateField = keyof CertificateOptions

/** `name` identifies the source in errors. */
export type Source = { readonly name: string } & ({ readonly path: string } | { readonly text: string })

export type CertificateSources = Readonly<Partial<Record<CertificateField, Source>>>

/** The bytes of each source, or the message of its read error. */
export type Contents = ReadonlyMap<CertificateField, Buffer | string>

/** Certificate revocation lists can be large. */
export const CERTIFICATE_FILE_BYTES_MAX = 4 * 1024 * 1024

export class CertificateFiles {
  /** The contents at startup. */
  readonly first: Contents
  readonly #sources: CertificateSources
  readonly #check: (given: CertificateOptions) => TlsOptions
  /** The regular files. Pipes and variables are read only once. */
  readonly #paths = new Map<CertificateField, string>()

  constructor(sources: CertificateSources, check: (given: CertificateOptions) => TlsOptions) {
    this.#sources = sources
    this.#check = check
    const first = new Map<CertificateField, Buffer | string>()
    for (const [field, source] of Object.entries(sources) as [CertificateField, Source][]) {
      if ('text' in source) first.set(field, Buffer.from(source.text))
      else {
        try {
          first.set(field, readBytes(source.path, CERTIFICATE_FILE_BYTES_MAX))
          if (statSync(source.path).isFile()) this.#paths.set(field, source.path)
        } catch (error) {
          first.set(field, (error as Error).message)
        }
      }
    }
    this.first = first
  }

  /** Rereads the files, following symlinks. Never rejects. It is async, so a hung disk cannot block the node. */
  async read(): Promise<Contents> {
    const contents = new Map(this.first)
    for (const [field, path] of this.#paths)
      contents.set(field, await readBounded(path).catch((error: Error) => error.message))
    return contents
  }

  /** Throws `ERR_SKEIN_INVALID_OPTION`, whose message is one clause. */
  certificatesIn(contents: Contents): TlsOptions {
    const given: Record<string, Buffer | string> = {}
    for (const [field, content] of contents) {
      if (typeof content === 'string') throw invalid(`${this.#nameOf(field)} cannot be read: ${content}`)
      given[field] = field === 'passphrase' ? this.#passphraseIn(content) : content
    }
    try {
      return this.#check(given)
    } catch (error) {
      if (!(error instanceof BadTlsOption)) throw error
      throw invalid(`${this.#nameOf(error.field)} is ${error.found}: expected ${error.expected}`)
    }
  }

  /** The first line, as for `openssl -passin file:`. */
  #passphraseIn(content: Buffer): string {
    try {
      return textOf(content).split('\n')[0]!
    } catch (error) {
      if (!(error instanceof BadText)) throw error
      throw invalid(`${this.#nameOf('passphrase')} cannot be read: ${error.message}`)
    }
  }

  #nameOf(field: string): string {
    return this.#sources[field as CertificateField]?.name ?? `--tls-${field}-file`
  }
}

export function isSame(one: Contents, other: Contents): boolean {
  return [...one].every(([field, content]) => Buffer.from(content).equals(Buffer.from(other.get(field)!)))
}

async function readBounded(path: string): Promise<Buffer> {
  const found = await stat(path)
  if (!found.isFile()) throw new Error('it is no file')
  if (found.size > CERTIFICATE_FILE_BYTES_MAX)
    throw new Error(`it is longer than ${CERTIFICATE_FILE_BYTES_MAX} bytes`)
  return readFile(path)
}

function invalid(message: string): SkeinError {
  return new SkeinError('ERR_SKEIN_INVALID_OPTION', message)
}
