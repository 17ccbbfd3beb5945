/** What to do about a certificate that is refused: the same words in the log and in the error of a join. */
import type { CertificateFault } from '../../transport/transport.js'

const FAULTS: Record<CertificateFault, string> = {
  missing: 'is missing; a node shows one as it dials, too',
  expired: 'has expired; issue another one, or put the clock right',
  notYetValid: 'is not valid yet; put the clock right, or wait',
  revoked: 'is revoked by `tls.crl`; issue another one',
  unknownAuthority: 'is signed by no authority in `tls.ca` of this node',
  wrongName: 'does not name the host that is dialled or advertised; issue one that does',
  wrongUsage: 'is not for this use; a node needs both serverAuth and clientAuth',
  crlExpired: 'cannot be judged, since `tls.crl` of this node has expired; load a new one',
  invalid: 'does not pass; `openssl verify` tells why',
}

/** Undefined where nothing is known to be wrong with a certificate. */
export function certificateText(event: {
  readonly certificate?: CertificateFault
  readonly ownCertificate?: CertificateFault
}): string | undefined {
  if (event.certificate !== undefined) return `its certificate ${FAULTS[event.certificate]}`
  if (event.ownCertificate !== undefined)
    return `the certificate of this node ${FAULTS[event.ownCertificate]}`
  return undefined
}
