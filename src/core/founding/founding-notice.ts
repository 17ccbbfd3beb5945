/**
 * Keeps two nodes that hear each other, and need no votes, from founding in the same moment. Whoever remembers a cluster says in its questions that it is
 * about to, and founds only when such a question was answered. Whoever has that notice from one that goes before it holds back. So the later of the two
 * has either founded before the notice came, and answers as a member, or waits.
 */
import type { Env } from '../context/context.js'
import type { Outsider, Outsiders } from './outsiders.js'

export class FoundingNotice {
  /** Since when this node gives notice. */
  given: { readonly turn: number; readonly sinceMs: number } | undefined

  /** `holdsMs`: of a notice that is not repeated. */
  constructor(
    private readonly env: Env,
    private readonly outsiders: Outsiders,
    private readonly holdsMs: number,
  ) {}

  /** Only while nothing but a moment's wait is left: others hold back meanwhile. */
  give(isAboutToFound: boolean): void {
    if (isAboutToFound) this.given ??= { turn: this.outsiders.turn, sinceMs: this.env.nowMs }
    else this.given = undefined
  }

  /** By somebody who may remember a cluster, whomever it has named last. One that is heard and does not hear holds nobody up for long. */
  get isUnanswered(): boolean {
    const { given, env, holdsMs } = this
    if (given === undefined || env.nowMs >= given.sinceMs + holdsMs) return false
    return this.outsiders
      .heardSince(env.nowMs - holdsMs)
      .some(
        ({ remembers, answerTurn }) => answerTurn === undefined || (remembers && answerTurn <= given.turn),
      )
  }

  /** Others that are about to found a cluster. */
  givers(): readonly Outsider[] {
    return this.outsiders.thatGaveNotice(this.env.nowMs - this.holdsMs)
  }
}
