/**
 * Restarts a unit if a joining member brings a newer snapshot. A unit starts from the snapshots of the
 * members that are present, which may be stale or missing after a full restart. That can be corrected until
 * the unit first saves.
 */

import { SkeinError } from '../../../base/errors.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Member } from '../../../membership/model/model.js'
import type { SnapshotPosition } from '../../snapshots/model/backend.js'
import type { UnitClaim, WriteGuard } from '../../snapshots/unit-claim.js'

export interface LateSnapshotPorts {
  /** Whether the member has a snapshot of the unit, newer than `after` if that is given. Never rejects. */
  hasSnapshotAt(member: Member, after: SnapshotPosition | undefined): Promise<boolean>
  /** Ends the incarnation. */
  abort(error: SkeinError): void
}

/** Calls `onArrival` for each member that comes up, and earlier for joiners that cannot come up yet. */
export function onMemberArrival(
  cluster: ServiceRuntime['cluster'],
  onArrival: (member: Member) => void,
): void {
  let announced: ReadonlySet<string> = new Set()
  const announceJoiners = () => {
    const waiting = cluster.state.members.filter((m) => m.upNumber === 0 && m.reachability === 'reachable')
    for (const member of waiting) if (!announced.has(member.uid)) onArrival(member)
    announced = new Set(waiting.map(({ uid }) => uid))
  }
  cluster.on('memberUp', ({ member }) => onArrival(member))
  cluster.on('convergenceBlocked', announceJoiners)
  cluster.on('memberWeaklyUp', ({ member: { uid } }) => {
    // Members become weakly up in batches, and the first event covers the whole batch.
    if (!announced.has(uid)) announceJoiners()
  })
}

/** The check for one incarnation of a unit. It is created before the snapshot claim. */
export class LateSnapshotCheck {
  readonly #unit: string
  readonly #ports: LateSnapshotPorts
  #phase: 'claiming' | 'unsaved' | 'over' = 'claiming'
  /** Members that joined during the claim, which may have missed them. */
  readonly #duringClaim: Member[] = []
  readonly #queries = new Set<Promise<void>>()
  #startedFrom: SnapshotPosition | undefined
  #error: SkeinError | undefined

  constructor(unit: string, ports: LateSnapshotPorts) {
    this.#unit = unit
    this.#ports = ports
  }

  /** True while a query is unanswered. */
  get isPending(): boolean {
    return this.#queries.size > 0
  }

  /** True if a newer snapshot was found. The incarnation then handles no more messages. */
  get hasFoundNewer(): boolean {
    return this.#error !== undefined
  }

  /** Asks a member that has arrived for a newer snapshot, unless the unit has already saved. */
  came(member: Member): void {
    if (this.#phase === 'claiming') this.#duringClaim.push(member)
    if (this.#phase !== 'unsaved') return
    const query = this.#ask(member).finally(() => this.#queries.delete(query))
    this.#queries.add(query)
  }

  /** Makes the claim's first write wait for the pending queries. */
  guard(claim: UnitClaim | undefined): UnitClaim | undefined {
    const arrived = this.#duringClaim.splice(0)
    this.#phase = 'over'
    if (claim === undefined) return claim
    const from = claim.snapshot
    this.#startedFrom = from && { fence: from.fence, owner: from.owner, version: from.version }
    this.#phase = 'unsaved'
    for (const member of arrived) this.came(member)
    let isSaved = false
    const guardFirst: WriteGuard = async (write) => {
      while (this.isPending) await this.answers()
      this.throwIfFound()
      this.#phase = 'over'
      try {
        const result = await write()
        isSaved = true
        return result
      } finally {
        if (!isSaved) this.#phase = 'unsaved'
      }
    }
    return claim.addGuard((write) => (isSaved ? write() : guardFirst(write)))
  }

  async answers(): Promise<void> {
    await Promise.all(this.#queries)
  }

  throwIfFound(): void {
    if (this.#error !== undefined) throw this.#error
  }

  async #ask(member: Member): Promise<void> {
    const from = this.#startedFrom
    if (!(await this.#ports.hasSnapshotAt(member, from)) || this.#error !== undefined) return
    this.#phase = 'over'
    const [began, brought] =
      from === undefined ? ['without a state', 'one'] : [`from snapshot ${from.version}`, 'a later one']
    this.#error = new SkeinError(
      'ERR_SKEIN_ABORTED',
      `${this.#unit} began ${began}, and ${member.nodeId} has joined with ${brought}. This instance has saved nothing; the unit restarts from that state`,
    )
    this.#ports.abort(this.#error)
  }
}
