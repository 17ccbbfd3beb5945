/**
 * Reloads an agent's certificates when their files change; `setTls` validates them. It compares contents,
 * because Kubernetes swaps a directory symlink, which neither file watchers nor timestamps reliably show.
 */
import { X509Certificate } from 'node:crypto'
import { dateText } from '../cluster/diagnostics/certificate-monitor.js'
import { type CertificateFiles, type Contents, isSame } from '../node/settings/certificate-files.js'
import { subjectOf } from '../transport/tls-options.js'
import type { TlsOptions } from '../transport/transport.js'
import type { Line } from './agent-lines.js'

export interface RenewalParts {
  readonly of: 'node' | 'management'
  /** Applies the certificates, or throws if they are unusable. */
  readonly use: (tls: TlsOptions) => void
  readonly log: (line: Line) => void
}

export class CertificateRenewal {
  readonly #files: CertificateFiles
  readonly #parts: RenewalParts
  #inUse: Contents
  #lastRead: Contents
  #validUntil = ''
  /** The last error, so that it is reported only once. */
  #lastError: string | undefined

  /** `tls` is what the node was started with. */
  constructor(files: CertificateFiles, tls: TlsOptions, parts: RenewalParts) {
    this.#files = files
    this.#parts = parts
    this.#inUse = files.first
    this.#lastRead = files.first
    this.#loaded(tls)
  }

  /**
   * Applies a change once two reads agree, because files are written one by one. `isForced` applies it now.
   */
  async look(isForced = false): Promise<void> {
    const contents = await this.#files.read()
    const isSameAsLastRead = isSame(contents, this.#lastRead)
    this.#lastRead = contents
    const isInUse = isSame(contents, this.#inUse)
    if (isForced || isInUse) this.#lastError = undefined
    if (isForced || (isSameAsLastRead && !isInUse)) this.#tryApply(contents)
  }

  /** Retried on each poll, because a certificate may become valid later. */
  #tryApply(contents: Contents): void {
    try {
      const tls = this.#files.certificatesIn(contents)
      this.#parts.use(tls)
      this.#loaded(tls)
    } catch (error) {
      const { message } = error as Error
      if (message === this.#lastError) return
      this.#lastError = message
      const kept = `The old ones stay in use, and are valid until ${this.#validUntil}`
      this.#warn(
        `new certificates cannot be used: ${message}. ${kept}; correct the files, and they will be reloaded`,
      )
      return
    }
    this.#inUse = contents
    this.#lastError = undefined
  }

  #loaded(tls: TlsOptions): void {
    const certificate = new X509Certificate(tls.cert)
    const { of, log } = this.#parts
    this.#validUntil = dateText(Date.parse(certificate.validTo))
    log({
      type: 'certificateLoaded',
      of,
      subject: subjectOf(certificate),
      serial: certificate.serialNumber,
      validUntil: this.#validUntil,
    })
  }

  #warn(message: string): void {
    this.#parts.log({ type: 'certificateFault', of: this.#parts.of, message })
  }
}
