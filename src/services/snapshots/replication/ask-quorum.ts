/** Asks the shortest prefix of the members that is a quorum, and the rest after a failure or a delay. */
import type { Uid } from '../../../core/model/address.js'
import type { ShellClock } from '../../../time/clock.js'

/** Counting a quorum visits all voters, so a round counts only about this often. */
const COUNTS_MAX = 16

export interface QuorumRound {
  /** In order of preference. */
  readonly members: readonly Uid[]
  readonly clock: ShellClock
  /** Liveness: the remaining members are asked after this time, or as soon as a chosen one fails. */
  readonly hedgeMs: number
  isQuorum(uids: ReadonlySet<Uid>): boolean
  /** Resolves with true if the member has done what was asked. */
  ask(uid: Uid): Promise<boolean>
}

/** Resolves with true once a quorum has succeeded, and with false if too many members have failed. */
export function askQuorum({ members, clock, hedgeMs, isQuorum, ask }: QuorumRound): Promise<boolean> {
  if (!isQuorum(new Set(members))) return Promise.resolve(false)
  const chosen = shortestQuorum(members, isQuorum)
  const stride = Math.ceil(members.length / COUNTS_MAX)
  const done = new Set<Uid>()
  let [asked, settled, isMet] = [0, 0, false]
  return new Promise((resolve, reject) => {
    const hedge = clock.schedule(hedgeMs, () => askUpTo(members.length))
    const take = (uid: Uid, isDone: boolean) => {
      if (isMet) return
      settled += 1
      if (isDone) done.add(uid)
      else askUpTo(members.length)
      if (settled === asked || done.size === chosen || settled % stride === 0) isMet = isQuorum(done)
      if (!isMet && settled < members.length) return
      hedge.cancel()
      resolve(isMet)
    }
    const askUpTo = (end: number) => {
      for (const uid of members.slice(asked, end)) ask(uid).then((isDone) => take(uid, isDone), reject)
      asked = end
    }
    askUpTo(chosen)
  })
}

/** The length of the shortest prefix that is a quorum, by binary search. */
function shortestQuorum(members: readonly Uid[], isQuorum: QuorumRound['isQuorum']): number {
  let [low, high] = [1, members.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (isQuorum(new Set(members.slice(0, middle)))) high = middle
    else low = middle + 1
  }
  return high
}
