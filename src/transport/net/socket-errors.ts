/** What the errors of Node's sockets mean to the engine, to lanes and to whoever reads the counters. */
import type { TLSSocket } from 'node:tls'
import type { DialFailure } from '../control/io.js'
import type { CertificateFault } from '../transport.js'

/** What ends a connection before TLS is up; the rest are failures of the network. */
export type TlsFault = 'unauthenticated' | 'badMagic'

const RESET_CODES = new Set(['ECONNRESET', 'EPIPE', 'ECONNABORTED'])
/** OpenSSL's words, in codes and messages, for what is wrong with a certificate or with the key behind it. */
const CERTIFICATE_WORDS = /cert|unknown.ca|signature/i

export function dialFailure(error: NodeJS.ErrnoException | undefined): DialFailure {
  // One for each address of a name.
  const errors: readonly (NodeJS.ErrnoException | undefined)[] =
    error instanceof AggregateError ? error.errors : [error]
  const has = (code: string): boolean => errors.some((each) => each?.code === code)
  if (has('EMFILE') || has('ENFILE')) return 'noDescriptors'
  if (has('ETIMEDOUT')) return 'timeout'
  // A refusal says that the process is gone, unless it may listen at an address that did not answer.
  return has('ECONNREFUSED') && !has('EHOSTUNREACH') ? 'refused' : 'unreachable'
}

export function isReset(error: NodeJS.ErrnoException): boolean {
  return RESET_CODES.has(error.code ?? '')
}

/** Why a handshake of TLS failed; undefined when the connection was lost meanwhile, which is nobody's fault. */
export function tlsFault(socket: TLSSocket, error: NodeJS.ErrnoException): TlsFault | undefined {
  // Set where the peer's chain or name is not what it should be.
  if (socket.authorizationError) return 'unauthenticated'
  const code = error.code ?? ''
  // OpenSSL's own; whatever it is, it is not TLS as spoken here.
  if (!code.startsWith('ERR_SSL_') && code !== 'EPROTO') return undefined
  return CERTIFICATE_WORDS.test(`${code} ${error.message}`) ? 'unauthenticated' : 'badMagic'
}

/** As `FaultOf` of native/io/tls_session.cc. */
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

/** What Node has found wrong with the peer's certificate. Whatever its types say, that is a code. */
export function certificateFault({ authorizationError }: TLSSocket): CertificateFault | undefined {
  return authorizationError ? (CERTIFICATE_FAULTS[String(authorizationError)] ?? 'invalid') : undefined
}
