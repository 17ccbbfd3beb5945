/** The conclusion of a run as data. The terminal, the HTML report and the JSON output only present it. */

/** The answer to one question. */
export interface Answer {
  readonly question: string
  /** The first in the ranking. Several names are a tie. Empty if nothing was ranked. */
  readonly best: readonly string[]
  /** At most five. The first is the answer, and the others give its reason, cost and certainty. */
  readonly sentences: readonly string[]
  /** Options for `joinCluster`, which follow the first sentence. */
  readonly options?: string
  readonly tables: readonly Table[]
  readonly plot?: TradeOff | undefined
}

export interface Conclusion extends Answer {
  /** What was read, and what had to be assumed about it. */
  readonly input: readonly string[]
  /** The rankings that answer other questions. */
  readonly further: readonly Answer[]
}

export interface Table {
  /** Says what the cells are. */
  readonly title: string
  readonly headings: readonly string[]
  readonly rows: readonly (readonly string[])[]
  readonly note?: string
}

/** A plot of false positives against mean detection time. */
export interface TradeOff {
  readonly title: string
  /** Explains the lines and markers. */
  readonly note: string
  readonly timeLabel: string
  readonly countLabel: string
  /** True for rates, which need a logarithmic axis. */
  readonly isRate: boolean
  /** The rate at which the lines are compared. */
  readonly rate?: number
  readonly lines: readonly Line[]
}

export interface Line {
  readonly detector: string
  /** A line without a label is drawn in the background. */
  readonly label: string | undefined
  /** True for the recommended detector and the user's own. */
  readonly isStressed: boolean
  readonly points: readonly Point[]
}

export interface Point {
  readonly ms: number
  readonly count: number
  readonly marker?: 'filled' | 'hollow' | undefined
}

/** How an answer is presented. */
export interface Framing {
  /** Only the main answer recommends a ranking's first, so that a run never recommends two. */
  readonly isMain: boolean
  readonly isQuick: boolean
  /** A job failed, or the user interrupted the run. */
  readonly isIncomplete: boolean
}

export const ALL_OF = new Intl.ListFormat('en-GB')
export const ANY_OF = new Intl.ListFormat('en-GB', { type: 'disjunction' })

/** `predicate` says what the sample has or does. */
export function certaintyText(predicate: string, { isQuick, isIncomplete }: Framing): string {
  const run = `This ${isIncomplete ? 'incomplete ' : ''}${isQuick ? 'small sample' : 'sample'} ${predicate}`
  return isQuick ? `${run}; run without --quick before relying on it.` : `${run}.`
}
