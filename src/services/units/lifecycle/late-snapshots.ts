/**
 * A unit begins from what those know that are there: from nothing in a cluster whose founder has lost its disk, from an older state where the
 * last members of the cluster before are away. Until its first snapshot that can be made good. So where somebody comes up meanwhile
 * with a later state, the unit starts again from that one.
 */
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Member } from '../../../core/model/model.js'
import { SkeinError } from '../../../errors.js'
import type { Snapshot, SnapshotClaim } from '../../snapshots/snapshot-store.js'

export interface LatecomerPorts {
  /** Whether that member has a state of the unit, or one `after` this. It never rejects. */
  isKeptAt(member: Member, after: Snapshot | undefined): Promise<boolean>
  /** Ends the incarnation. */
  abort(error: SkeinError): void
}

/** Tells of each member that comes up, and before that of a newcomer that others keep from coming up. */
export function onLatecomer(cluster: ServiceRuntime['cluster'], meet: (member: Member) => void): void {
  let met: ReadonlySet<string> = new Set()
  const meetNewcomers = () => {
    const waiting = cluster.state.members.filter((m) => m.upNumber === 0 && m.reachability === 'reachable')
    for (const member of waiting) if (!met.has(member.uid)) meet(member)
    met = new Set(waiting.map(({ uid }) => uid))
  }
  cluster.on('memberUp', ({ member }) => meet(member))
  cluster.on('convergenceBlocked', meetNewcomers)
  cluster.on('memberWeaklyUp', ({ member: { uid } }) => {
    // Newcomers get there in batches, and the first event has met them all.
    if (!met.has(uid)) meetNewcomers()
  })
}

/** For one incarnation, from before its claim. */
export class Latecomers {
  readonly #unit: string
  readonly #ports: LatecomerPorts
  #phase: 'claiming' | 'unsaved' | 'over' = 'claiming'
  /** They may have come too late for the claim to hear them. */
  readonly #duringClaim: Member[] = []
  readonly #questions = new Set<Promise<void>>()
  #begunFrom: Snapshot | undefined
  #error: SkeinError | undefined

  constructor(unit: string, ports: LatecomerPorts) {
    this.#unit = unit
    this.#ports = ports
  }

  /** True while somebody has yet to answer. */
  get areAsked(): boolean {
    return this.#questions.size > 0
  }

  /** This incarnation is over, and answers nothing more. */
  get haveState(): boolean {
    return this.#error !== undefined
  }

  came(member: Member): void {
    if (this.#phase === 'claiming') this.#duringClaim.push(member)
    if (this.#phase !== 'unsaved') return
    const question = this.#ask(member).finally(() => this.#questions.delete(question))
    this.#questions.add(question)
  }

  /** The same claim, whose first write waits for the answers. */
  guard(claim: SnapshotClaim | undefined): SnapshotClaim | undefined {
    const came = this.#duringClaim.splice(0)
    this.#phase = 'over'
    if (claim === undefined) return claim
    this.#begunFrom = claim.snapshot
    this.#phase = 'unsaved'
    for (const member of came) this.came(member)
    let isKept = false
    const write = async <T>(task: () => Promise<T>): Promise<T> => {
      while (this.areAsked) await this.answers()
      this.throwIfFound()
      this.#phase = 'over'
      try {
        const result = await task()
        isKept = true
        return result
      } finally {
        if (!isKept) this.#phase = 'unsaved'
      }
    }
    return {
      fence: claim.fence,
      snapshot: claim.snapshot,
      damaged: claim.damaged,
      save: (bytes) => write(() => claim.save(bytes)),
      discard: () => write(() => claim.discard()),
    }
  }

  async answers(): Promise<void> {
    await Promise.all(this.#questions)
  }

  throwIfFound(): void {
    if (this.#error !== undefined) throw this.#error
  }

  async #ask(member: Member): Promise<void> {
    const from = this.#begunFrom
    if (!(await this.#ports.isKeptAt(member, from)) || this.#error !== undefined) return
    this.#phase = 'over'
    const [began, brought] =
      from === undefined ? ['without a state', 'one'] : [`from snapshot ${from.version}`, 'a later one']
    this.#error = new SkeinError(
      'ERR_SKEIN_ABORTED',
      `${this.#unit} began ${began}, and ${member.nodeId} has come with ${brought}. Nothing of this start was kept; the unit starts again from that state`,
    )
    this.#ports.abort(this.#error)
  }
}
