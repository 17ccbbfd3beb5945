/**
 * Multi-process cut detection (Rapid, section 4.2): nothing is proposed while anybody is accused by some of its observers and not yet by nearly
 * all, so that what fails together is removed together.
 */
import { type Configuration, OBSERVERS } from './configuration.js'

/** H and L. */
const HIGH = 9
const LOW = 3

export class CutDetector {
  /** Who accuses each subject; for as long as the view lasts. */
  private readonly accusers = new Map<number, Set<number>>()

  constructor(
    private readonly configuration: Configuration,
    private readonly low = LOW,
  ) {}

  accuse(subject: number, observer: number): void {
    const known = this.accusers.get(subject)
    if (known === undefined) this.accusers.set(subject, new Set([observer]))
    else known.add(observer)
  }

  /** Accused by some, and neither clearly sound nor clearly faulty. */
  undecided(): number[] {
    return this.accusedBy(this.low, HIGH - 1)
  }

  /** Those that are to be removed together; none while somebody is undecided. */
  cut(): number[] {
    this.accuseImplicitly()
    if (this.undecided().length > 0) return []
    return this.accusedBy(HIGH, OBSERVERS).sort((a, b) => a - b)
  }

  /** Who may be about to be removed can no longer accuse: the edge between two of them counts as faulty. */
  private accuseImplicitly(): void {
    const suspects = new Set(this.accusedBy(this.low, OBSERVERS))
    if (suspects.size < 2) return
    for (const subject of suspects)
      for (const observer of this.configuration.observersOf(subject))
        if (suspects.has(observer)) this.accuse(subject, observer)
  }

  private accusedBy(least: number, most: number): number[] {
    return [...this.accusers]
      .filter(([, { size }]) => size >= least && size <= most)
      .map(([subject]) => subject)
  }
}
