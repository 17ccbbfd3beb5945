/**
 * Ties a `context.from` to the certificate of the connection on which its message arrived. The key is the object, not
 * its uid, which is only a claim. A sender that skein has looked up or copied therefore has no certificate.
 */
import type { X509Certificate } from 'node:crypto'
import type { PeerCertificate } from '../transport/peer-certificate.js'
import type { Sender } from './types.js'

const PRESENTED = new WeakMap<Sender, PeerCertificate>()

export function certificateOf(from: Sender): X509Certificate | undefined {
  return PRESENTED.get(from)?.parsed
}

/** Returns `from` if it has this certificate, and otherwise a copy that has it. */
export function withCertificate(from: Sender, certificate: PeerCertificate | undefined): Sender {
  const known = PRESENTED.get(from)
  const isSame =
    known && certificate ? Buffer.compare(known.der, certificate.der) === 0 : known === certificate
  if (isSame) return from
  const copy = { ...from }
  if (certificate !== undefined) PRESENTED.set(copy, certificate)
  return copy
}
