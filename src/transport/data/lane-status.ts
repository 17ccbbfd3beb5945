/** Adds the open lanes to each peer's status. The transport does not track lanes after their handover. */
import type { Uid } from '../../base/address.js'
import type { LaneSocket } from '../lane-socket.js'
import type { DataLane, LaneStatus, PeerStatus } from '../transport.js'
import type { LaneProgress } from './lane-progress.js'

interface WithLanes {
  lanes(): readonly {
    readonly name: DataLane
    readonly socket: LaneSocket | undefined
    readonly progress?: Pick<LaneProgress, 'stall'>
  }[]
}

interface Associations {
  get(uid: Uid): WithLanes | undefined
}

export function withLanes(
  peers: readonly PeerStatus[],
  user: Associations,
  system?: Associations,
): readonly PeerStatus[] {
  return peers.map((peer) => {
    const systemLanes = openLanes(system?.get(peer.uid)).map((lane) => ({ ...lane, isSystem: true as const }))
    const lanes = [...openLanes(user.get(peer.uid)), ...systemLanes]
    return lanes.length === 0 ? peer : { ...peer, lanes }
  })
}

function openLanes(association: WithLanes | undefined): LaneStatus[] {
  const all = association?.lanes() ?? []
  return all.flatMap(({ name, socket, progress }) => {
    if (socket === undefined) return []
    return { ...statusOf(name, socket), ...(progress?.stall && { stalled: progress.stall }) }
  })
}

function statusOf(lane: DataLane, { via, isUnix, whyNotUnix }: LaneSocket): LaneStatus {
  if (via !== undefined) return { lane, over: 'member' }
  if (isUnix === true) return { lane, over: 'unix' }
  return whyNotUnix === undefined ? { lane, over: 'tcp' } : { lane, over: 'tcp', whyNotUnix }
}
