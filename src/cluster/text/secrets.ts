/** What to do where two nodes share no secret: the same words in the log of the one and in the error of the other. */
import type { SecretMismatch } from '../../transport/transport.js'

const WAYS: Record<SecretMismatch, string> = {
  onlyHere: 'it has no secret, and this node has one; all nodes of a cluster need the same `secret`, or none',
  onlyThere:
    'it has a secret, and this node has none; all nodes of a cluster need the same `secret`, or none',
  differ:
    'its secret is not that of this node; give both the `secret` of their cluster. Where a program reads it from a file, a byte order mark or a line end counts',
}

export function secretsText(secrets: SecretMismatch): string {
  return WAYS[secrets]
}

/** Of a refusal as `unauthenticated`, which does not say what it misses. */
export const NOT_ADMITTED =
  'it lets in only who knows the secret of its cluster, or shows a certificate that it trusts; set `secret`, or check `tls`, of this node'

/** What a certificate is refused for, where it is not known which of them it was. */
export const CERTIFICATE_RULES =
  'a certificate must be valid now, not revoked, signed by an authority in `tls.ca`, and name the host that is dialled and advertised'

/** Of a peer that this node has dialled. */
export const NOT_TRUSTED = `its certificate is refused here: ${CERTIFICATE_RULES}`
