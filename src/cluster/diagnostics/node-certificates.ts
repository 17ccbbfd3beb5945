/** The certificates of a member, a client or a transport: their monitor, and `setTls`. */

import { needsAction } from '../../base/options/default-logger.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import type { Logger } from '../../base/options/types.js'
import type { MessagingEndpoint } from '../../messaging/endpoint.js'
import { plainTls } from '../../transport/network-options.js'
import { requireTls } from '../../transport/option-checks.js'
import type { CertificateOptions, TlsOptions, Transport } from '../../transport/transport.js'
import { CertificateMonitor, type CertificateOwner } from './certificate-monitor.js'

export interface CertifiedNode extends Omit<CertificateOwner, 'of'> {
  transport(): Transport
  endpoints(): readonly MessagingEndpoint[]
  onReplaced?(tls: TlsOptions): void
}

export class NodeCertificates {
  /** Undefined without TLS. */
  readonly monitor: CertificateMonitor | undefined
  readonly #node: CertifiedNode

  constructor(tls: TlsOptions | undefined, node: CertifiedNode) {
    this.#node = node
    this.monitor = tls && new CertificateMonitor(tls, { ...node, of: 'node' })
  }

  /** Implements `setTls`. The transport ends the links that have lost their trust, and this method ends the lanes. */
  replace(given: CertificateOptions): void {
    requireTls(this.monitor)
    const transport = this.#node.transport()
    if (transport.setTls === undefined)
      throw new InvalidOptionError('tls', '(not shown)', 'nothing: this transport does not support TLS')
    const tls = plainTls(given)
    this.monitor.replace(tls, () => transport.setTls!(tls))
    this.#node.onReplaced?.(tls)
    for (const { plane } of this.#node.endpoints())
      for (const association of [...plane.associations()])
        for (const lane of association.lanes()) lane.endIfDistrusted()
  }
}

/** Reports a fault of a node that has no `certificateFault` event. */
export function warnOfCertificate(log: Logger, event: Parameters<CertificateOwner['publish']>[0]): void {
  needsAction(log, 'SKEIN_CERTIFICATE_FAULT', event.fault).warn({ event }, event.message)
}
