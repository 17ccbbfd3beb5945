/** The availability rule shared by the framework adapters. */
import type { Member } from '../../membership/model/model.js'

/**
 * Whether a member can be expected to respond. A stalled member is only busy, and a leaving one finishes its
 * work.
 */
export function canAnswer({ status, reachability }: Member): boolean {
  return reachability !== 'unreachable' && status !== 'down' && status !== 'removed'
}
