/**
 * The registry of a machine's components that have timers. It combines their deadlines and tells all of them
 * about local pauses.
 */
/** Both hooks are optional. `constructor` is listed so that TypeScript accepts a class that has neither. */
interface Component {
  readonly constructor: unknown
  /** Returns when the component next needs the rules to be evaluated, or undefined if it has no timer. */
  nextDeadline?(): number | undefined
  /**
   * This process was paused, or its timer late, for `gapMs`. Extend timeouts, so that no peer is blamed for
   * it.
   */
  discountPause?(gapMs: number): void
}

export class ComponentRegistry {
  private readonly all: Component[] = []
  /** Bound in advance: a megamorphic method lookup costs more than most of these methods. */
  private readonly deadlines: (() => number | undefined)[] = []

  add<T extends Component>(component: T): T {
    this.all.push(component)
    if (component.nextDeadline !== undefined) this.deadlines.push(component.nextDeadline.bind(component))
    return component
  }

  nextDeadline(): number | undefined {
    let deadline: number | undefined
    for (const next of this.deadlines) {
      const at = next()
      if (at !== undefined && (deadline === undefined || at < deadline)) deadline = at
    }
    return deadline
  }

  discountPause(gapMs: number): void {
    for (const component of this.all) component.discountPause?.(gapMs)
  }
}
