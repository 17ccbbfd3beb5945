/**
 * The back-pressure of a pool. A producer waits for every member that has pushed back, because the next
 * message may go to any of them. It does not wait for a member that routers no longer choose.
 */
import type { Uid } from '../../core/model/address.js'
import type { Peer } from '../messaging.js'
import type { Routee } from './routee.js'

/** Returns the link to a member, if there is one. It never connects. */
export type ExistingLink = (uid: Uid) => Pick<Peer, 'writableNeedDrain' | 'drain'> | undefined

export class BackPressure {
  readonly #congested = new Set<Routee>()

  constructor(
    private readonly candidates: () => readonly Routee[],
    private readonly linkOf: ExistingLink,
  ) {}

  /** Records that a call has found the queue to this member long or full. */
  note(routee: Routee): void {
    if (this.#congested.has(routee)) return
    this.#prune()
    this.#congested.add(routee)
  }

  get needsDrain(): boolean {
    this.#prune()
    return this.#congested.size > 0
  }

  /** While it waits, it keeps a listener in `watchers`. Call that when the members or `isClosed` change. */
  drain(watchers: Set<() => void>, isClosed: () => boolean): Promise<void> {
    if (isClosed() || !this.needsDrain) return Promise.resolve()
    const awaited = new Set(this.#congested)
    return new Promise((resolve) => {
      const check = () => {
        if (!isClosed() && [...awaited].some((routee) => this.#isNeeded(routee))) return
        watchers.delete(check)
        resolve()
      }
      watchers.add(check)
      for (const routee of awaited)
        void this.linkOf(routee.member.uid)!
          .drain()
          .then(() => {
            awaited.delete(routee)
            check()
          })
    })
  }

  #prune(): void {
    for (const routee of this.#congested)
      if (this.linkOf(routee.member.uid)?.writableNeedDrain !== true || !this.#isNeeded(routee))
        this.#congested.delete(routee)
  }

  /** Without any candidate, the next call would fail, so the producer waits for the member to recover. */
  #isNeeded(routee: Routee): boolean {
    const candidates = this.candidates()
    return candidates.length === 0 || candidates.includes(routee)
  }
}
