/**
 * Rule S1, for strategies without a quorum. A node that left or was downed remembers its *successors*: the
 * members with disks that continued. They may have saved newer state. So a new cluster that contains this
 * node restores no persisted unit until one of them is a member, or the user overrides the wait (A7c).
 * Rule numbers refer to docs/internals/rules.md.
 */

import type { AuthorityWait } from '../../cluster/diagnostics/authority-facts.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { isUid } from '../../core/model/address.js'
import { contextNeutral } from '../../platform/async-context.js'
import type { Directory, DirectoryRecord } from '../directory/directory.js'
import { fieldsOf, NODE } from '../directory/known-node.js'
import type { StoragePart } from '../storage/storage.js'
import { areSuccessors, decodeSuccessors, encode, type Successor } from './codec.js'
import { waitFor } from './protocol/messages.js'
import { ALL_REFUSE_MS } from './protocol/timing.js'
import { HOLDERS_PREFIX } from './quorum-index.js'
import type { WaitNotice } from './wait-notice.js'

const STORAGE_KEY = 'successors'
/** Tells the other members of an override. It counts only in the cluster of its author. */
const OVERRIDE_KEY = 'authority/override'
const SUCCESSORS_MAX = 64

export class StaleStart {
  /** Why the last attempt to restore a unit on this node had to wait. */
  wait: AuthorityWait | undefined
  #successors: readonly Successor[] = []
  /** The members with disks that were up when the last incarnation ended. */
  #lastDurablePeers: readonly Successor[] = []
  #writing: Promise<void> | undefined

  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly directory: Directory,
    private readonly disk: StoragePart,
    private readonly notice: WaitNotice,
  ) {
    const { cluster } = runtime
    for (const type of ['rejoining', 'closed'] as const)
      cluster.on(type, ({ reason }) => {
        const hasClusterContinued = reason === 'left' || reason === 'downed' || reason === 'quarantined'
        if (hasClusterContinued && this.#successors.length === 0) this.#store(this.#lastDurablePeers)
      })
    cluster.on('memberUp', ({ member }) => {
      if (this.#successors.some(({ nodeId }) => nodeId === member.nodeId)) this.#store([])
    })
    directory.onChange(
      contextNeutral((record) => {
        if (this.#successors.length > 0 && this.#endsWait(record)) this.#store([])
      }),
    )
  }

  /** What this node tells a member that is about to restore a unit. */
  get successors(): readonly Successor[] | undefined {
    return this.#successors.length > 0 ? this.#successors : undefined
  }

  async load(): Promise<void> {
    const bytes = await this.disk.get(STORAGE_KEY)
    this.#successors = (bytes && decodeSuccessors(bytes)) ?? []
  }

  incarnationEnded(): void {
    if (this.directory.list(NODE).length < 2) return
    const { members, self } = this.runtime.cluster.state
    this.#lastDurablePeers = members
      .filter(
        ({ uid, nodeId, status }) => status === 'up' && uid !== self.uid && this.directory.get(NODE + nodeId),
      )
      .slice(0, SUCCESSORS_MAX)
      .map(({ nodeId, address }) => ({ nodeId, address }))
  }

  /** `lists`: the `successors` of each member. `present`: the node IDs of the disks that have answered. */
  allowsRestore(lists: readonly unknown[], present: ReadonlySet<string>): boolean {
    const unmet = lists.filter(areSuccessors).find((list) => !list.some(({ nodeId }) => present.has(nodeId)))
    if (unmet !== undefined && this.#isOverdue(unmet)) this.#override()
    const awaited = unmet === undefined || this.#hasWaitEnded() ? undefined : unmet
    this.wait = awaited && { ...waitFor('members', awaited), reason: 'newerState' }
    this.runtime.formation.probe(awaited?.map(({ address }) => address) ?? [])
    if (this.wait === undefined) this.notice.ended()
    else this.notice.waits(this.wait)
    return this.wait === undefined
  }

  /** Returns false if this node knows of no wait. */
  force(): boolean {
    if (this.wait === undefined && this.successors === undefined) return false
    this.#override()
    this.wait = undefined
    this.notice.ended()
    return true
  }

  async close(): Promise<void> {
    await this.#writing
  }

  #override(): void {
    if (!this.#hasWaitEnded()) this.directory.put(OVERRIDE_KEY, { uid: this.runtime.cluster.self.uid })
  }

  #isOverdue(missing: readonly Successor[]): boolean {
    const { formation } = this.runtime
    if (formation.firstStart().isForced !== undefined) return true
    if (formation.explicitFoundAloneAfterMs === undefined) return false
    const allRefuse = missing.every(
      ({ address }) => (formation.absenceOf(address).refusedForMs ?? 0) >= ALL_REFUSE_MS,
    )
    const { waitedMs } = this.notice
    return waitedMs >= formation.explicitFoundAloneAfterMs || allRefuse
  }

  #hasWaitEnded(): boolean {
    return [OVERRIDE_KEY, HOLDERS_PREFIX].some((prefix) =>
      this.directory.list(prefix).some((one) => this.#endsWait(one)),
    )
  }

  /** A member of this cluster has overridden the wait, or has saved a unit: the cluster is not new. */
  #endsWait({ key, value }: DirectoryRecord): boolean {
    if (key !== OVERRIDE_KEY && !key.startsWith(HOLDERS_PREFIX)) return false
    const { uid } = fieldsOf(value)
    return isUid(uid) && this.runtime.affiliationOf(uid) === 'member'
  }

  #store(successors: readonly Successor[]): void {
    if (successors.length + this.#successors.length === 0) return
    this.#successors = successors
    // The storage reports its own faults.
    this.#writing = this.disk.write([{ key: STORAGE_KEY, value: encode(successors) }]).catch(() => {})
  }
}
