/**
 * The waits of a new cluster for members of the previous one, which may be about to return with newer
 * snapshots. They are a best effort, and are needed only while the holder index may be incomplete.
 *
 * The founder names the awaited nodes in its reply to each index read, and `Witnesses` repeats the read until
 * they have answered. It names all known owners and holders for `foundedMs`. After that, and up to
 * `removalMs`, it names only those that are known to be back.
 */
import type { Uid } from '../../../base/address.js'
import { AwakeTime } from '../../../base/time/awake-time.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { HolderIndex } from './holder-index.js'

/** In an older cluster, a unit without an entry counts as new, and returning nodes no longer delay it. */
const YOUNG_CLUSTER_MS = 60_000

export class ReturningMembers {
  readonly #runtime: ServiceRuntime
  readonly #holders: HolderIndex
  readonly #removalMs: number
  /** How long this founder has waited for former members. Process pauses do not count. */
  readonly #waitTime: AwakeTime
  /** This node's uid when it formed a cluster. */
  #founder: Uid | undefined
  /** The time since each awaited node first joined. It becomes infinite after `foundedMs`. */
  readonly #arrivals = new Map<string, AwakeTime>()
  readonly #lateJoin: LateJoin
  #waitStartedAtMs = 0
  #awaited: readonly string[] = []
  /** The awaited nodes that answered during formation. */
  #returning: ReadonlySet<string> = new Set()

