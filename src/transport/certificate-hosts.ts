/** Checks whether a certificate is valid for a host. */
import type { X509Certificate } from 'node:crypto'
import { isIP } from '../base/platform/ip.js'

/** Matches an IP address against the certificate's IP entries, and a name against its DNS entries. */
export function isForHost(certificate: X509Certificate, host: string): boolean {
  // Certificates contain neither IPv6 zones nor trailing dots.
  const plain = host.replace(/%.*$/, '').replace(/\.$/, '')
  try {
    return (isIP(plain) === 0 ? certificate.checkHost(plain) : certificate.checkIP(plain)) !== undefined
  } catch {
    // OpenSSL throws for a name with a NUL byte, and the host may come from a peer.
    return false
  }
}

/** Returns the DNS names, including wildcards, and the IP addresses among the alternative names. */
export function alternativeNames({ subjectAltName = '' }: X509Certificate): string[] {
  return [...subjectAltName.matchAll(/(?:^|, )(?:DNS|IP Address):([\w.:*-]+)(?=,|$)/g)].map(
    (match) => match[1]!,
  )
}

/** Returns hosts for which the certificate is valid. The word `caller` fills a wildcard. */
export function certifiedHosts(certificate: X509Certificate): string[] {
  const commonNames = [...(certificate.subject ?? '').matchAll(/^CN=([\w.*-]+)$/gm)].map((match) => match[1]!)
  return [...alternativeNames(certificate), ...commonNames]
    .map((name) => name.replace('*', 'caller'))
    .filter((name) => isForHost(certificate, name))
}
