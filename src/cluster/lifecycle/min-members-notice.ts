/** Publishes `formingWaits` while an admitted node waits for `minMembers`. */

import type { ShellClock } from '../../base/time/clock.js'
import type { ClusterState } from '../../membership/model/model.js'
import type { EventOf } from '../events/events.js'
import { RUNTIME_LIMITS } from '../limits.js'
import type { ResolvedOptions } from '../options/member-options.js'

export type FirstMembers = Pick<ResolvedOptions, 'minMembers' | 'minMembersByRole'>

/** Returns undefined if the node is not waiting for more members. */
export function formingWait(
  { formed, members }: ClusterState,
  { minMembers, minMembersByRole }: FirstMembers,
): EventOf<'formingWaits'> | undefined {
  if (formed || members.length === 0) return undefined
  const joiners = members.filter((m) => m.status === 'joining' && m.reachability !== 'unreachable')
  const missingByRole = Object.entries(minMembersByRole)
    .map(([role, count]) => [role, count - joiners.filter((m) => m.roles.includes(role)).length] as const)
    .filter(([, missing]) => missing > 0)
  if (joiners.length >= minMembers && missingByRole.length === 0) return undefined
  return {
    type: 'formingWaits',
    present: joiners.length,
    minMembers,
    missingByRole: Object.fromEntries(missingByRole),
  }
}

/** Returns a function that stops the notices. */
export function watchForming(
  wanted: FirstMembers,
  clock: ShellClock,
  state: () => ClusterState,
  publish: (event: EventOf<'formingWaits'>) => void,
): () => void {
  if (wanted.minMembers === 1 && Object.keys(wanted.minMembersByRole).length === 0) return () => {}
  const { formingQuietMs, formingRepeatMs } = RUNTIME_LIMITS
  const check = (): void => {
    const wait = formingWait(state(), wanted)
    // Schedule before publishing, because a listener may close the node and cancel the timer.
    timer = clock.schedule(wait === undefined ? formingQuietMs : formingRepeatMs, check)
    if (wait !== undefined) publish(wait)
  }
  let timer = clock.schedule(formingQuietMs, check)
  return () => timer.cancel()
}
