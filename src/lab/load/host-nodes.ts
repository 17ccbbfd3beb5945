/** The nodes of one process: started, ended and replaced as it is told. One that ends by itself is started again, as a supervisor would. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Membership } from '../../cluster/membership.js'
import type { Uid } from '../../core/model/address.js'
import { Deferred } from '../../time/deferred.js'
import type { NodePlace, Roster, Started } from './host-protocol.js'
import type { HostWork, Joined } from './host-work.js'
import { testClockMs } from './work/test-clock.js'

/** Of a node that is to come back: without an end of the old one there is no new one. */
const LEAVE_TIMEOUT_MS = 120_000
/** Between the starts of a node that is not let in again. */
const RETRY_MS = 1000

/** A name and an address, which one incarnation has after the other. */
interface Seat {
  readonly place: NodePlace
  /** Of the last one that has listened. */
  uid: Uid | undefined
  isListening: boolean
  /** The test has told it to end. */
  isEnding: boolean
  isGivenUp: boolean
  listens: Deferred<Uid>
  joined: Deferred<Joined>
}

export class HostNodes {
  /** Members; others may be joining. */
  readonly members = new Set<Membership>()
  private readonly seats = new Map<string, Seat>()
  /** Earlier incarnations too: the test may not have heard of a restart yet. */
  private readonly seatOf = new Map<Uid, Seat>()

  constructor(private readonly work: HostWork) {}

  listens(nodeId: string, uid: Uid): void {
    const seat = this.seats.get(nodeId)!
    seat.uid = uid
    seat.isListening = true
    this.seatOf.set(uid, seat)
    seat.listens.resolve(uid)
  }

  /** The incarnation that has ended, and whether the test had asked for that. Undefined where none was listening. */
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

  /** Resolves when all of them listen; rejects when one cannot. */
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

  /** Whoever does not get away goes on having a view, and is missed there. */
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
    if (seat === undefined) throw new Error(`no node ${uid} has been here`)
    return seat
  }

  /** Until the test ends it. Rejects when the first one cannot join. */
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

  /** Until the test is over: it gives up by its own timeout. */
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
