/**
 * The standby service of a node (B1 to B4). Every member can keep a copy of the coordinator's table. The
 * elected coordinator also has the table itself, into which units and locks write who holds what.
 * Rule numbers refer to docs/internals/rules.md.
 */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import { memberByUid } from '../../membership/model/member-index.js'
import type { Member } from '../../membership/model/model.js'
import type { Authority } from '../authority/authority.js'
import { type AuthorityRecord, holdersOf, isIsolating } from '../authority/protocol/record.js'
import { decodeCall, encode, readCall } from './codec.js'
import { CopyStore } from './protocol/copy-store.js'
import type { PrimaryView } from './protocol/primary.js'
import { ReplicatedTable, STANDBY_TOPIC } from './replicated-table.js'

export class Standby {
  /** Undefined unless this node is the elected coordinator. */
  table: ReplicatedTable | undefined
  #store = new CopyStore()
  #endedTerm = 0
  #seen: { readonly record: AuthorityRecord; readonly members: readonly Member[] } | undefined

  /** `onRecovered`: `table.recovered` has been set. */
  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly authority: Authority,
    private readonly onRecovered: () => void,
  ) {
    const { cluster } = runtime
    // A record names incarnations, so the next one starts without copies.
    cluster.on('rejoining', () => {
      this.#store = new CopyStore()
    })
    // Speed: an async answer is written after a grant that came with the update has reached its caller.
    cluster.handle(STANDBY_TOPIC, async (bytes, { from }) => {
      const call = decodeCall(bytes)
      if (call === undefined || memberByUid(cluster.state.members, from.uid) === undefined) return undefined
      return encode(this.#store.answer(call))
    })
  }

  /** The lowest term in which this node can have a table. */
  get termMin(): number {
    return this.#store.promised + 1
  }

  /** Stores an update that has come with a grant. Returns false if the grant must not take effect. */
  storeUpdate(update: unknown): boolean {
    const call = readCall(update)
    return call?.type === 'update' && this.#store.answer(call) === true
  }

  /** To be called after each step of the authority service. */
  refresh(): void {
    const { runtime, authority } = this
    const record = authority.committed
    const id = this.table?.id
    if (id?.term !== record?.term || id?.history !== record?.history.id) this.closeTable()
    // Under a stored record of the basic rules, nothing is granted until the coordinator has switched them.
    if (record === undefined || !isIsolating(record) || record.term === this.#endedTerm) return
    const { members } = runtime.cluster.state
    const seen = this.#seen
    if (this.table?.isSealed === true) {
      this.closeTable()
      this.#endedTerm = record.term
      return authority.endTerm(record.term)
    }
    if (seen?.record === record && seen.members === members) return
    this.#seen = { record, members }
    const view = this.#viewOf(record)
    if (this.table !== undefined) return this.table.see(view)
    this.table = new ReplicatedTable({ history: record.history.id, term: record.term }, view, {
      runtime,
      store: this.#store,
      proposeCopies: (uids) => authority.proposeCopies(uids),
      onRecovered: this.onRecovered,
    })
  }

  /** Ends this node's table, if it has one. */
  closeTable(): void {
    const { table } = this
    this.table = this.#seen = undefined
    table?.close()
  }

  #viewOf(record: AuthorityRecord): PrimaryView {
    const { self, members } = this.runtime.cluster.state
    const holders = new Set(holdersOf(record).map(({ uid }) => uid))
    const isUsable = ({ uid, status, reachability }: Member) =>
      uid !== self.uid && holders.has(uid) && status !== 'down' && reachability === 'reachable'
    return { self, copies: record.copies, usable: members.filter(isUsable) }
  }
}
