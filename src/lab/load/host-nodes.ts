/**
 * Starts, stops and replaces the nodes of one process. Like a supervisor, it restarts a node that exits
 * unasked.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Uid } from '../../base/address.js'
import { Deferred } from '../../base/time/deferred.js'
import type { Membership } from '../../cluster/membership.js'
import type { NodePlace, Roster, Started, Timeouts } from './host-protocol.js'
import type { HostWork, Joined } from './host-work.js'
import { testClockMs } from './work/test-clock.js'

/** Generous, because a replacement cannot start until the old node has left. */
const LEAVE_TIMEOUT_MS = 120_000
/** Delay between failed restarts. */
const RETRY_MS = 1000

/** A node id and address that successive incarnations share. */
interface NodeSlot {
  readonly place: NodePlace
  /** The last incarnation that started listening. */
  uid: Uid | undefined
  isListening: boolean
  /** True once the test has asked the node to stop. */
  isEnding: boolean
  /** True once the node has been asked to leave without a replacement. `roster` then omits it. */
  isGivenUp: boolean
  listens: Deferred<Uid>
  joined: Deferred<Joined>
}

export class HostNodes {
  /** The nodes that have finished joining. */
  readonly members = new Set<Membership>()
  private readonly slots = new Map<string, NodeSlot>()
  /** Includes old incarnations, because the coordinator may not know of a restart yet. */
  private readonly slotsByUid = new Map<Uid, NodeSlot>()

  constructor(private readonly work: HostWork) {}

  /** Records that a new incarnation of the node has started listening. */
  listens(nodeId: string, uid: Uid): void {
    const slot = this.slots.get(nodeId)!
    slot.uid = uid
    slot.isListening = true
    this.slotsByUid.set(uid, slot)
    slot.listens.resolve(uid)
  }

  /**
   * Records that a node ended. Returns its incarnation and whether that was unasked, or undefined if it never
   * listened.
   */
  ends(nodeId: string): { readonly uid: Uid; readonly isUnasked: boolean } | undefined {
    const slot = this.slots.get(nodeId)!
    if (!slot.isListening) return undefined
    slot.isListening = false
    return { uid: slot.uid!, isUnasked: !slot.isEnding }
  }

  roster(): Roster {
    const slots = [...this.slots.values()].filter(({ isGivenUp }) => !isGivenUp)
    return {
      uids: slots.flatMap(({ uid }) => uid ?? []),
      isWhole: slots.every(({ isListening }) => isListening),
    }
  }

  timeouts(): Timeouts {
    const members = [...this.members]
    return {
      detectionMs: Math.max(0, ...members.map((member) => member.detection().links.tdMaxMs)),
      // All members have the lease time of their coordinator.
      leaseMs: members[0]?.explain().authority?.leaseMs ?? 0,
    }
  }

  /** Resolves when all nodes are listening. Rejects if one fails to start. */
  async start(places: readonly NodePlace[]): Promise<Started> {
    const uids = places.map((place) => {
      const flags = { isListening: false, isEnding: false, isGivenUp: false }
      const slot: NodeSlot = {
        place,
        uid: undefined,
        ...flags,
        listens: new Deferred(),
        joined: new Deferred(),
      }
      this.slots.set(place.nodeId, slot)
      this.supervise(slot).catch((error) => this.work.fail(place.nodeId, 'nodeStart', error))
      return slot.listens.promise
    })
    const startedMs = testClockMs()
    return { uids: await Promise.race([Promise.all(uids), this.work.failed]), startedMs }
  }

  /** Starts graceful leaves. A node that fails to leave shows up as a failure to converge. */
  leave(uids: readonly Uid[]): void {
    for (const uid of uids) {
      const slot = this.slotOf(uid)
      slot.isGivenUp = true
      this.end(slot, (cluster) => cluster.leave()).catch(() => {})
    }
  }

  async replace(uid: Uid, end: 'leave' | 'close'): Promise<Started> {
    const slot = this.slotOf(uid)
    if (end === 'leave') await this.end(slot, (cluster) => cluster.leave({ timeoutMs: LEAVE_TIMEOUT_MS }))
    else await this.end(slot, (cluster) => cluster.close(), false)
    return this.start([slot.place])
  }

  private async end(
    slot: NodeSlot,
    how: (cluster: Membership) => Promise<unknown>,
    drains = true,
  ): Promise<void> {
    slot.isEnding = true
    const { cluster, drained } = await slot.joined.promise
    if (drains) await drained()
    await how(cluster)
    await cluster.closed
  }

  private slotOf(uid: Uid): NodeSlot {
    const slot = this.slotsByUid.get(uid)
    if (slot === undefined) throw new Error(`node ${uid} never ran in this process`)
    return slot
  }

  /** Keeps a node running until the test stops it. Rejects if the first join fails. */
  private async supervise(slot: NodeSlot): Promise<void> {
    let node = await this.work.join(slot.place)
    for (;;) {
      slot.joined.resolve(node)
      this.members.add(node.cluster)
      await node.cluster.closed
      this.members.delete(node.cluster)
      if (slot.isEnding) return
      slot.joined = new Deferred()
      node = await this.joinAgain(slot.place)
    }
  }

  /** Retries indefinitely. The coordinator's timeout ends the test. */
  private async joinAgain(place: NodePlace): Promise<Joined> {
    for (;;) {
      try {
        return await this.work.join(place)
      } catch (error) {
        this.work.journal.failure('restartFailed', error)
        await sleep(RETRY_MS)
      }
    }
  }
}
