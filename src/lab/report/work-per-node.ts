/** Turns the work counters of many nodes into the means that `skein load` and `skein simulate` report. */
import { type WorkCounters, WorkCounts } from '../../membership/work-counts.js'

/** Means per node. `WorkCounts` defines what is counted. */
export interface WorkPerNode extends Readonly<Omit<WorkCounts, 'countStep' | 'counters'>> {
  /** The sum of `messagesByType`. */
  readonly messages: number
  readonly gossipMessages: number
  /** The sum of `entriesByKind`. */
  readonly gossipEntries: number
  /** `gossipEntries / newEntries`, or null if no entry was new. */
  readonly copiesPerUpdate: number | null
}

export interface LiveWorkPerNode extends WorkPerNode {
  /** Elapsed time in `Machine.handle`. It includes any time for which the process was descheduled. */
  readonly handleMs: number
}

export function sumWork(all: readonly WorkCounters[]): WorkCounters {
  const sum: Record<string, number> = {}
  for (const counters of all)
    for (const [name, count] of Object.entries(counters)) sum[name] = (sum[name] ?? 0) + count
  return sum
}

/** Returns the work done between two readings, without any other counters that they hold. */
export function workBetween(before: WorkCounters, after: WorkCounters): WorkCounters {
  const work: Record<string, number> = {}
  for (const name in after) if (name.startsWith('work.')) work[name] = after[name]! - (before[name] ?? 0)
  return work
}

export function workPerNode(total: WorkCounters, nodes: number): WorkPerNode {
  const countOf = (name: string): number => total[`work.${name}`] ?? 0
  const meanOf = (name: string): number => ratio(countOf(name), nodes)
  const groupOf = <Group extends 'messagesByType' | 'entriesByKind'>(group: Group) => {
    const names = Object.keys(new WorkCounts()[group])
    return {
      sum: names.reduce((sum, name) => sum + countOf(`${group}.${name}`), 0),
      means: Object.fromEntries(names.map((name) => [name, meanOf(`${group}.${name}`)])) as WorkCounts[Group],
    }
  }
  const messages = groupOf('messagesByType')
  const entries = groupOf('entriesByKind')
  return {
    steps: meanOf('steps'),
    evaluations: meanOf('evaluations'),
    linksOpened: meanOf('linksOpened'),
    messages: ratio(messages.sum, nodes),
    gossipMessages: messages.means.gossip,
    gossipEntries: ratio(entries.sum, nodes),
    newEntries: meanOf('newEntries'),
    copiesPerUpdate: countOf('newEntries') === 0 ? null : ratio(entries.sum, countOf('newEntries')),
    requestEntries: meanOf('requestEntries'),
    messagesByType: messages.means,
    entriesByKind: entries.means,
  }
}

export function liveWorkPerNode(total: WorkCounters, nodes: number): LiveWorkPerNode {
  return { handleMs: ratio((total['work.handleUs'] ?? 0) / 1000, nodes), ...workPerNode(total, nodes) }
}

/** Rounds to two decimals. */
function ratio(count: number, divisor: number): number {
  return Math.round((100 * count) / Math.max(1, divisor)) / 100
}
