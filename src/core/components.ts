/**
 * The registry of a machine's components. It combines their deadlines and tells all of them about local
 * pauses.
 */
/** Both hooks are optional. `constructor` is listed so that TypeScript accepts a class that has neither. */
interface Part {
  readonly constructor: unknown
  /** Returns when the component next needs the rules to be evaluated, or undefined if it has no timer. */
  nextDeadline?(): number | undefined
  /**
   * This process was paused, or its timer late, for `gapMs`. Extend timeouts, so that no peer is blamed for
   * it.
   */
  excuse?(gapMs: number): void
}

export class Parts {
  private readonly all: Part[] = []
  /** Bound in advance: a megamorphic method lookup costs more than most of these methods. */
  private readonly deadlines: (() => number | undefined)[] = []

  add<T extends Part>(part: T): T {
    this.all.push(part)
    if (part.nextDeadline !== undefined) this.deadlines.push(part.nextDeadline.bind(part))
    return part
  }

  nextDeadline(): number | undefined {
    let deadline: number | undefined
    for (const next of this.deadlines) {
      const at = next()
      if (at !== undefined && (deadline === undefined || at < deadline)) deadline = at
    }
    return deadline
  }

  excuse(gapMs: number): void {
    for (const part of this.all) part.excuse?.(gapMs)
  }
}
