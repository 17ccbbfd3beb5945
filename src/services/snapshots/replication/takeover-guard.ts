/**
 * Guards a takeover if the downing strategy has no quorum. An isolated owner then saves without replicas, so
 * the next owner must query it directly. To make the last owner known, each owner registers its claim with
 * the oldest member before it starts. That member assigns the units, so it is normally reachable.
 */
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Member } from '../../../core/model/model.js'
import { SkeinError } from '../../../errors.js'
import { evictOldest } from '../cache-limit.js'
import { readRecord } from '../format/metadata.js'
import type { SnapshotBackend } from '../model/backend.js'
import { mergeRecords } from '../model/order.js'
import type { SnapshotClaim } from '../snapshot-store.js'
import type { ReplicaClient } from './replica-client.js'
import type { Witnesses } from './witnesses.js'

export interface TakeoverParts {
  readonly cluster: ServiceRuntime['cluster']
  readonly disk: SnapshotBackend
  readonly peers: ReplicaClient
  readonly witnesses: Witnesses
}

export class TakeoverGuard {
  readonly #parts: TakeoverParts
  /** This node's latest claim of each unit. */
  readonly #ownClaims = new Map<string, { readonly uid: string; readonly fence: number }>()

  constructor(parts: TakeoverParts) {
    this.#parts = parts
  }

  /**
   * Runs `claim` for a unit assigned with `fence`. Rejects with `ERR_SKEIN_STORAGE` if the last owner, its
   * next incarnation or the oldest member is silent.
   */
  async follow(unit: string, fence: number, claim: () => Promise<SnapshotClaim>): Promise<SnapshotClaim> {
    const { uid } = this.#parts.cluster.self
    const last = this.#ownClaims.get(unit)
    // Consecutive tokens rule out another owner in between, so a local restart needs no other member.
    const isLocalRestart = last?.uid === uid && fence >= last.fence && fence <= last.fence + 1
    if (!isLocalRestart) await this.#queryLastOwner(unit)
    const claimed = await claim()
    if (!isLocalRestart) await this.#registerClaim(unit)
    this.#ownClaims.set(unit, { uid, fence: claimed.fence })
    evictOldest(this.#ownClaims)
    return claimed
  }

  async #queryLastOwner(unit: string): Promise<void> {
    const { cluster, disk, peers, witnesses } = this.#parts
    const answers = await witnesses.readQuorum(unit)
    // The claim itself reports a failed disk.
    const own = await disk.look(unit).catch(() => undefined)
    const records = [own, ...answers.map(({ answer }) => readRecord(answer))]
    const last = mergeRecords(records.filter((record) => record !== undefined)).claim?.owner
    const owner = cluster.state.members.find(({ uid, status }) => uid === last?.uid && status !== 'down')
    const answered = new Set([cluster.self.uid, ...answers.map(({ member }) => member.uid)])
    if (owner !== undefined && !answered.has(owner.uid)) throw noAnswerError(unit, owner)
    // The owner's next incarnation presumably has its disk.
    const restarted = cluster.state.members.find(
      ({ nodeId, status }) => nodeId === last?.nodeId && status !== 'down',
    )
    for (const member of [restarted, this.#oldest()]) {
      if (member === undefined || answered.has(member.uid)) continue
      // Liveness: a failed disk on that member must not block all units.
      if ((await peers.outcomeAt(member, { type: 'look', unit })) !== 'refused')
        throw noAnswerError(unit, member)
    }
  }

  async #registerClaim(unit: string): Promise<void> {
    const { cluster, disk, peers } = this.#parts
    const oldest = this.#oldest()
    // With a failed disk, this node cannot hold the only copy.
    const claim = (await disk.look(unit).catch(() => undefined))?.claim
    if (oldest === undefined || oldest.uid === cluster.self.uid || claim === undefined) return
    if ((await peers.outcomeAt(oldest, { type: 'claim', unit, claim })) === 'silent')
      throw noAnswerError(unit, oldest)
  }

  #oldest(): Member | undefined {
    let oldest: Member | undefined
    for (const member of this.#parts.cluster.state.members)
      if (member.status === 'up' && (oldest === undefined || member.upNumber < oldest.upNumber))
        oldest = member
    return oldest
  }
}

function noAnswerError(unit: string, { nodeId }: Member): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_STORAGE',
    `unit ${unit} was not claimed: ${nodeId} does not answer, and may be the only node that knows its latest state. The claim will be retried; if ${nodeId} is lost, down it`,
    { retryable: true },
  )
}
