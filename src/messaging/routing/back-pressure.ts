/**
 * The back-pressure of a pool. A producer waits for every member that has pushed back, because the next
 * message may go to any of them. It does not wait for a member that routers no longer choose.
 */
import type { Uid } from '../../base/address.js'
import type { Peer } from '../messaging.js'
import { DISTANCE, type Distance } from '../peers/local-reachability.js'
import type { Routee } from './routee.js'

/** Returns the link to a member, if there is one. It never connects. */
export type ExistingLink = (uid: Uid) => Pick<Peer, 'writableNeedDrain' | 'drain'> | undefined

export class BackPressure {
  /** The members that have pushed back, each with its distance at that time. */
  readonly #congested = new Map<Routee, Distance>()

  constructor(
    private readonly candidates: () => readonly Routee[],
    private readonly linkOf: ExistingLink,
  ) {}

  /** Records that a call has found the queue to this member long or full. */
  note(routee: Routee): void {
    if (!this.#congested.has(routee)) this.#prune()
    this.#congested.set(routee, routee.distance)
  }

  get needsDrain(): boolean {
    this.#prune()
    return this.#congested.size > 0
  }

  /** While it waits, it keeps a listener in `watchers`. Call that when members, routes or `isClosed` change. */
  drain(watchers: Set<() => void>, isClosed: () => boolean): Promise<void> {
    if (isClosed() || !this.needsDrain) return Promise.resolve()
    const awaited = new Map(this.#congested)
    return new Promise((resolve) => {
      const check = () => {
        if (!isClosed() && [...awaited].some((entry) => this.#isNeeded(...entry))) return
        watchers.delete(check)
        resolve()
      }
      watchers.add(check)
      for (const routee of awaited.keys())
        void this.linkOf(routee.member.uid)!
          .drain()
          .then(() => {
            awaited.delete(routee)
            check()
          })
    })
  }

  #prune(): void {
    for (const [routee, distance] of this.#congested)
      if (this.linkOf(routee.member.uid)?.writableNeedDrain !== true || !this.#isNeeded(routee, distance))
        this.#congested.delete(routee)
  }

  /** Without any candidate, the next call would fail, so the producer waits for the member to recover. */
  #isNeeded(routee: Routee, formerDistance: Distance): boolean {
    const candidates = this.candidates()
    if (!candidates.includes(routee)) return candidates.length === 0
    // Routers prefer others to a silent member. If a key still chooses it, that call pushes back again.
    const hasBecomeSilent = formerDistance < DISTANCE.silent && routee.distance >= DISTANCE.silent
    return !hasBecomeSilent || candidates.every(({ distance }) => distance >= DISTANCE.silent)
  }
}
