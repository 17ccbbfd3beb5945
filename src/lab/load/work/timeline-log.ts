/** Collects the timeline of the current scenario. Times use the test clock until `close`. */
import type { TimeBounds, Timeline, TimelineEvent } from '../result.js'

type Kind = TimelineEvent['kind']

interface Entry {
  fromMs: number
  untilMs: number
  count: number
  readonly nodes: Set<string>
}

export class TimelineLog {
  timedFromMs: number | undefined
  bounds: TimeBounds | undefined
  private readonly entries = new Map<Kind, Entry>()
  private testStartMs: number | undefined

  /** Extends the event of this kind, so that the size of a timeline does not depend on its duration. */
  note(kind: Kind, nodes: readonly string[], fromMs: number, untilMs = fromMs, count = 0): void {
    const entry = this.entries.get(kind) ?? { fromMs, untilMs, count: 0, nodes: new Set() }
    this.entries.set(kind, entry)
    entry.fromMs = Math.min(entry.fromMs, fromMs)
    entry.untilMs = Math.max(entry.untilMs, untilMs)
    entry.count += count
    for (const nodeId of nodes) entry.nodes.add(nodeId)
  }

  /** True if the scenario has disturbed this node, or others have suspected it. */
  hasHit(nodeId: string): boolean {
    return [...this.entries].some(
      ([kind, { nodes }]) => kind !== 'moved' && kind !== 'rebalanced' && nodes.has(nodeId),
    )
  }

  /** Ends the scenario that started at `startMs`. */
  close(startMs: number, endMs: number, callsFromMs: number): Timeline {
    this.testStartMs ??= startMs
    const after = (atMs: number): number => Math.round(atMs - startMs)
    const events = [...this.entries].map(([kind, { fromMs, untilMs, count, nodes }]) => ({
      kind,
      fromMs: after(fromMs),
      untilMs: after(untilMs),
      nodes: [...nodes],
      count,
    }))
    const timeline = {
      startMs: Math.round(startMs - this.testStartMs),
      durationMs: after(endMs),
      timedFromMs: after(this.timedFromMs ?? startMs),
      callsFromMs: after(callsFromMs),
      events: events.sort((a, b) => a.fromMs - b.fromMs),
      bounds: this.bounds,
    }
    this.entries.clear()
    this.timedFromMs = undefined
    this.bounds = undefined
    return timeline
  }
}
