/** Describes this node to the snapshot store that the application has configured. */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { MemberFeatures } from '../../messaging/peers/member-features.js'
import { addClaimant, type Claimant, withClaimant } from '../snapshots/model/claimant.js'
import type { SnapshotStore } from '../snapshots/snapshot-store.js'

/** In a rolling upgrade, the oldest members run the earlier release. This many of them are awaited. */
const ASKED_MAX = 3

/** Wraps `store`, so that each claim carries the description. */
export function identifiedStore(
  store: SnapshotStore,
  runtime: ServiceRuntime,
  features: MemberFeatures,
): SnapshotStore {
  const claimant = claimantFor(runtime, features)
  return {
    claim: (unit, owner, fence) => store.claim(unit, withClaimant(owner, claimant), fence),
    history: (unit) => store.history(unit),
    holders: (unit) => store.holders?.(unit),
    close: () => store.close(),
  }
}

/** Describes the node also in the claims that the application makes itself, until the node closes. */
export function identifyDirectClaims(runtime: ServiceRuntime, features: MemberFeatures): void {
  const { cluster } = runtime
  cluster.once('listening', () => {
    const remove = addClaimant(claimantFor(runtime, features), () => cluster.self)
    cluster.closed.then(remove, remove)
  })
}

function claimantFor(runtime: ServiceRuntime, features: MemberFeatures): Claimant {
  const warned = new Set<string>()
  return {
    get cluster() {
      return runtime.cluster.state.cluster
    },
    async hasMemberWithoutKeyPrefix() {
      const oldest = runtime.cluster.state.members
        .filter(({ upNumber, reachability }) => upNumber > 0 && reachability === 'reachable')
        .sort((a, b) => a.upNumber - b.upNumber)
      await Promise.all(oldest.slice(0, ASKED_MAX).map(({ uid }) => features.ask(uid, 'redisKeyPrefix')))
      return features.all('redisKeyPrefix') === false
    },
    warn(kind, fault) {
      if (warned.has(kind)) return
      warned.add(kind)
      runtime.publish({ type: 'storageFault', path: 'snapshots', fault, setAside: undefined })
    },
  }
}
