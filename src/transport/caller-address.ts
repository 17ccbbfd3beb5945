/** Builds the placeholder address of a transport that does not listen. */
import { X509Certificate } from 'node:crypto'
import { type Address, placeholderAddress, type Uid } from '../base/address.js'
import { certifiedHosts } from './certificate-hosts.js'
import type { TlsOptions } from './transport.js'

/** A member requires a unique address, whose host the certificate names. */
export function callerAddress(uid: Uid, tls: TlsOptions | undefined): Address {
  return placeholderAddress(uid, tls && certifiedHosts(new X509Certificate(tls.cert))[0])
}
