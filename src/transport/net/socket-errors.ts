/** Classifies Node's socket and TLS errors into the transport's failure reasons. */
import type { TLSSocket } from 'node:tls'
import type { DialFailure } from '../control/io.js'
import type { CertificateFault } from '../transport.js'

/** TLS failures that count as bad input rather than network errors. */
export type TlsFault = 'unauthenticated' | 'badMagic'

const RESET_CODES = new Set(['ECONNRESET', 'EPIPE', 'ECONNABORTED'])
/** Matches OpenSSL codes and messages about certificates or their keys. */
const CERTIFICATE_WORDS = /cert|unknown.ca|signature/i

export function dialFailure(error: NodeJS.ErrnoException | undefined): DialFailure {
  // An AggregateError has one error per resolved address.
  const errors: readonly (NodeJS.ErrnoException | undefined)[] =
    error instanceof AggregateError ? error.errors : [error]
  const has = (code: string): boolean => errors.some((each) => each?.code === code)
  if (has('EMFILE') || has('ENFILE')) return 'noDescriptors'
  if (has('ETIMEDOUT')) return 'timeout'
  // `refused` implies that the process is gone, so do not report it if another address had EHOSTUNREACH.
  return has('ECONNREFUSED') && !has('EHOSTUNREACH') ? 'refused' : 'unreachable'
}

export function isReset(error: NodeJS.ErrnoException): boolean {
  return RESET_CODES.has(error.code ?? '')
}

/** Classifies a TLS failure. Returns undefined if the connection was merely lost. */
export function tlsFault(socket: TLSSocket, error: NodeJS.ErrnoException): TlsFault | undefined {
  // Node sets this if the peer's chain or name failed verification.
  if (socket.authorizationError) return 'unauthenticated'
  const code = error.code ?? ''
  // Only OpenSSL errors indicate bad input.
  if (!code.startsWith('ERR_SSL_') && code !== 'EPROTO') return undefined
  return CERTIFICATE_WORDS.test(`${code} ${error.message}`) ? 'unauthenticated' : 'badMagic'
}

/** Must match `FaultOf` in native/io/tls_session.cc. */
const CERTIFICATE_FAULTS: Readonly<Record<string, CertificateFault>> = {
  CERT_HAS_EXPIRED: 'expired',
  CERT_NOT_YET_VALID: 'notYetValid',
  CERT_REVOKED: 'revoked',
  CERT_SIGNATURE_FAILURE: 'unknownAuthority',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'unknownAuthority',
  SELF_SIGNED_CERT_IN_CHAIN: 'unknownAuthority',
  UNABLE_TO_GET_ISSUER_CERT: 'unknownAuthority',
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: 'unknownAuthority',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'unknownAuthority',
  ERR_TLS_CERT_ALTNAME_INVALID: 'wrongName',
  INVALID_PURPOSE: 'wrongUsage',
  CRL_HAS_EXPIRED: 'crlExpired',
}

/** Returns why Node rejected the peer's certificate. Despite its type, `authorizationError` is a code. */
export function certificateFault({ authorizationError }: TLSSocket): CertificateFault | undefined {
  return authorizationError ? (CERTIFICATE_FAULTS[String(authorizationError)] ?? 'invalid') : undefined
}
