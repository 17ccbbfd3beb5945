/** All parts of a machine in one list, so that none can be forgotten when deadlines are asked for, or when time has to be excused. */
/** Every object has a constructor: without it a class that needs neither could not be a part. */
interface Part {
  readonly constructor: unknown
  /** When it wants to be looked at again; undefined when never. */
  nextDeadline?(): number | undefined
  /** Time that was not ours is not time that others were silent. */
  excuse?(gapMs: number): void
}

export class Parts {
  private readonly all: Part[] = []
  /** Bound: to look a method up on objects of twenty kinds costs more than most of them. */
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
