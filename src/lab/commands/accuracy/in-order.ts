/**
 * Emits the items of parallel jobs in job order, so that a seed gives the same output on any number of cores.
 */
export class InOrder<Job, Item> {
  /** Jobs that are running or have buffered items, in order. */
  private readonly waiting: Map<Job, { readonly items: Item[]; hasEnded: boolean }>

  constructor(
    jobs: readonly Job[],
    private readonly emit: (item: Item) => void,
  ) {
    this.waiting = new Map(jobs.map((job) => [job, { items: [], hasEnded: false }]))
  }

  add(job: Job, item: Item): void {
    this.waiting.get(job)!.items.push(item)
    this.release()
  }

  end(job: Job): void {
    const own = this.waiting.get(job)
    if (own !== undefined) own.hasEnded = true
    this.release()
  }

  private release(): void {
    for (const [job, { items, hasEnded }] of this.waiting) {
      for (const item of items.splice(0)) this.emit(item)
      if (!hasEnded) return
      this.waiting.delete(job)
    }
  }
}
