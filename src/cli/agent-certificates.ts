/** Loads an agent's certificates at startup, and reloads them when their files change or on SIGHUP. */
import type { JoinOptions } from '../node/join-cluster.js'
import { CertificateFiles, type CertificateSources } from '../node/settings/certificate-files.js'
import type { Cluster } from '../node/skein-node.js'
import { checkServerTls, checkTls } from '../transport/tls-options.js'
import type { TlsOptions } from '../transport/transport.js'
import type { Line } from './agent-lines.js'
import { CertificateRenewal, type RenewalParts } from './certificate-renewal.js'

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
