// skein's public API on the native transport, over TCP with TLS.
import { certificates, missingCertificates } from '../certificates.mjs'
import { peerOn } from './skein.mjs'

export const name = 'skein-tls'
export const missing = missingCertificates
export const { modes, serve, connect } = peerOn('native', () => ({ tls: certificates() }))
