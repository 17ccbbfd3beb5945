import type { Member } from '../core/model/model.js'

/** Whether an answer can be expected of it. A stalled member is busy, and one that leaves finishes its work. */
export function canAnswer({ status, reachability }: Member): boolean {
  return reachability !== 'unreachable' && status !== 'down' && status !== 'removed'
}
