/**
 * A node does not listen to whom it holds for down, but for one thing: the last word, by which that member says that it has stopped and all
 * that it knows. From then on it counts no more. It is taken whole, with what that member has said since it was marked, or not at all.
 */

import type { Env } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { Delta, MemberEntry } from '../model/model.js'

/** Whoever is marked hears of it by its next exchange of words, and then says its last one. */
const HELD_MAX = 32

export class LastWords {
  private readonly env: Env
  /** What members that are held for down have said since; undefined where it was too much. */
  private readonly held = new Map<Uid, Delta[] | undefined>()

  constructor(env: Env) {
    this.env = env
  }

  /** Gossip of a member that is held for down. */
  hear(from: Uid, delta: Delta): void {
    const { state } = this.env
    const before = this.held.has(from) ? this.held.get(from) : []
    const words = before === undefined || before.length === HELD_MAX ? undefined : [...before, delta]
    this.held.set(from, words)
    const isLast = delta.presences.some((p) => p.uid === from && p.exitConfirmed)
    if (words === undefined || !isLast || words.some((word) => this.isAgainstUs(from, word)))
      return this.env.drop(from, 'senderDown')
    this.held.delete(from)
    for (const word of words) state.merge(word, from)
  }

  /** Lets go what was said by those that are no members any more. */
  settle(): void {
    for (const uid of this.held.keys()) if (this.env.state.living(uid) === undefined) this.held.delete(uid)
  }

  /** It holds somebody for down who is heard here: of two that have marked each other neither must end the other. */
  private isAgainstUs(from: Uid, { members }: Delta): boolean {
    return members.some((entry) => entry.uid !== from && isOut(entry) && this.isHeard(entry.uid))
  }

  private isHeard(uid: Uid): boolean {
    const known = this.env.state.living(uid)
    return known !== undefined && known.status !== 'down' && !this.env.isUnreachable(uid)
  }
}

function isOut({ status, cause }: MemberEntry): boolean {
  return status === 'down' || cause === 'downed'
}
