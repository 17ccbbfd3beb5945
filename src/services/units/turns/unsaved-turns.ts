/**
 * The finished turns of one instance that wait for a write. Each has seen the changes of the earlier ones. So if a
 * write fails, they all fail, and the state returns to the point before the first of them that has changed it.
 */

/** What leaves the unit once a write has succeeded. */
export interface Output {
  release(): void
}

/** The turns that share one write. */
interface Group<Point> {
  readonly saved: Promise<unknown>
  readonly done: Promise<void>
  readonly outputs: Output[]
  point: Point | undefined
}

export class UnsavedTurns<Point> {
  readonly #groups: Group<Point>[] = []

  /** `rollBack` runs before the next write begins. */
  constructor(private readonly rollBack: (point: Point, error: unknown) => void) {}

  /** Settles when the turns so far are saved or undone. Undefined if there are none. */
  get pending(): Promise<void> | undefined {
    return this.#groups.at(-1)?.done
  }

  /**
   * `saved` is the write that has the current state, if that is unsaved. `point` is the state before the turn, if
   * the turn has changed it. Returns undefined if there is nothing to wait for.
   */
  add(saved: Promise<unknown> | undefined, output?: Output, point?: Point): Promise<void> | undefined {
    let group = this.#groups.at(-1)
    if (saved !== undefined && saved !== group?.saved) group = this.#addGroup(saved, group?.done)
    if (group === undefined) return void output?.release()
    group.point ??= point
    if (output !== undefined) group.outputs.push(output)
    return group.done
  }

  #addGroup(saved: Promise<unknown>, earlier: Promise<void> | undefined): Group<Point> {
    const onSaved = () => {
      this.#groups.shift()
      for (const output of group.outputs) output.release()
    }
    const onFailed = (error: unknown) => {
      if (this.#groups[0] === group) {
        const point = this.#groups.splice(0).find((one) => one.point !== undefined)?.point
        if (point !== undefined) this.rollBack(point, error)
      }
      throw error
    }
    const done = (earlier?.then(() => saved) ?? saved).then(onSaved, onFailed)
    const group: Group<Point> = { saved, done, outputs: [], point: undefined }
    this.#groups.push(group)
    return group
  }
}
