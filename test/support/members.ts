/** Fixtures for members and cluster states. */
import type { ClusterState, Member } from '../../src/membership/model/model.js'

export const uidOf = (number: number): string => number.toString(16).padStart(16, '0')

/** `n<number>`, up and reachable. */
export function aMember(number: number, change: Partial<Member> = {}): Member {
  return {
    uid: uidOf(number),
    nodeId: `n${number}`,
    address: { host: '127.0.0.1', port: 7000 + number },
    roles: [],
    appVersion: '',
    status: 'up',
    upNumber: number,
    metadata: {},
    metadataVersion: 0,
    reachability: 'reachable',
    ...change,
  }
}

/** A converged state as seen by the first member, which is the leader. */
export function aState(members: readonly Member[], change: Partial<ClusterState> = {}): ClusterState {
  return {
    cluster: 'orders',
    self: members[0]!,
    members,
    unreachable: members.filter((m) => m.reachability === 'unreachable'),
    stalled: members.filter((m) => m.reachability === 'stalled'),
    leader: members[0],
    roleLeaders: {},
    formed: true,
    shutdown: 'none',
    fenced: false,
    converged: true,
    blockers: [],
    quarantined: [],
    otherClusters: [],
    ...change,
  }
}
