/** Counts the work of membership machines. The counts depend only on the plan, so tests can assert them. */
import type { Input } from '../../core/model/machine-io.js'

export interface WorkCounts {
  /** Calls of `Machine.handle`. */
  steps: number
  /** Gossip messages received. */
  gossipMessages: number
  /** Entries in those messages: members, reachability records, per-node state, metadata and broadcasts. */
  gossipEntries: number
}

export function noWork(): WorkCounts {
  return { steps: 0, gossipMessages: 0, gossipEntries: 0 }
}

export function countStep(counts: WorkCounts, inputs: readonly Input[]): void {
  counts.steps += 1
  for (const input of inputs) {
    if (input.type !== 'message' || input.message.type !== 'gossip') continue
    const { members, rows, presences, metadata, broadcasts } = input.message.delta
    counts.gossipMessages += 1
    counts.gossipEntries +=
      members.length + rows.length + presences.length + metadata.length + broadcasts.length
  }
}

export function addWork(sum: WorkCounts, counts: WorkCounts): WorkCounts {
  return {
    steps: sum.steps + counts.steps,
    gossipMessages: sum.gossipMessages + counts.gossipMessages,
    gossipEntries: sum.gossipEntries + counts.gossipEntries,
  }
}

/** The mean per node, rounded to one decimal. */
export function workPerNode(total: WorkCounts, nodes: number): WorkCounts {
  const mean = (count: number) => Math.round((10 * count) / Math.max(1, nodes)) / 10
  return {
    steps: mean(total.steps),
    gossipMessages: mean(total.gossipMessages),
    gossipEntries: mean(total.gossipEntries),
  }
}
