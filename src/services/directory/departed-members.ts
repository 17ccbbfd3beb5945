/**
 * Deletes the records that former members leave behind. Where every process has a new nodeId, they would
 * otherwise fill the directory. Only the leader does this. A running node rewrites a record that is deleted
 * by mistake.
 */
import type { Member } from '../../membership/model/model.js'
import type { Directory } from './directory.js'
import { fieldsOf, KEY, NODE, readNodeRecord, SERVICES, TOPICS } from './known-node.js'
import { DIRECTORY_LIMITS } from './limits.js'

/** Pruning scans the whole directory, so it runs on the first of this many removals. */
const PRUNE_EVERY = 32

export class DepartedMembers {
  #removals = 0

  constructor(private readonly directory: Directory) {}

  onRemoved(removed: Member, members: readonly Member[]): void {
    const staying = members.filter(({ uid }) => uid !== removed.uid)
    for (const prefix of [TOPICS, SERVICES]) this.#deleteEntries(prefix, removed, staying)
    if (this.#removals++ % PRUNE_EVERY === 0) this.#pruneFormerNodes(staying)
  }

  /** If a remaining member has such a record itself, its `MemberEntries` does the deletion. */
  #deleteEntries(prefix: string, removed: Member, staying: readonly Member[]): void {
    const hasRecord = ({ nodeId, uid }: Member) =>
      fieldsOf(this.directory.get(prefix + nodeId)?.value)['uid'] === uid
    if (!hasRecord(removed) || staying.some((one) => one.reachability === 'reachable' && hasRecord(one)))
      return
    this.directory.remove(prefix + removed.nodeId)
  }

  /** Keeps the most recently seen former members, and all whose nodeId is bound to a key. */
  #pruneFormerNodes(staying: readonly Member[]): void {
    const present = new Set(staying.map(({ nodeId }) => nodeId))
    const former = this.directory.list(NODE).flatMap(({ key, value }) => {
      const nodeId = key.slice(NODE.length)
      if (present.has(nodeId) || this.directory.get(KEY + nodeId) !== undefined) return []
      return { key, seenAtMs: readNodeRecord(value)?.seenAtMs ?? 0 }
    })
    former.sort((a, b) => b.seenAtMs - a.seenAtMs)
    const kept = Math.max(DIRECTORY_LIMITS.formerNodesKept, staying.length)
    for (const { key } of former.slice(kept)) this.directory.remove(key)
  }
}
