/**
 * Asks the shortest prefix of the members that is a quorum, and the rest after a failure or a delay.
 * `IndexRelay` uses it, so that a round in a large cluster need not contact every member.
 */
import type { Uid } from '../../../base/address.js'
import type { ShellClock } from '../../../base/time/clock.js'

/** `isQuorum` visits all voters, so a round calls it only about this often, not for each reply. */
const QUORUM_CHECKS_MAX = 16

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
  const prefixLength = shortestQuorum(members, isQuorum)
  const stride = Math.ceil(members.length / QUORUM_CHECKS_MAX)
  const succeeded = new Set<Uid>()
  let [asked, replied, isMet] = [0, 0, false]
  return new Promise((resolve, reject) => {
    const hedge = clock.schedule(hedgeMs, () => askUpTo(members.length))
    const onReply = (uid: Uid, hasSucceeded: boolean) => {
      if (isMet) return
      replied += 1
      if (hasSucceeded) succeeded.add(uid)
      else askUpTo(members.length)
      if (replied === asked || succeeded.size === prefixLength || replied % stride === 0)
        isMet = isQuorum(succeeded)
      if (!isMet && replied < members.length) return
      hedge.cancel()
      resolve(isMet)
    }
    const askUpTo = (end: number) => {
      for (const uid of members.slice(asked, end))
        ask(uid).then((hasSucceeded) => onReply(uid, hasSucceeded), reject)
      asked = end
    }
    askUpTo(prefixLength)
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
