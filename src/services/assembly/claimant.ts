/** Describes this node to the snapshot store that the application has configured. */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { addClaimant, type Claimant, withClaimant } from '../snapshots/model/claimant.js'
import type { SnapshotStore } from '../snapshots/snapshot-store.js'

type LossGuard = Pick<Claimant, 'directory' | 'acceptsOlder'>

/** Wraps `store`, so that each claim and read carries the description. */
export function identifiedStore(
  store: SnapshotStore,
  runtime: ServiceRuntime,
  lossGuard: LossGuard,
): SnapshotStore {
  const claimant = claimantFor(runtime, lossGuard)
  return {
    claim: (unit, owner, fence) => store.claim(unit, withClaimant(owner, claimant), fence),
    history: (unit) => store.history(unit, withClaimant(runtime.cluster.self, claimant)),
    holders: (unit) => store.holders?.(unit),
    close: () => store.close(),
  }
}

/** Describes the node also in the claims that the application makes itself, until the node closes. */
export function identifyDirectClaims(runtime: ServiceRuntime, lossGuard: LossGuard): void {
  const { cluster } = runtime
  cluster.once('listening', () => {
    const remove = addClaimant(claimantFor(runtime, lossGuard), () => cluster.self)
    cluster.closed.then(remove, remove)
  })
}

function claimantFor(runtime: ServiceRuntime, lossGuard: LossGuard): Claimant {
  const warned = new Set<string>()
  return {
    ...lossGuard,
    get cluster() {
      return runtime.cluster.state.cluster
    },
    warn(kind, fault) {
      if (warned.has(kind)) return
      warned.add(kind)
      runtime.publish({ type: 'storageFault', path: 'snapshots', fault, setAside: undefined })
    },
  }
}
