/** Describes authentication failures and their remedies, for log lines and join errors. */
import type { SecretMismatch } from '../transport.js'

const MISMATCHES: Record<SecretMismatch, string> = {
  onlyHere:
    'it has no secret, and this node has one; give both the same `secret`. While a secret is rolled out, use `secret: [secret, false]`',
  onlyThere:
    'it has a secret, and this node has none; give both the same `secret`. While a secret is rolled out, use `secret: [secret, false]`',
  differ:
    'its secret differs from that of this node; give both the same `secret`. If you read it from a file, remove any byte order mark or trailing newline',
}

export function secretsText(secrets: SecretMismatch): string {
  return MISMATCHES[secrets]
}

/** For an `unauthenticated` refusal, which does not say which credential was wrong. */
export const NOT_ADMITTED =
  'it requires the cluster secret or a trusted certificate; set `secret`, or check `tls`, on this node'

/** Lists all requirements, for a certificate that was rejected for an unknown reason. */
export const CERTIFICATE_RULES =
  'a certificate must be valid now, not revoked, signed by an authority in `tls.ca`, and name the host that is dialled and advertised'

/** For an outgoing connection on which this node rejected the peer's certificate. */
export const NOT_TRUSTED = `its certificate is refused here: ${CERTIFICATE_RULES}`
