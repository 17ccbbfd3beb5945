/**
 * Rapid's multi-process cut detection (section 4.2). It delays a proposal while any member has at least L but
 * fewer than H alerts, so that members that fail together are removed together. In Rapid, a cut is the set of
 * members that one view change removes.
 */
import { type Configuration, OBSERVERS } from './configuration.js'

/** The watermarks H and L. */
const HIGH = 9
const LOW = 3

export class CutDetector {
  /** The observers that have raised an alert about each subject in this configuration. */
  private readonly alertsBySubject = new Map<number, Set<number>>()

  constructor(
    private readonly configuration: Configuration,
    private readonly low = LOW,
  ) {}

  alert(subject: number, observer: number): void {
    const known = this.alertsBySubject.get(subject)
    if (known === undefined) this.alertsBySubject.set(subject, new Set([observer]))
    else known.add(observer)
  }

  /** Returns the members with at least L but fewer than H alerts. */
  undecided(): number[] {
    return this.withAlerts(this.low, HIGH - 1)
  }

  /** Returns the members to remove together, or none while any member is undecided. */
  cut(): number[] {
    this.addImplicitAlerts()
    if (this.undecided().length > 0) return []
    return this.withAlerts(HIGH, OBSERVERS).sort((a, b) => a - b)
  }

  /** Adds implicit alerts between suspects, because a failed observer cannot send its own. */
  private addImplicitAlerts(): void {
    const suspects = new Set(this.withAlerts(this.low, OBSERVERS))
    if (suspects.size < 2) return
    for (const subject of suspects)
      for (const observer of this.configuration.observersOf(subject))
        if (suspects.has(observer)) this.alert(subject, observer)
  }

  private withAlerts(least: number, most: number): number[] {
    return [...this.alertsBySubject]
      .filter(([, { size }]) => size >= least && size <= most)
      .map(([subject]) => subject)
  }
}
