/**
 * Keeps two nodes that hear each other, and need no votes, from founding in the same moment. Each says in its questions that it is about to, and founds
 * only when such a question was answered. Whoever has that notice from one that goes before it holds back. So the later of the two has either founded
 * before the notice came, and answers as a member, or waits: however long words take.
 */
import type { Uid } from './address.js'
import type { Outsider, Outsiders } from './outsiders.js'

export class FoundingNotice {
  /** Since when this node gives notice, as `turn`. */
  turn: number | undefined
  /** Those whose last question gave notice. */
  private readonly givers = new Set<Uid>()

  constructor(private readonly outsiders: Outsiders) {}

  /** Only while nothing but a moment's wait is left: others hold back meanwhile. */
  give(isAboutToFound: boolean): void {
    this.turn = isAboutToFound ? (this.turn ?? this.outsiders.turn) : undefined
  }

  take(from: Uid, isAboutToFound: boolean): void {
    if (isAboutToFound) this.givers.add(from)
    else this.givers.delete(from)
  }

  /** Those that are about to found a cluster, and have spoken after this. */
  givenSince(atMs: number): readonly Outsider[] {
    return [...this.givers]
      .flatMap((uid) => this.outsiders.get(uid) ?? [])
      .filter(({ answeredMs }) => answeredMs > atMs)
  }
}
