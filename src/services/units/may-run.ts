/** Tells the lock table which nodes may still run exclusive work. The allocation of units knows that. */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Uid } from '../../core/model/address.js'
import * as json from '../../wire/json.js'
import type { Coordination } from '../coordination/coordination.js'
import type { AllocationMachine } from './allocation/machine.js'
import { UNIT_LIMITS } from './limits.js'

const TOPIC = 'skein:may-run'

export class MayRun {
  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly coordination: Coordination,
    private readonly machine: () => AllocationMachine,
  ) {}

  /** Responds to `ask`. Any node that takes part in allocation may become the coordinator. */
  serve(): void {
    const { cluster, clock } = this.runtime
    const { authority, permit } = this.coordination
    cluster.handle(TOPIC, (bytes, { from }) => {
      // Safety: a deposed coordinator does not know the holders that its successor has added.
      const isCurrent = Number(Buffer.from(bytes).toString()) <= (authority.committed?.term ?? 0)
      const uids = isCurrent && permit.isValid ? this.machine().mayRun(clock.nowMs()) : undefined
      return JSON.stringify(uids?.includes(from.uid) ? uids : null)
    })
  }

  /** Undefined unless this node is the coordinator, and knows the nodes. */
  asCoordinator(): ReadonlySet<Uid> | undefined {
    const uids = this.machine().mayRun(this.runtime.clock.nowMs())
    return uids && new Set(uids)
  }

  /** Asks the coordinator. Resolves with undefined if the nodes are unknown. */
  async ask(): Promise<ReadonlySet<Uid> | undefined> {
    const { cluster } = this.runtime
    const { authority, permit } = this.coordination
    const up = cluster.state.members.filter(({ status }) => status === 'up')
    const uid = permit.usesLease ? authority.coordinator : up.sort((a, b) => a.upNumber - b.upNumber)[0]?.uid
    if (uid === undefined) return undefined
    const term = `${authority.record?.term ?? ''}`
    try {
      const answer = await cluster.request({ uid }, TOPIC, term, { timeoutMs: UNIT_LIMITS.requestTimeoutMs })
      const uids = json.decode(json.list(json.uid), answer)
      return uids && new Set(uids)
    } catch {
      // The caller asks again. A new coordinator may not have registered its handler yet.
      return undefined
    }
  }
}
