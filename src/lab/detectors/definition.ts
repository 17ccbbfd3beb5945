/** The interface of custom detectors, for `skein accuracy --detectors ./mine.mjs`. */

/**
 * Monitors one peer. Times are monotonic milliseconds. For reproducible results, use only the times passed as
 * arguments, and no random numbers.
 */
export interface Detector {
  /**
   * Called for each heartbeat that is newer than all earlier ones. `sequence` increases by one per heartbeat
   * sent, so a gap means loss. `sentMs` is on the sender's clock, so only its differences are meaningful.
   */
  heartbeat(arrivedMs: number, sequence: number, sentMs: number): void
  /**
   * Returns the time, on the clock of `arrivedMs`, at which the peer is suspected unless another heartbeat
   * arrives (the freshness point). Called after each heartbeat.
   */
  suspectAtMs(): number
  /**
   * Reports a pause of the observing process. Called only in scenarios that do not subtract pauses from the
   * clock.
   */
  observerPaused?(fromMs: number, toMs: number): void
}

/** One value for each custom setting. */
export type OwnSettings = Readonly<Record<string, number | string | boolean>>

/** The settings that every detector receives. */
export interface SweptSettings {
  /** The nominal heartbeat interval, in milliseconds. */
  readonly intervalMs: number
  /** One of `thresholds`. */
  readonly threshold: number
}

export interface DetectorDefinition<Settings extends OwnSettings = OwnSettings> {
  /** Up to 40 lowercase letters, digits and hyphens, starting with a letter. */
  readonly name: string
  /** Values of the parameter that trades detection time for accuracy. Each is one point on the curve. */
  readonly thresholds: readonly number[] | ((intervalMs: number) => readonly number[])
  /** Default: the median of `thresholds`. */
  readonly defaultThreshold?: number | ((intervalMs: number) => number)
  /** Other settings to test, each with its default value first. Each combination produces one curve. */
  readonly settings?: { readonly [Name in keyof Settings]: readonly Settings[Name][] }
  /** Creates a detector. Called once per link, threshold and combination of settings. */
  create(settings: SweptSettings & Settings): Detector
}

/** Returns `definition` unchanged. Use it to get type checking and completion in an editor. */
export function defineDetector<Settings extends OwnSettings = Record<never, never>>(
  definition: DetectorDefinition<Settings>,
): DetectorDefinition<Settings> {
  return definition
}
