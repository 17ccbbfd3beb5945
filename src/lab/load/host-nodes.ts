/**
 * Starts, stops and replaces the nodes of one process. Like a supervisor, it restarts a node that exits
 * unasked.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Membership } from '../../cluster/membership.js'
import type { Uid } from '../../core/model/address.js'
import { Deferred } from '../../time/deferred.js'
import type { NodePlace, Roster, Started } from './host-protocol.js'
import type { HostWork, Joined } from './host-work.js'
import { testClockMs } from './work/test-clock.js'

/** Generous, because a replacement cannot start until the old node has left. */
const LEAVE_TIMEOUT_MS = 120_000
/** Delay between failed restarts. */
const RETRY_MS = 1000

/** A node id and address that successive incarnations share. */
interface Seat {
  readonly place: NodePlace
  /** The last incarnation that started listening. */
  uid: Uid | undefined
  isListening: boolean
  /** True once the test has asked the node to stop. */
  isEnding: boolean
  isGivenUp: boolean
  listens: Deferred<Uid>
  joined: Deferred<Joined>
}

export class HostNodes {
  /** The nodes that have finished joining. */
  readonly members = new Set<Membership>()
  private readonly seats = new Map<string, Seat>()
  /** Includes old incarnations, because the coordinator may not know of a restart yet. */
  private readonly seatOf = new Map<Uid, Seat>()

  constructor(private readonly work: HostWork) {}

  listens(nodeId: string, uid: Uid): void {
    const seat = this.seats.get(nodeId)!
    seat.uid = uid
    seat.isListening = true
    this.seatOf.set(uid, seat)
    seat.listens.resolve(uid)
  }

  /**
   * Records that a node ended. Returns its incarnation and whether that was unasked, or undefined if it never
   * listened.
   */
  ends(nodeId: string): { readonly uid: Uid; readonly isUnasked: boolean } | undefined {
    const seat = this.seats.get(nodeId)!
    if (!seat.isListening) return undefined
    seat.isListening = false
    return { uid: seat.uid!, isUnasked: !seat.isEnding }
  }

  roster(): Roster {
    const seats = [...this.seats.values()].filter(({ isGivenUp }) => !isGivenUp)
    return {
      uids: seats.flatMap(({ uid }) => uid ?? []),
      isWhole: seats.every(({ isListening }) => isListening),
    }
  }

  /** Resolves when all nodes are listening. Rejects if one fails to start. */
  async start(places: readonly NodePlace[]): Promise<Started> {
    const uids = places.map((place) => {
      const flags = { isListening: false, isEnding: false, isGivenUp: false }
      const seat: Seat = { place, uid: undefined, ...flags, listens: new Deferred(), joined: new Deferred() }
      this.seats.set(place.nodeId, seat)
      this.keep(seat).catch((error) => this.work.fail(error))
      return seat.listens.promise
    })
    const startedMs = testClockMs()
    return { uids: await Promise.race([Promise.all(uids), this.work.failed]), startedMs }
  }

  /** Starts graceful leaves. A node that fails to leave shows up as a failure to converge. */
  leave(uids: readonly Uid[]): void {
    for (const uid of uids) {
      const seat = this.seated(uid)
      seat.isGivenUp = true
      this.end(seat, (cluster) => cluster.leave()).catch(() => {})
    }
  }

  async replace(uid: Uid, end: 'leave' | 'close'): Promise<Started> {
    const seat = this.seated(uid)
    if (end === 'leave') await this.end(seat, (cluster) => cluster.leave({ timeoutMs: LEAVE_TIMEOUT_MS }))
    else await this.end(seat, (cluster) => cluster.close(), false)
    return this.start([seat.place])
  }

  private async end(
    seat: Seat,
    how: (cluster: Membership) => Promise<unknown>,
    drains = true,
  ): Promise<void> {
    seat.isEnding = true
    const { cluster, drained } = await seat.joined.promise
    if (drains) await drained()
    await how(cluster)
    await cluster.closed
  }

  private seated(uid: Uid): Seat {
    const seat = this.seatOf.get(uid)
    if (seat === undefined) throw new Error(`node ${uid} never ran in this process`)
    return seat
  }

  /** Keeps a node running until the test stops it. Rejects if the first join fails. */
  private async keep(seat: Seat): Promise<void> {
    let node = await this.work.join(seat.place)
    for (;;) {
      seat.joined.resolve(node)
      this.members.add(node.cluster)
      await node.cluster.closed
      this.members.delete(node.cluster)
      if (seat.isEnding) return
      seat.joined = new Deferred()
      node = await this.joinAgain(seat.place)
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
