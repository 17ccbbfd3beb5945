/** Merges the journals of all processes and derives the effects of each scenario. */
import type { Uid } from '../../../core/model/address.js'
import type { Consequences } from '../result.js'
import { CallBook, type Spans } from './call-stats.js'
import { downingsSince, fatesIn } from './downings.js'
import type { Flow } from './flows.js'
import type { Happening, Notes } from './journal.js'
import { addCounts } from './latencies.js'
import { type Standstill, unitFigures } from './owners.js'

export class Ledger {
  readonly calls: CallBook
  private readonly happenings: Happening[] = []
  private readonly standstills: Standstill[] = []
  private troubles: Record<string, number> = {}
  private counts: Record<string, number> = {}

  constructor(flows: readonly Flow[]) {
    this.calls = new CallBook(flows)
  }

  add({ calls, happenings, troubles, counts }: Notes): void {
    for (const some of calls) this.calls.add(some)
    for (const happening of happenings) this.happenings.push(happening)
    addCounts(this.troubles, troubles)
    addCounts(this.counts, counts)
  }

  signalled(type: Standstill['type'], uids: readonly Uid[], atMs: number): void {
    for (const uid of uids) this.standstills.push({ type, uid, atMs })
  }

  /** Returns when each incarnation was downed. Later `unreachable` events are not false positives. */
  downedMs(): ReadonlyMap<Uid, number> {
    return new Map([...fatesIn(this.happenings)].map(([uid, { atMs }]) => [uid, atMs]))
  }

  /** Ends a scenario. Keeps the calls of its `after` phase as the next scenario's `before`. */
  close(spans: Spans): Consequences {
    const { fromMs, toMs, endMs } = spans
    const users = this.calls.figures(spans)
    const units = unitFigures([...this.happenings, ...this.standstills], fromMs, endMs)
    const { troubles, counts } = this
    this.calls.forgetBefore(toMs)
    this.troubles = {}
    this.counts = Object.fromEntries(Object.keys(counts).map((name) => [name, 0]))
    const waitsMs = [users?.during.maxMs, users?.after.maxMs, units?.ownerlessMs].flatMap((ms) => ms ?? [])
    const stoodStillMs = waitsMs.length === 0 ? undefined : Math.round(Math.max(...waitsMs))
    return { ...downingsSince(this.happenings, fromMs), users, units, stoodStillMs, troubles, counts }
  }
}
