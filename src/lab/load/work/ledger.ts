/** Merges the journals of all processes and derives the effects of each scenario. */
import type { Uid } from '../../../core/model/address.js'
import { FindingsLog } from '../dilation/findings-log.js'
import type { Consequences } from '../result.js'
import { CallStats, type Spans } from './call-stats.js'
import { downingsIn, downingsSince } from './downings.js'
import type { Flow } from './flows.js'
import type { NodeEvent, Notes } from './journal.js'
import { addCounts } from './latencies.js'
import { type ProcessSignal, unitFigures } from './owners.js'

export class Ledger {
  readonly calls: CallStats
  private readonly events: NodeEvent[] = []
  private readonly signals: ProcessSignal[] = []
  private readonly findings = new FindingsLog()
  private troubles: Record<string, number> = {}
  private counts: Record<string, number> = {}

  constructor(flows: readonly Flow[]) {
    this.calls = new CallStats(flows)
  }

  add({ calls, events, troubles, counts, findings }: Notes, wasPaused = false): void {
    // A pause that the test injects during a callback looks like a stall.
    if (findings !== undefined) this.findings.add(wasPaused ? { ...findings, stalls: [] } : findings)
    for (const some of calls) this.calls.add(some)
    for (const event of events) this.events.push(event)
    addCounts(this.troubles, troubles)
    addCounts(this.counts, counts)
  }

  signalled(type: ProcessSignal['type'], uids: readonly Uid[], atMs: number): void {
    for (const uid of uids) this.signals.push({ type, uid, atMs })
  }

  /** Returns when each incarnation was downed. Later `unreachable` events are not false positives. */
  downedMs(): ReadonlyMap<Uid, number> {
    return new Map([...downingsIn(this.events)].map(([uid, { atMs }]) => [uid, atMs]))
  }

  /** Ends a scenario. Keeps the calls of its `after` phase as the next scenario's `before`. */
  close(spans: Spans): Consequences {
    const { fromMs, toMs, endMs } = spans
    const users = this.calls.figures(spans)
    const units = unitFigures([...this.events, ...this.signals], fromMs, endMs)
    const { troubles, counts } = this
    this.calls.forgetBefore(toMs)
    this.troubles = {}
    this.counts = Object.fromEntries(Object.keys(counts).map((name) => [name, 0]))
    const waitsMs = [users?.during.maxMs, users?.after.maxMs, units?.ownerlessMs].flatMap((ms) => ms ?? [])
    const stoodStillMs = waitsMs.length === 0 ? undefined : Math.round(Math.max(...waitsMs))
    const findings = this.findings.take()
    return { ...downingsSince(this.events, fromMs), users, units, stoodStillMs, troubles, counts, findings }
  }
}
