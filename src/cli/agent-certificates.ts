/** Loads an agent's certificates at startup, and reloads them when their files change or on SIGHUP. */

import { X509Certificate } from 'node:crypto'
import { dateText } from '../cluster/diagnostics/certificate-monitor.js'
import type { JoinOptions } from '../node/join-cluster.js'
import {
  CertificateFiles,
  type CertificateSources,
  type Contents,
  isSame,
} from '../node/settings/certificate-files.js'
import type { Cluster } from '../node/skein-node.js'
import { checkServerTls, checkTls, subjectOf } from '../transport/tls-options.js'
import type { TlsOptions } from '../transport/transport.js'
import type { Line } from './agent-lines.js'

const POLL_INTERVAL_MS = 1000

type Owner = RenewalParts['of']

/** The certificate sources of the node and, if it has its own, of the management server. */
export type AgentSources = Readonly<Partial<Record<Owner, CertificateSources | undefined>>>

export class AgentCertificates {
  readonly #initial = new Map<Owner, { readonly files: CertificateFiles; readonly tls: TlsOptions }>()
  #stop = (): void => {}

  /** Throws `ERR_SKEIN_INVALID_OPTION`. */
  constructor(all: AgentSources = {}) {
    for (const of of ['node', 'management'] as const) {
      const sources = all[of]
      if (sources === undefined) continue
      const files = new CertificateFiles(sources, of === 'node' ? checkTls : checkServerTls)
      this.#initial.set(of, { files, tls: files.certificatesIn(files.first) })
    }
  }

  addTo(options: JoinOptions): JoinOptions {
    const [node, management] = [this.#initial.get('node'), this.#initial.get('management')]
    return {
      ...options,
      ...(node && { tls: node.tls }),
      ...(management && { management: { ...options.management, tls: management.tls } }),
    }
  }

  /**
   * Starts reloading. Without certificates it installs no handler, so SIGHUP still terminates the process.
   */
  renewFor(node: Cluster, log: (line: Line) => void): void {
    if (this.#initial.size === 0) return
    const renewals = [...this.#initial].map(([of, { files, tls }]) => {
      const use = (next: TlsOptions) => node.setTls(next, of)
      return new CertificateRenewal(files, tls, { of, use, log })
    })
    let isReloadRequested = false
    let isPolling = false
    // Polls must not overlap, or older contents could be applied after newer ones.
    const poll = async () => {
      if (isPolling) return
      isPolling = true
      const isForced = isReloadRequested
      isReloadRequested = false
      for (const renewal of renewals) await renewal.look(isForced)
      isPolling = false
      if (isReloadRequested) void poll()
    }
    const requestReload = () => {
      isReloadRequested = true
      void poll()
    }
    const timer = setInterval(poll, POLL_INTERVAL_MS).unref()
    process.on('SIGHUP', requestReload)
    this.#stop = () => {
      clearInterval(timer)
      process.off('SIGHUP', requestReload)
    }
  }

  stop(): void {
    this.#stop()
  }
}

interface RenewalParts {
  readonly of: 'node' | 'management'
  /** Applies the certificates, or throws if they are unusable. */
  readonly use: (tls: TlsOptions) => void
  readonly log: (line: Line) => void
}

/**
 * Reloads an agent's certificates when their files change; `setTls` validates them. It compares contents,
 * because Kubernetes swaps a directory symlink, which neither file watchers nor timestamps reliably show.
 */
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
