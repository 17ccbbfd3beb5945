import { HOST_BYTES_MAX } from '../../base/address.js'

/** The sizes of the fields of a hello. */
export const HELLO_LIMITS = {
  clusterNameBytesMax: 255,
  nodeIdBytesMax: 255,
  hostBytesMax: HOST_BYTES_MAX,
  /** Secrets per node. Several allow rotation without downtime. */
  secretsMax: 4,
  /** Each end draws a nonce per connection, to prevent replay. */
  nonceBytes: 32,
  proofBytes: 32,
} as const
