/**
 * Those who take the places of a large cluster's voters where all of these are lost. They are called once all before them refuse, so that the
 * times for which they have to refuse run side by side: one after the other, the last of a thousand would wait for a quarter of an hour.
 * The calls end with the first voters of whom one may be there, so that nodes which start together do not all call each other.
 */
import type { Electorate, Voter } from './voters.js'

interface Ports {
  /** Who the voters are when so many have been passed over. */
  electorateAfter(passed: number): Electorate
  /** No process answers at its address, now, and it is not heard from another. */
  seemsGone(voter: Voter): boolean
}

export class NextVoters {
  /** The last that were called, and how many come before them. */
  private last: Electorate | undefined
  private passed = 0

  constructor(private readonly ports: Ports) {}

  /** Whom to call now. */
  due(): readonly Voter[] {
    const { ports, last } = this
    if (last === undefined || last.isVoter || last.rest.length === 0) return []
    if (!last.others.every((voter) => ports.seemsGone(voter))) return []
    this.passed += last.others.length
    this.last = ports.electorateAfter(this.passed)
    return this.last.others
  }

  /** These are the voters now, after so many others: also after silent ones, at which the calls had ended. */
  reached(electorate: Electorate, passed: number): void {
    if (passed > 0 && passed < this.passed) return
    this.last = electorate
    this.passed = passed
  }
}
