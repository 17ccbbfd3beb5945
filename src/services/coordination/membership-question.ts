/**
 * Where leases do not apply, a node that was paused asks other members whether it is still one of them. See
 * pause-check.ts for when it asks.
 */
import type { ServiceCluster } from '../../cluster/service-runtime.js'

const TOPIC = 'skein:member'
const [YES, NO] = [Uint8Array.of(1), Uint8Array.of(0)]
/** The oldest reachable members are asked, so the coordinator is normally among them. */
const ASKED_MAX = 3
const TIMEOUT_MS = 2000

/** `isViewCurrent` is false if this node may have missed a removal itself. */
export function serveMembership(cluster: ServiceCluster, isViewCurrent: () => boolean): void {
  cluster.handle(TOPIC, (_bytes, { from }) => {
    const isMember = cluster.state.members.some(({ uid, status }) => uid === from.uid && status !== 'down')
    return isMember && isViewCurrent() ? YES : NO
  })
}

/** Resolves with true if an asked member confirms, or if this node is the only member. Never rejects. */
export async function askMembership(cluster: ServiceCluster): Promise<boolean> {
  const { members, self } = cluster.state
  const others = members.filter(({ uid }) => uid !== self.uid)
  if (others.length === 0) return true
  const asked = others
    .filter(({ status, reachability }) => status === 'up' && reachability === 'reachable')
    .sort((a, b) => a.upNumber - b.upNumber)
    .slice(0, ASKED_MAX)
  const confirmations = asked.map(async ({ uid }) => {
    const answer = await cluster.request({ uid }, TOPIC, NO, { timeoutMs: TIMEOUT_MS })
    if (answer[0] === NO[0]) throw new Error('not a member')
  })
  return Promise.any(confirmations).then(
    () => true,
    () => false,
  )
}
