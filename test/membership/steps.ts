/** A scene with the components that take the leader's steps, in which every member has announced quorum steps. */

import type { Uid } from '../../src/base/address.js'
import { EpochAcks } from '../../src/membership/convergence/epoch-acks.js'
import { Epochs } from '../../src/membership/convergence/epochs.js'
import { LeaderActions } from '../../src/membership/convergence/leader-actions.js'
import { keepMajority } from '../../src/membership/downing/strategies/keep-majority.js'
import type { MemberEntry } from '../../src/membership/model/model.js'
import { numberOf, Scene, type Setup, uid } from './scene.js'

/** The default strategy of the tests, but with its down-all deadline set explicitly. That selects full steps. */
export const FULL_STEPS: Setup = {
  downing: keepMajority({
    stableAfterMs: 5000,
    downAllWhenUnstableMs: keepMajority({ stableAfterMs: 5000 }).downAllWhenUnstableMs,
  }),
}

export class AnnouncedScene extends Scene {
  override add(n: number, more: Partial<MemberEntry> = {}): void {
    super.add(n, { knowsQuorumSteps: true, ...more })
  }

  /** Whether these members are a quorum. */
  hasQuorum(...here: number[]): boolean {
    return this.context.voters.hasQuorum((of) => here.includes(numberOf(of)))
  }

  /** Marks the member as replaced, with proof of its restart. */
  restart(n: number): void {
    this.move(n, 'down', { downReason: 'replaced' })
    this.context.voters.noteRestart(uid(n))
  }
}

export function stepsOf(count: number, setup: Setup = {}) {
  const s = new AnnouncedScene(count, setup)
  const acks = new EpochAcks(s.context, { children: () => [], towardsRoot: () => undefined })
  const epochs = new Epochs(s.context, acks)
  const timedOut = new Set<Uid>()
  const leader = new LeaderActions(s.context, epochs, () => timedOut)
  const act = s.stepper(() => leader.act())
  /** Starts an epoch, which these members acknowledge. */
  const agree = (...members: number[]) => {
    epochs.ensureStartedSince(Number.POSITIVE_INFINITY)
    s.ack(...members)
  }
  /** Lets the leader act on a new epoch that these members acknowledge. */
  const step = (...members: number[]) => {
    agree(...members)
    return act()
  }
  return { s, acks, epochs, leader, timedOut, act, agree, step }
}
