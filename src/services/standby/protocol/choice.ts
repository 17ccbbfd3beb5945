/**
 * Which member should be the standby, which keeps a copy of the coordinator's table of units and locks (B3).
 * Rule numbers refer to docs/internals/rules.md.
 */
import type { Member } from '../../../membership/model/model.js'
import { machineOf } from '../../../membership/model/site.js'

export type Place = Pick<Member, 'uid' | 'address' | 'status' | 'upNumber' | 'host' | 'zone' | 'dataCenter'>

/** Lower is better. A standby should outlive the coordinator, but each grant waits for a round trip to it. */
export function drawbackOf(member: Place, coordinator: Place): number {
  const isLeaving = member.status !== 'up'
  const sharesHost = machineOf(member) === machineOf(coordinator)
  const isRemote = member.dataCenter !== coordinator.dataCenter
  const sharesZone = member.zone === coordinator.zone
  return 8 * Number(isLeaving) + 4 * Number(sharesHost) + 2 * Number(isRemote) + Number(sharesZone)
}

/** Among equals the oldest wins, because it is likely to be the next coordinator. */
export function chooseStandby(members: readonly Place[], coordinator: Place): Place | undefined {
  const isBetter = (a: Place, b: Place) =>
    (drawbackOf(a, coordinator) - drawbackOf(b, coordinator) || a.upNumber - b.upNumber) < 0
  let best: Place | undefined
  for (const member of members) if (best === undefined || isBetter(member, best)) best = member
  return best
}
