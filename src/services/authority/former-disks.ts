/**
 * U1 and U2 in docs/internals/rules.md: the disks that a first history must wait for. A folder without a record cannot
 * tell whether the members that it remembers have continued without it. They may have newer state, or a history.
 *
 * The list is stored, because the remembered members change as soon as this node is in a cluster.
 */

import type { Uid } from '../../base/address.js'
import { contextNeutral } from '../../base/platform/async-context.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Member } from '../../membership/model/model.js'
import type { Directory } from '../directory/directory.js'
import { formerNodeIdsIn, NODE } from '../directory/known-node.js'
import type { StoragePart } from '../storage/storage.js'
import { decodeFormerDisks, encode } from './codec.js'
import type { FormerDisk } from './protocol/messages.js'
import { HOLDERS_PREFIX } from './quorum-index.js'

const STORAGE_KEY = 'successors'
const FOUNDER_KEY = 'founder'

export class FormerDisks {
  awaited: readonly FormerDisk[] = []
  /** U2: the downed incarnations whose disks have been up again, possibly under another nodeId. */
  readonly returned = new Set<Uid>()
  #writing: Promise<void> | undefined
  /** The last incarnation that has entered a cluster. */
  #notedFor: string | undefined
  /** The founder of the last cluster that this folder has entered. */
  #founder: string | undefined

  /** `ownNames`: the nodeIds of this folder's earlier processes, or undefined if it has not recorded them. */
  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly directory: Directory,
    private readonly disk: StoragePart,
    private readonly ownNames: () => readonly string[] | undefined,
    private readonly hasRecord: () => boolean,
  ) {
    const { cluster } = runtime
    cluster.once('listening', () => {
      if (directory.list(HOLDERS_PREFIX).length > 0) this.#awaitRemembered()
    })
    for (const type of ['clusterFounded', 'memberJoined', 'memberWeaklyUp', 'memberUp'] as const)
      cluster.on(type, () => this.#noteCluster())
    cluster.on('memberRemoved', () => this.#awaitDowned())
    cluster.on('memberUp', ({ member }) =>
      this.#noteArrived(member.uid === cluster.self.uid ? cluster.state.members : [member]),
    )
    directory.onChange(
      contextNeutral(({ key }) => {
        if (this.awaited.length === 0 || !key.startsWith(NODE)) return
        this.#noteArrived(cluster.state.members.filter((m) => m.status === 'up' && NODE + m.nodeId === key))
      }),
    )
  }

  async load(): Promise<void> {
    const bytes = await this.disk.get(STORAGE_KEY)
    this.awaited = (bytes && decodeFormerDisks(bytes)) ?? []
    const founder = await this.disk.get(FOUNDER_KEY)
    this.#founder = founder && Buffer.from(founder).toString()
  }

  /** From now on, the record says which disks count. */
  recordStored(): void {
    if (this.awaited.length > 0) this.#set([])
  }

  async close(): Promise<void> {
    await this.#writing
  }

  /** A folder without state waits only in a new cluster. The one that it remembers knows of any history. */
  #noteCluster(): void {
    const { formation, cluster } = this.runtime
    if (this.#notedFor === cluster.self.uid) return
    // Without stored names, a folder cannot tell its own earlier process from the other members.
    const knowsOwnNames = this.#notedFor !== undefined || this.ownNames() !== undefined
    this.#notedFor = cluster.self.uid
    const remembered = new Set(formation.rememberedMembers().map(({ uid }) => uid))
    const isNew = !cluster.state.members.some(({ uid }) => remembered.has(uid))
    if (isNew && knowsOwnNames) this.#awaitRemembered()
    this.#awaitDowned()
    const founder = formation.founder()
    if (founder === undefined || this.hasRecord()) return
    // This cluster knows what became of the disks that the folder last saw in it.
    this.#set(this.awaited.filter((disk) => disk.founder !== founder))
    if (founder === this.#founder) return
    this.#founder = founder
    this.#write(FOUNDER_KEY, Buffer.from(founder))
  }

  #noteArrived(members: readonly Member[]): void {
    if (this.awaited.length === 0) return
    const namesOf = ({ nodeId, uid }: Member) => [
      nodeId,
      ...formerNodeIdsIn(this.directory.get(NODE + nodeId)?.value, uid),
    ]
    const arrived = new Map(members.flatMap((member) => namesOf(member).map((name) => [name, member.uid])))
    for (const { nodeId, uid } of this.runtime.formation.downedDisks())
      if ((arrived.get(nodeId) ?? uid) > uid) this.returned.add(uid)
    this.#set(this.awaited.filter(({ nodeId }) => !arrived.has(nodeId)))
  }

  #awaitRemembered(): void {
    if (this.hasRecord()) return
    const { formation, cluster } = this.runtime
    const known = new Set([cluster.self.nodeId, ...(this.ownNames() ?? [])])
    for (const { nodeId } of this.awaited) known.add(nodeId)
    const added = formation
      .rememberedMembers()
      .filter(({ nodeId }) => !known.has(nodeId) && this.directory.get(NODE + nodeId) !== undefined)
    const founder = this.#founder
    this.#set([...this.awaited, ...added.map(({ nodeId, address }) => ({ nodeId, address, founder }))])
  }

  /** U2. These have no `founder`, because their cluster does not know what became of them. */
  #awaitDowned(): void {
    if (this.hasRecord()) return
    const { formation, cluster } = this.runtime
    const known = new Set(this.awaited.map(({ nodeId }) => nodeId))
    const added = formation
      .downedDisks()
      .filter(({ nodeId, uid, isGivenUp }) => !isGivenUp && !this.returned.has(uid) && !known.has(nodeId))
    this.#set([...this.awaited, ...added.map(({ nodeId, address }) => ({ nodeId, address }))])
    this.#noteArrived(cluster.state.members.filter(({ status }) => status === 'up'))
  }

  #set(awaited: readonly FormerDisk[]): void {
    if (awaited.length === this.awaited.length) return
    this.awaited = awaited
    this.#write(STORAGE_KEY, encode(awaited))
  }

  #write(key: string, value: Uint8Array): void {
    // The storage reports its own faults.
    this.#writing = this.disk.write([{ key, value }]).catch(() => {})
  }
}
