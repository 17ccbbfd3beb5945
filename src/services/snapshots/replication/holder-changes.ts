/**
 * The writer's side of P7 (docs/internals/rules.md). A holder may have appointed stand-ins for an index entry, and
 * those miss later saves. So the writer renews each entry that is older than a holder's last *change*: a seal
 * (`stand-ins.ts`), or a restart, after which the holder has forgotten its seals.
 */

import type { Uid } from '../../../base/address.js'
import type { ServiceCluster } from '../../../cluster/service-runtime.js'
import type { Member } from '../../../membership/model/model.js'
import { evictOldest } from '../cache-limit.js'

interface LastReply {
  readonly uid: Uid
  readonly seals: unknown
  readonly changedAt: number
}

export class HolderChanges {
  /** Counts the changes of all holders. It is the clock of this class. */
  #now = 0
  /** By nodeId. */
  readonly #replies = new Map<string, LastReply>()
  /** When a holder was last forgotten. It counts as the last change of each holder that is not in `#replies`. */
  #forgottenAt = 0
  /** By unit. */
  readonly #writtenAt = new Map<string, number>()

  constructor(cluster: Pick<ServiceCluster, 'on'>) {
    cluster.on('memberRemoved', ({ member: { nodeId, uid } }) => {
      if (this.#replies.get(nodeId)?.uid !== uid) return
      this.#replies.delete(nodeId)
      this.#forgottenAt = ++this.#now
    })
  }

  /** The member's disk has stored a save. */
  noteReply({ nodeId, uid }: Member, seals: unknown): void {
    const last = this.#replies.get(nodeId)
    if (last?.uid !== uid || last.seals !== seals)
      this.#replies.set(nodeId, { uid, seals, changedAt: ++this.#now })
  }

  /** The unit's entry is now newer than the changes of its holders. */
  noteEntry(unit: string): void {
    evictOldest(this.#writtenAt.set(unit, this.#now))
  }

  needsRenewal(unit: string, holderNodeIds: readonly string[]): boolean {
    const writtenAt = this.#writtenAt.get(unit) ?? 0
    if (writtenAt === this.#now) return false
    return holderNodeIds.some((id) => (this.#replies.get(id)?.changedAt ?? this.#forgottenAt) > writtenAt)
  }
}
