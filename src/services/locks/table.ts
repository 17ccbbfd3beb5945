/**
 * The holders and wait queues of all locks. It has no I/O: it takes reports and produces verdicts. An
 * unclaimed name uses no memory. A claim is one caller's request for a lock. A verdict answers it with a
 * fencing token, or with the current holder. `LockTableServer` does the messaging.
 */
import type { Uid } from '../../base/address.js'
import { ShortLivedMap } from '../../base/platform/short-lived-map.js'
import { LOCK_LIMITS } from './limits.js'
import type { ClaimEntry, Report, Verdict } from './protocol.js'

interface Claimant {
  readonly uid: Uid
  readonly nodeId: string
  /** The sequence number of its last report, or 0 if its claims come from the previous table. */
  number: number
  readonly claims: ShortLivedMap<number, Claim>
  /** Verdicts that are not sent yet, by claim id. */
  readonly verdicts: Map<number, Verdict[1]>
}

interface Claim {
  readonly id: number
  readonly name: string
  readonly of: Claimant
  readonly isTry: boolean
  /** The fencing token, or 0 while the claim waits. */
  fence: number
}

/** A claim that holds its lock. */
export interface HeldClaim extends Readonly<Pick<Claim, 'id' | 'name' | 'fence'>> {
  readonly of: Pick<Claimant, 'uid' | 'nodeId'>
}

export interface TablePorts {
  /** True if a lock that was granted to that member now would probably stay unused until its lease ends. */
  isAway(uid: Uid): boolean
  /** A claim has begun or ceased to hold its lock. */
  changed(claim: HeldClaim, isHeld: boolean): void
}

interface Queue {
  /** There are several only if an earlier table lost track of a holder. */
  readonly holders: Set<Claim>
  /** In order of arrival. */
  readonly waiting: Set<Claim>
  /** Waiting claims that have not been sent the holder's nodeId. */
  readonly unnotified: Set<Claim>
}

/** A claim as operators see it. `fence` is 0 while it waits. */
export interface ClaimStatus {
  readonly name: string
  readonly uid: Uid
  readonly nodeId: string
  readonly fence: number
}

export class LockTable {
  readonly #claimants = new Map<Uid, Claimant>()
  readonly #queues = new ShortLivedMap<string, Queue>()
  /** Names whose queue has changed since `decide`. */
  readonly #changedNames = new Set<string>()
  /** Members with unsent verdicts. */
  readonly withUnsentVerdicts = new Set<Uid>()

  /** `lastFence` is the highest fencing token so far. Each new grant is above it. */
  constructor(
    public lastFence: number,
    private readonly ports: TablePorts = { isAway: () => false, changed: () => {} },
  ) {}

  get hasClaims(): boolean {
    return this.#queues.size > 0
  }

  /** Members that have sent a full report, or that hold a lock according to the previous table. */
  claimants(): IterableIterator<Uid> {
    return this.#claimants.keys()
  }

  inspect(): ClaimStatus[] {
    return [...this.#claimants.values()].flatMap(({ uid, nodeId, claims }) =>
      [...claims.values()].map(({ name, fence }) => ({ name, uid, nodeId, fence })),
    )
  }

  knows(uid: Uid): boolean {
    return this.#claimants.has(uid)
  }

