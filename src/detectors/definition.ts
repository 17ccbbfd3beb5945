/** A failure detector as a user brings it to the accuracy benchmark: `skein accuracy --detectors ./mine.mjs`. */

/**
 * Watches one peer. Times are in milliseconds and never run backwards. It takes them from its arguments, and draws nothing by chance:
 * then one seed gives the same figures.
 */
export interface Detector {
  /**
   * A beat arrived that is newer than all before it. `sequence` rises by one with each beat that is sent, so a gap is a loss. `sentMs` is on
   * the sender's clock: only differences of it mean anything.
   */
  heartbeat(arrivedMs: number, sequence: number, sentMs: number): void
  /** The freshness point: from when on the peer is suspected if no other beat comes, on the clock of `arrivedMs`. Asked after each beat. */
  suspectAtMs(): number
  /** The observer itself did not run between these two moments. Told where a scenario does not subtract such pauses from the clock. */
  observerPaused?(fromMs: number, toMs: number): void
}

/** One value for each of a detector's own settings. */
export type OwnSettings = Readonly<Record<string, number | string | boolean>>

/** What every detector is made with. */
export interface SweptSettings {
  /** At which the peer means to send. */
  readonly intervalMs: number
  /** One of `thresholds`. */
  readonly threshold: number
}

export interface DetectorDefinition<Settings extends OwnSettings = OwnSettings> {
  /** Small letters, digits and hyphens. */
  readonly name: string
  /** Values of the one knob that makes it slower and more accurate. They are the points of its curve. */
  readonly thresholds: readonly number[] | ((intervalMs: number) => readonly number[])
  /** The middle one of `thresholds`, if left out. */
  readonly defaultThreshold?: number | ((intervalMs: number) => number)
  /** Other settings, each with the values to try, its default first. Each combination is a curve. */
  readonly settings?: { readonly [Name in keyof Settings]: readonly Settings[Name][] }
  /** Called for each link and setting. */
  create(settings: SweptSettings & Settings): Detector
}

/** Returns `definition` as it is. It is there for the editor, which then knows the types of all that is in it. */
export function defineDetector<Settings extends OwnSettings = Record<never, never>>(
  definition: DetectorDefinition<Settings>,
): DetectorDefinition<Settings> {
  return definition
}
