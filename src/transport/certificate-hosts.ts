/** Which hosts a certificate is for. */
import type { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'

/** A literal address by its addresses, a name by its names. */
export function isForHost(certificate: X509Certificate, host: string): boolean {
  // Which interface leads to a host is nothing that its certificate could know.
  const plain = host.replace(/%.*$/, '').replace(/\.$/, '')
  try {
    return (isIP(plain) === 0 ? certificate.checkHost(plain) : certificate.checkIP(plain)) !== undefined
  } catch {
    // OpenSSL takes no name with a zero byte, and a peer may say anything.
    return false
  }
}
