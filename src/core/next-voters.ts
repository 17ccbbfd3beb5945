/**
 * Those who take the places of a large cluster's voters where all of these are lost. They are called as soon as all before them refuse, so that
 * the time for which each has to refuse runs side by side: one after the other, the last of a thousand would wait for a quarter of an hour.
 * The calls end with the first voters of whom one may be there, so that nodes which start together do not all call each other.
 */
import type { Address } from './address.js'
import type { Electorate, Voter } from './voters.js'

interface Ports {
  /** Who the voters are when so many have been passed over. */
  electorateAfter(passed: number): Electorate
  /** No process answers there, now. */
  refuses(address: Address): boolean
}

export class NextVoters {
  /** The last that were called, and how many come before them. */
  private last: Electorate | undefined
  private passed = 0
  private isDone = false

  constructor(private readonly ports: Ports) {}

  /** Whom to call now. */
  due(): readonly Voter[] {
    const { ports } = this
    this.last ??= ports.electorateAfter(0)
    const { isVoter, others, rest } = this.last
    if (this.isDone || rest.length === 0 || !others.every(({ address }) => ports.refuses(address))) return []
    // This node would found the cluster, and nobody does before all other members have been called.
    this.isDone = isVoter
    if (isVoter) return rest
    this.passed += others.length
    this.last = ports.electorateAfter(this.passed)
    return this.last.others
  }

  /** Who is a voter depends on which addresses are this node's. */
  startOver(): void {
    this.last = undefined
    this.passed = 0
    this.isDone = false
  }
}