  /** `removalMs`: how long the downing strategy may take to remove a silent member. */
  constructor(runtime: ServiceRuntime, holders: HolderIndex, removalMs: number) {
    this.#runtime = runtime
    this.#holders = holders
    this.#removalMs = removalMs
    this.#waitTime = new AwakeTime(runtime.clock)
    this.#lateJoin = new LateJoin(runtime)
    runtime.cluster.on('clusterFounded', ({ returning = [] }) => {
      this.#founder = runtime.cluster.self.uid
      this.#stopWaiting()
      // A founder that has lost its disk has no index to take names from.
      this.#awaited = returning
      this.#returning = new Set(returning)
      this.#beginWaiting()
    })
    // Restart the wait: `minMembers` may have delayed the founder, and others may find it only now.
    runtime.cluster.on('memberUp', ({ member }) => {
      if (member.uid === this.#founder) this.#beginWaiting()
    })
    // After a process pause, the founder admits no node until it is confirmed. So restart the wait then.
    let wasWaiting = false
    runtime.cluster.on('selfFenced', () => {
      const waitsLonger = this.#awaited.some((nodeId) => this.#isAboutToJoin(nodeId))
      wasWaiting = this.#waitTime.elapsedMs <= (waitsLonger ? this.#removalMs : SNAPSHOT_LIMITS.foundedMs)
    })
    runtime.cluster.on('selfConfirmed', () => {
      if (wasWaiting) this.#beginWaiting()
    })
    for (const type of ['memberJoined', 'memberUp'] as const)
      runtime.cluster.on(type, ({ member }) => this.#noteArrival(member.nodeId))
    runtime.cluster.on('closed', () => this.#stopWaiting())
  }

  /** True if this node has formed a cluster, and knew of former members then. */
  get areAwaited(): boolean {
    return this.#awaited.length > 0
  }

  /**
   * True if the unit has no known state, and this node joined so late that a holder may be just behind it.
   */
  mayBringState(unit: string): boolean {
    return this.#lateJoin.mayOthersFollow && this.#holders.of(unit) === undefined
  }

  /** On a founder: the nodeIds that must answer before the unit is restored. */
  awaitedFor(unit: string): readonly string[] | undefined {
    const { uid, status } = this.#runtime.cluster.self
    // Other members may be up, and ask, before the founder sees itself as up.
    const isForming = uid === this.#founder && status === 'joining'
    const awaitsAll =
      isForming || this.#waitTime.elapsedMs < SNAPSHOT_LIMITS.foundedMs || this.#hasHolderArrived(unit)
    return awaitsAll ? this.#awaited : this.#awaitedAndBack()
  }

  #beginWaiting(): void {
    this.#waitStartedAtMs = this.#runtime.clock.nowMs()
    this.#awaited = [...new Set([...this.#holders.knownNodeIds(), ...this.#awaited])]
    if (this.#awaited.length > 0) this.#waitTime.start(Math.max(SNAPSHOT_LIMITS.foundedMs, this.#removalMs))
  }

  #stopWaiting(): void {
    for (const time of [this.#waitTime, ...this.#arrivals.values()]) time.stop()
    this.#arrivals.clear()
  }

  #noteArrival(nodeId: string): void {
    const { cluster, clock } = this.#runtime
    if (!this.#awaited.includes(nodeId) || this.#arrivals.has(nodeId) || cluster.self.uid !== this.#founder)
      return
    const time = new AwakeTime(clock)
    time.start(SNAPSHOT_LIMITS.foundedMs)
    this.#arrivals.set(nodeId, time)
  }

  /**
   * True if a holder from an earlier cluster has just joined. It may have stopped before the other holders,
   * which may be about to join with newer state.
   */
  #hasHolderArrived(unit: string): boolean {
    // If this node stopped before the first snapshot, any awaited node may be a holder.
    const isYoung = this.#runtime.clock.nowMs() < this.#waitStartedAtMs + YOUNG_CLUSTER_MS
    const { owner, at = isYoung ? [...this.#arrivals.keys()] : [] } = this.#holders.of(unit) ?? {}
    const hasJustArrived = (nodeId: string) => Number.isFinite(this.#arrivals.get(nodeId)?.elapsedMs)
    return (
      at.some(hasJustArrived) && !this.#runtime.cluster.state.members.some(({ uid }) => uid === owner?.uid)
    )
  }

  /**
   * The nodes that are known to have returned. If they fall silent, wait until they can have been removed.
   */
  #awaitedAndBack(): readonly string[] | undefined {
    if (this.#waitTime.elapsedMs >= this.#removalMs) return undefined
    const { cluster } = this.#runtime
    const memberNodeIds = new Set(cluster.state.members.map(({ nodeId }) => nodeId))
    const back = this.#awaited.filter((nodeId) => memberNodeIds.has(nodeId) || this.#isAboutToJoin(nodeId))
    return back.length > 0 ? back : undefined
  }

  #isAboutToJoin(nodeId: string): boolean {
    const isFounder = this.#runtime.cluster.self.uid === this.#founder
    return isFounder && this.#returning.has(nodeId) && !this.#arrivals.has(nodeId)
  }
}

/**
 * Detects that this node had to wait to join, so that others may be just behind it. A sole seed that has lost
 * its disk forms a cluster at once, and a unit's holder may then join just after its new owner.
 */
class LateJoin {
  readonly #sinceLateJoin: AwakeTime
  #joiningSinceMs: number | undefined

  constructor({ cluster, clock }: ServiceRuntime) {
    const { lateJoinMs } = SNAPSHOT_LIMITS
    this.#sinceLateJoin = new AwakeTime(clock)
    for (const type of ['listening', 'rejoining'] as const)
      cluster.on(type, () => {
        this.#joiningSinceMs ??= clock.nowMs()
      })
    // A founder already knows which other nodes are waiting.
    cluster.on('clusterFounded', () => {
      this.#joiningSinceMs = undefined
    })
    for (const type of ['memberJoined', 'memberUp'] as const)
      cluster.on(type, () => {
        if (this.#joiningSinceMs === undefined) return
        if (clock.nowMs() >= this.#joiningSinceMs + lateJoinMs) this.#sinceLateJoin.start(lateJoinMs)
        this.#joiningSinceMs = undefined
      })
    cluster.on('closed', () => this.#sinceLateJoin.stop())
  }

  /** True for `lateJoinMs` after a join that took at least as long. `elapsedMs` is infinite otherwise. */
  get mayOthersFollow(): boolean {
    return Number.isFinite(this.#sinceLateJoin.elapsedMs)
  }
}
