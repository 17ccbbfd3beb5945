/**
 * Fits a load test to the certificates of its nodes. A peer accepts a certificate only if it names the node's
 * host, and the test chooses the addresses.
 */
import { parseAddress } from '../../../base/address.js'
import { type OwnFault, ownCertificateFaults } from '../../../transport/own-certificate.js'
import { checkTls } from '../../../transport/tls-options.js'
import type { CertificateOptions } from '../../../transport/transport.js'
import { LiveFailure } from '../../live/live-failure.js'
import type { NodePlace } from '../host-protocol.js'
import { SHARED_HOSTS } from '../places.js'

const FAULTS: Readonly<Record<Exclude<OwnFault, 'wrongName'>, string>> = {
  expired: 'has expired',
  notYetValid: 'is not valid yet',
  unknownAuthority: 'is not signed by an authority in tls.ca',
}

/** Takes the option `tls` of each node. Returns those of `SHARED_HOSTS` that all certificates name. */
export function certifiedHostsOf(all: readonly (CertificateOptions | undefined)[]): readonly string[] {
  if (all.includes(undefined)) return []
  const distinct = [...new Set(all)].map((tls) => checkTls(tls!))
  return [...SHARED_HOSTS.loopback, ...SHARED_HOSTS.sides].filter((host) =>
    distinct.every((tls) => !ownCertificateFaults(tls, host, Date.now()).includes('wrongName')),
  )
}

/** Throws `LiveFailure` if peers would reject the certificate, so that the test need not wait for its timeout. */
export function checkCertificate({ nodeId, listen }: NodePlace, tls: CertificateOptions | undefined): void {
  if (tls === undefined) return
  const { host } = parseAddress(listen)!
  const [fault] = ownCertificateFaults(checkTls(tls), host, Date.now())
  if (fault === undefined) return
  const why =
    fault === 'wrongName'
      ? `does not name its address ${host}. On one machine, issue it for IP:127.0.0.1, or for ${SHARED_HOSTS.sides.map((side) => `IP:${side}`).join(',')} to run partition or loss. With --hosts, issue it for the address of each machine`
      : FAULTS[fault]
  throw new LiveFailure(`the TLS certificate of ${nodeId} ${why}`, 'nodeStart')
}
