/**
 * Takes new certificates from the files of an agent. It compares what is in them: Kubernetes swaps a link to their folder, of which a watch on a
 * file hears nothing, and times of change may stay as they were.
 */
import { X509Certificate } from 'node:crypto'
import { faultsOfOwn, type OwnFault } from '../transport/own-certificate.js'
import { subjectOf } from '../transport/tls-options.js'
import type { TlsOptions } from '../transport/transport.js'
import type { Line } from './agent-lines.js'
import { type CertificateFiles, type Contents, isSame } from './certificate-files.js'

/** The part of its life that a certificate has left when somebody should have renewed it. */
const LAST_SHARE = 0.1

export interface RenewalParts {
  readonly of: 'node' | 'management'
  /** The host that the node advertises, which its peers hold against the certificate. */
  readonly host: string | undefined
  readonly use: (tls: TlsOptions) => void
  readonly tell: (line: Line) => void
  readonly nowMs: () => number
}

export class CertificateRenewal {
  readonly #files: CertificateFiles
  readonly #parts: RenewalParts
  #used: Contents
  #seen: Contents
  #tls: TlsOptions
  #endsAtMs = 0
  #warnsAtMs = 0
  /** Each trouble is told once. */
  #refusal: string | undefined

  /** `tls` is what the node was started with. */
  constructor(files: CertificateFiles, tls: TlsOptions, parts: RenewalParts) {
    this.#files = files
    this.#parts = parts
    this.#used = files.first
    this.#seen = files.first
    this.#tls = tls
    this.#inUse()
    for (const flaw of this.#flawsOf(tls).values())
      this.#warn(`${this.#subject} ${flaw}: others will refuse it`)
  }

  /** What has changed is taken once it is the same at two looks, since files are written one after the other; where `isAsked`, at once. */
  async look(isAsked = false): Promise<void> {
    const contents = await this.#files.read()
    const isSettled = isSame(contents, this.#seen)
    this.#seen = contents
    const isInUse = isSame(contents, this.#used)
    if (isAsked || isInUse) this.#refusal = undefined
    if (isAsked || (isSettled && !isInUse)) this.#take(contents)
    this.#mindTheEnd()
  }

  /** Tried again at each look: a certificate may become valid, and a disk may get room. */
  #take(contents: Contents): void {
    try {
      const tls = this.#files.certificatesIn(contents)
      const known = this.#flawsOf(this.#tls)
      const [, flaw] = [...this.#flawsOf(tls)].find(([kind]) => !known.has(kind)) ?? []
      if (flaw !== undefined) throw new Error(`${subjectOf(new X509Certificate(tls.cert))} ${flaw}`)
      this.#parts.use(tls)
      this.#tls = tls
    } catch (error) {
      const { message } = error as Error
      if (message === this.#refusal) return
      this.#refusal = message
      const kept = `The old ones stay in use, and are valid until ${dateText(this.#endsAtMs)}`
      this.#warn(
        `new certificates cannot be used: ${message}. ${kept}; put the files right, and they are read again`,
      )
      return
    }
    this.#used = contents
    this.#refusal = undefined
    this.#inUse()
  }

  #inUse(): void {
    const certificate = new X509Certificate(this.#tls.cert)
    this.#endsAtMs = Date.parse(certificate.validTo)
    this.#warnsAtMs = this.#endsAtMs - LAST_SHARE * (this.#endsAtMs - Date.parse(certificate.validFrom))
    const { of, tell, nowMs } = this.#parts
    // One that has ended already is told of as flawed.
    if (nowMs() > this.#endsAtMs) this.#warnsAtMs = Number.POSITIVE_INFINITY
    const validUntil = dateText(this.#endsAtMs)
    tell({
      type: 'certificateLoaded',
      of,
      subject: subjectOf(certificate),
      serial: certificate.serialNumber,
      validUntil,
    })
  }

  #mindTheEnd(): void {
    const nowMs = this.#parts.nowMs()
    if (nowMs <= this.#warnsAtMs) return
    const isOver = nowMs > this.#endsAtMs
    this.#warnsAtMs = isOver ? Number.POSITIVE_INFINITY : this.#endsAtMs
    const when = `${isOver ? 'has expired' : 'expires'} at ${dateText(this.#endsAtMs)}`
    this.#warn(`${this.#subject} ${when}, and from then on new connections fail; put a new one in its place`)
  }

  get #subject(): string {
    return subjectOf(new X509Certificate(this.#tls.cert))
  }

  /** Why others would refuse a certificate that can be read, by kind. */
  #flawsOf(tls: TlsOptions): ReadonlyMap<string, string> {
    const { of, host, nowMs } = this.#parts
    const own = new X509Certificate(tls.cert)
    const texts: Record<OwnFault, string> = {
      expired: `has expired at ${dateText(Date.parse(own.validTo))}`,
      notYetValid: `is not valid before ${dateText(Date.parse(own.validFrom))}`,
      wrongName: `does not name ${host}, which this node advertises`,
      unknownAuthority: 'is signed by none of the authorities that this node trusts',
    }
    // Clients of the management server have authorities of their own.
    const faults = faultsOfOwn(tls, host, nowMs()).filter(
      (one) => of === 'node' || one !== 'unknownAuthority',
    )
    return new Map(faults.map((fault) => [fault, texts[fault]]))
  }

  #warn(message: string): void {
    this.#parts.tell({ type: 'certificateFault', of: this.#parts.of, message })
  }
}

const dateText = (atMs: number) => new Date(atMs).toISOString().replace('.000', '')
