/** Counts the work of one machine. The counts depend only on its inputs, and no rule reads them. */
import type { Input } from './model/machine-io.js'
import type { Message } from './model/messages.js'

/** Monotonic counts by name, such as `work.steps`. A missing name means zero. */
export type WorkCounters = Readonly<Record<string, number>>

export class WorkCounts {
  /** Calls of `Machine.handle`. */
  steps = 0
  /** Steps that evaluated the rules. */
  evaluations = 0
  /** Control links that came up, whichever end dialled. */
  linksOpened = 0
  /** Messages received, including those that were then dropped. */
  readonly messagesByType: Record<Message['type'], number> = {
    initJoin: 0,
    initJoinAck: 0,
    initJoinNack: 0,
    join: 0,
    welcome: 0,
    joinRefused: 0,
    joinPending: 0,
    follow: 0,
    unfollow: 0,
    gossip: 0,
    vector: 0,
    digest: 0,
    report: 0,
    system: 0,
    systemAck: 0,
    dataCenter: 0,
  }
  /** Entries received in gossip messages. The state in a `welcome` is not gossip. */
  readonly entriesByKind = {
    members: 0,
    reachability: 0,
    presences: 0,
    vector: 0,
    metadata: 0,
    broadcasts: 0,
  }
  /** Those of the entries that changed this node's state. */
  newEntries = 0
  /** Version vector entries received in `vector` messages, which request updates and carry none. */
  requestEntries = 0

  countStep(inputs: readonly Input[]): void {
    this.steps++
    for (const input of inputs) {
      if (input.type === 'message') this.countMessage(input.message)
      else if (input.type === 'linkUp') this.linksOpened++
    }
  }

  /** Returns a flat copy of the counts that are not zero. */
  counters(): WorkCounters {
    const { steps, evaluations, linksOpened, newEntries, requestEntries } = this
    const counters: Record<string, number> = {}
    const put = (prefix: string, counts: WorkCounters): void => {
      for (const [name, count] of Object.entries(counts)) if (count > 0) counters[prefix + name] = count
    }
    put('work.', { steps, evaluations, linksOpened, newEntries, requestEntries })
    put('work.messagesByType.', this.messagesByType)
    put('work.entriesByKind.', this.entriesByKind)
    return counters
  }

  private countMessage(message: Message): void {
    this.messagesByType[message.type]++
    if (message.type === 'vector') this.requestEntries += message.vector.length
    if (message.type !== 'gossip') return
    const { delta } = message
    const entries = this.entriesByKind
    entries.members += delta.members.length
    entries.reachability += delta.rows.length
    entries.presences += delta.presences.length
    entries.vector += delta.vector.length
    entries.metadata += delta.metadata.length
    entries.broadcasts += delta.broadcasts.length
  }
}
