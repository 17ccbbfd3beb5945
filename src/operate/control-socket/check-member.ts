/** Checks the first argument of the functions that serve or measure a node. */

import { InvalidOptionError } from '../../base/options/invalid-option.js'
import type { Membership } from '../../cluster/membership.js'

const EXPECTED =
  'the result of joinCluster or createTransport, after you await it. A client has no management server'

/** Throws `ERR_SKEIN_INVALID_OPTION`. */
export function checkMember(node: unknown, expected = EXPECTED): Membership {
  if (typeof node === 'object' && node !== null && 'state' in node) return node as Membership
  throw new InvalidOptionError('cluster', '(not a member)', expected)
}