  hasReported(uid: Uid): boolean {
    return (this.#claimants.get(uid)?.number ?? 0) > 0
  }

  /** Adds a lock of the previous table. Its holder's first report confirms or ends it. */
  restore({ id, name, fence, of: { uid, nodeId } }: HeldClaim): void {
    this.#addClaim(this.#claimantOf(uid, nodeId), [id, name, fence, false])
  }

  #claimantOf(uid: Uid, nodeId: string): Claimant {
    const claimant = this.#claimants.get(uid) ?? {
      uid,
      nodeId,
      number: 0,
      claims: new ShortLivedMap(),
      verdicts: new Map(),
    }
    this.#claimants.set(uid, claimant)
    return claimant
  }

  /** Applies a report. Returns false if it is out of sequence or too large; a full report must follow. */
  receive(uid: Uid, nodeId: string, report: Report): boolean {
    const known = this.#claimants.get(uid)
    const last = known?.number ?? 0
    if (report.isWhole ? report.number <= last : last === 0 || report.number - 1 !== last) return false
    const kept = report.isWhole ? 0 : known!.claims.size - report.ended.length
    if (kept + report.claims.length > LOCK_LIMITS.claimsMax) return false
    const claimant = known ?? this.#claimantOf(uid, nodeId)
    claimant.number = report.number
    const listed = report.isWhole ? new Set(report.claims.map(([id]) => id)) : undefined
    const ended =
      listed === undefined ? report.ended : [...claimant.claims.keys()].filter((id) => !listed.has(id))
    for (const id of ended) this.#end(claimant.claims.get(id))
    for (const claim of report.claims) this.#addClaim(claimant, claim)
    return true
  }

  /** Cancels the waiting claims of a downed member. It keeps the locks that it holds. */
  endWaits(uid: Uid): void {
    for (const claim of this.#claimants.get(uid)?.claims.values() ?? [])
      if (claim.fence === 0) this.#end(claim)
    this.withUnsentVerdicts.delete(uid)
  }

  /** Makes the next `decide` look at the waiting claims of a member that is no longer away. */
  reconsider(uid: Uid): void {
    for (const { name, fence } of this.#claimants.get(uid)?.claims.values() ?? [])
      if (fence === 0) this.#changedNames.add(name)
  }

  /** Releases all locks of a member that can no longer be running. */
  forget(uid: Uid): void {
    for (const claim of this.#claimants.get(uid)?.claims.values() ?? []) this.#end(claim)
    this.#claimants.delete(uid)
    this.withUnsentVerdicts.delete(uid)
  }

  /**
   * Grants free locks with fencing tokens up to `ceiling`. The rest wait for the next call. Safety: call it
   * only if the table has every lock that may be held.
   */
  decide(ceiling: number): void {
    for (const name of this.#changedNames) {
      if (this.lastFence >= ceiling) return
      this.#changedNames.delete(name)
      const queue = this.#queues.get(name)
      if (queue !== undefined) this.#decideOn(queue)
    }
  }

  /** Removes and returns a member's unsent verdicts. Pass them to `requeue` if sending fails. */
  takeVerdicts(uid: Uid): Verdict[] {
    const verdicts = this.#claimants.get(uid)?.verdicts
    const taken = [...(verdicts ?? [])]
    verdicts?.clear()
    this.withUnsentVerdicts.delete(uid)
    return taken
  }

  requeue(uid: Uid, verdicts: readonly Verdict[]): void {
    const claimant = this.#claimants.get(uid)
    for (const [id, fenceOrHolder] of verdicts) {
      const claim = claimant?.claims.get(id)
      if (claim !== undefined) this.#addVerdict(claim, claim.fence || fenceOrHolder)
    }
  }

  #addClaim(of: Claimant, [id, name, fence, isTry]: ClaimEntry): void {
    const queue = this.#queues.get(name) ?? { holders: new Set(), waiting: new Set(), unnotified: new Set() }
    const known = of.claims.get(id)
    // Repeat the grant if the member still waits: the response may have been lost.
    if (known !== undefined && known.fence > 0)
      return fence === 0 ? this.#addVerdict(known, known.fence) : undefined
    this.#queues.set(name, queue)
    this.#changedNames.add(name)
    const claim = known ?? { id, name, of, isTry, fence }
    of.claims.set(id, claim)
    this.lastFence = Math.max(this.lastFence, fence)
    if (claim.fence > 0) return this.#hold(queue, claim)
    queue.unnotified.add(claim)
    queue.waiting.add(claim)
  }

  #hold({ holders }: Queue, claim: Claim): void {
    holders.add(claim)
    this.ports.changed(claim, true)
  }

  #firstPresent(waiting: ReadonlySet<Claim>): Claim | undefined {
    for (const claim of waiting) if (!this.ports.isAway(claim.of.uid)) return claim
    return undefined
  }

  #decideOn(queue: Queue): void {
    const { holders, waiting, unnotified } = queue
    const first = holders.size === 0 ? this.#firstPresent(waiting) : undefined
    if (first !== undefined) {
      waiting.delete(first)
      unnotified.delete(first)
      this.lastFence += 1
      first.fence = this.lastFence
      this.#hold(queue, first)
      this.#addVerdict(first, first.fence)
    }
    const [holder] = holders
    if (holder === undefined) return
    for (const claim of unnotified) {
      this.#addVerdict(claim, holder.of.nodeId)
      if (claim.isTry) waiting.delete(claim)
    }
    unnotified.clear()
  }

  #addVerdict({ id, of }: Claim, fenceOrHolder: Verdict[1]): void {
    of.verdicts.set(id, fenceOrHolder)
    this.withUnsentVerdicts.add(of.uid)
  }

  #end(claim: Claim | undefined): void {
    if (claim === undefined) return
    claim.of.claims.delete(claim.id)
    claim.of.verdicts.delete(claim.id)
    if (claim.fence > 0) this.ports.changed(claim, false)
    const queue = this.#queues.get(claim.name)
    if (queue === undefined) return
    for (const claims of [queue.holders, queue.waiting, queue.unnotified]) claims.delete(claim)
    if (queue.holders.size + queue.waiting.size > 0) this.#changedNames.add(claim.name)
    else {
      this.#queues.delete(claim.name)
      this.#changedNames.delete(claim.name)
    }
  }
}
