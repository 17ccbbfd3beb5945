/**
 * Restarts a unit if a joining member brings a newer snapshot. A unit starts from the snapshots of the
 * members that are present, which may be stale or missing after a full restart. That can be corrected until
 * the unit first saves.
 */
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Member } from '../../../core/model/model.js'
import { SkeinError } from '../../../errors.js'
import { wrapWrites } from '../../snapshots/changes/checkpoint.js'
import type { Snapshot, SnapshotClaim } from '../../snapshots/snapshot-store.js'

export interface LateSnapshotPorts {
  /** Whether the member has a snapshot of the unit, newer than `after` if that is given. Never rejects. */
  hasSnapshotAt(member: Member, after: Snapshot | undefined): Promise<boolean>
  /** Ends the incarnation. */
  abort(error: SkeinError): void
}

/** Calls `meet` for each member that comes up, and earlier for joining members that cannot come up yet. */
export function onMemberArrival(cluster: ServiceRuntime['cluster'], meet: (member: Member) => void): void {
  let met: ReadonlySet<string> = new Set()
  const meetNewcomers = () => {
    const waiting = cluster.state.members.filter((m) => m.upNumber === 0 && m.reachability === 'reachable')
    for (const member of waiting) if (!met.has(member.uid)) meet(member)
    met = new Set(waiting.map(({ uid }) => uid))
  }
  cluster.on('memberUp', ({ member }) => meet(member))
  cluster.on('convergenceBlocked', meetNewcomers)
  cluster.on('memberWeaklyUp', ({ member: { uid } }) => {
    // Members become weakly up in batches, and the first event covers the whole batch.
    if (!met.has(uid)) meetNewcomers()
  })
}

/** The check for one incarnation of a unit. It is created before the snapshot claim. */
export class LateSnapshotCheck {
  readonly #unit: string
  readonly #ports: LateSnapshotPorts
  #phase: 'claiming' | 'unsaved' | 'over' = 'claiming'
  /** Members that joined during the claim, which may have missed them. */
  readonly #duringClaim: Member[] = []
  readonly #questions = new Set<Promise<void>>()
  #begunFrom: Snapshot | undefined
  #error: SkeinError | undefined

  constructor(unit: string, ports: LateSnapshotPorts) {
    this.#unit = unit
    this.#ports = ports
  }

  /** True while a query is unanswered. */
  get isPending(): boolean {
    return this.#questions.size > 0
  }

  /** True if a newer snapshot was found. The incarnation then handles no more messages. */
  get hasFoundNewer(): boolean {
    return this.#error !== undefined
  }

  came(member: Member): void {
    if (this.#phase === 'claiming') this.#duringClaim.push(member)
    if (this.#phase !== 'unsaved') return
    const question = this.#ask(member).finally(() => this.#questions.delete(question))
    this.#questions.add(question)
  }

  /** Wraps the claim so that its first write waits for the pending queries. */
  guard(claim: SnapshotClaim | undefined): SnapshotClaim | undefined {
    const came = this.#duringClaim.splice(0)
    this.#phase = 'over'
    if (claim === undefined) return claim
    this.#begunFrom = claim.snapshot
    this.#phase = 'unsaved'
    for (const member of came) this.came(member)
    let isSaved = false
    const write = async <T>(task: () => Promise<T>): Promise<T> => {
      while (this.isPending) await this.answers()
      this.throwIfFound()
      this.#phase = 'over'
      try {
        const result = await task()
        isSaved = true
        return result
      } finally {
        if (!isSaved) this.#phase = 'unsaved'
      }
    }
    return wrapWrites(claim, write)
  }

  async answers(): Promise<void> {
    await Promise.all(this.#questions)
  }

  throwIfFound(): void {
    if (this.#error !== undefined) throw this.#error
  }

  async #ask(member: Member): Promise<void> {
    const from = this.#begunFrom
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
