/**
 * U1 in docs/internals/rules.md: the disks that a first history must wait for. A folder without a record cannot
 * tell whether the members that it remembers have continued without it. They may have newer state, or a history.
 *
 * The list is stored, because the remembered members change as soon as this node is in a cluster.
 */
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Directory } from '../directory/directory.js'
import { NODE } from '../directory/known-node.js'
import type { StoragePart } from '../storage/storage.js'
import { decodeFormerDisks, encode } from './codec.js'
import type { FormerDisk } from './protocol/messages.js'
import { HOLDERS_PREFIX } from './quorum-index.js'

const STORAGE_KEY = 'successors'

export class FormerDisks {
  awaited: readonly FormerDisk[] = []
  #writing: Promise<void> | undefined
  /** The last incarnation that has entered a cluster. */
  #notedFor: string | undefined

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
    cluster.on('memberUp', ({ member }) => {
      const arrived = member.uid === cluster.self.uid ? cluster.state.members : [member]
      this.#set(this.awaited.filter(({ nodeId }) => !arrived.some((one) => one.nodeId === nodeId)))
    })
  }

  async load(): Promise<void> {
    const bytes = await this.disk.get(STORAGE_KEY)
    this.awaited = (bytes && decodeFormerDisks(bytes)) ?? []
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
    this.#notedFor = cluster.self.uid
    const remembered = new Set(formation.rememberedMembers().map(({ uid }) => uid))
    const isNew = !cluster.state.members.some(({ uid }) => remembered.has(uid))
    if (isNew && this.ownNames() !== undefined) this.#awaitRemembered()
  }

  #awaitRemembered(): void {
    if (this.hasRecord()) return
    const { formation, cluster } = this.runtime
    const known = new Set([cluster.self.nodeId, ...(this.ownNames() ?? [])])
    for (const { nodeId } of this.awaited) known.add(nodeId)
    const added = formation
      .rememberedMembers()
      .filter(({ nodeId }) => !known.has(nodeId) && this.directory.get(NODE + nodeId) !== undefined)
    this.#set([...this.awaited, ...added.map(({ nodeId, address }) => ({ nodeId, address }))])
  }

  #set(awaited: readonly FormerDisk[]): void {
    if (awaited.length === this.awaited.length) return
    this.awaited = awaited
    // The storage reports its own faults.
    this.#writing = this.disk.write([{ key: STORAGE_KEY, value: encode(awaited) }]).catch(() => {})
  }
}
