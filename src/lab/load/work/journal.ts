/**
 * Buffers the calls and events of one process until the coordinator collects them. Times use the test clock.
 * Here the coordinator is the `skein load` process, whose `ledger.ts` merges the journals.
 */
import type { Uid } from '../../../base/address.js'
import type { DiagnosticsMessage } from '../../../cluster/events/events.js'
import { LOAD_BOUNDS } from '../bounds.js'
import { FindingsLog } from '../dilation/findings-log.js'
import type { Findings } from '../result.js'
import { checkedName } from './flows.js'
import { addCounts, type Latencies, noteLatency } from './latencies.js'
import { testClockMs } from './test-clock.js'

/** A call is counted in the slot in which it was due, regardless of when and where it ends. */
export const SLOT_MS = 250
const REASON_LENGTH_MAX = 120

export interface Calls {
  readonly flow: string
  readonly slot: number
  /** A published message counts once per subscriber. */
  begun: number
  /** Replies or arrivals, including duplicates. */
  done: number
  late: number
  disordered: number
  /** Session messages reported as undelivered. They may have arrived, but the test does not wait for them. */
  givenUp: number
  /** The maximum latency of successful and failed calls. */
  longestMs: number
  readonly failed: Record<string, number>
  readonly latencies: Latencies
  /** The call numbers received, by sender and, for `publish`, by receiver. */
  readonly arrivals: Record<string, number[]>
}

interface OfNode {
  readonly atMs: number
  readonly nodeId: string
  readonly uid: Uid
}

export type NodeEvent = OfNode &
  (
    | { readonly type: 'joined' }
    /** `isUnasked` is true if the test did not stop the node. */
    | { readonly type: 'ended'; readonly reason: string; readonly isUnasked: boolean }
    | { readonly type: 'unitStarted'; readonly unit: string; readonly fence: number }
    | { readonly type: 'unitStopped'; readonly unit: string }
    | {
        readonly type: 'decided'
        readonly strategy: string
        readonly decision: string
        readonly why: string
        readonly down: readonly { readonly nodeId: string; readonly uid: Uid }[]
      }
  )

export interface Notes {
  readonly calls: readonly Calls[]
  readonly events: readonly NodeEvent[]
  readonly findings?: Findings | undefined
  /** Counts of dead letters by reason, and of other error events. */
  readonly troubles: Readonly<Record<string, number>>
  /** The program's `context.count` sums since the last `take`. */
  readonly counts: Readonly<Record<string, number>>
}

/** Returns the error's code, or else the start of its message. */
export function reasonOf(error: unknown): string {
  const { code, message } = (error ?? {}) as { code?: unknown; message?: unknown }
  return String(typeof code === 'string' ? code : (message ?? error)).slice(0, REASON_LENGTH_MAX)
}

export function slotOf(atMs: number): number {
  return Math.floor(atMs / SLOT_MS)
}

export function noCalls(flow: string, slot: number): Calls {
  const counts = { begun: 0, done: 0, late: 0, disordered: 0, givenUp: 0, longestMs: 0 }
  return { flow, slot, ...counts, failed: {}, latencies: {}, arrivals: {} }
}

export class Journal {
  readonly findings = new FindingsLog()
  private calls = new Map<string, Calls>()
  private events: NodeEvent[] = []
  private troubles: Record<string, number> = {}
  private counts: Record<string, number> = {}
  private readonly reasonsByFlow = new Map<string, Set<string>>()
  private readonly failureLabels = new Set<string>()
  private readonly countNames = new Set<string>()

  begun(flow: string, dueMs: number, count = 1): void {
    this.countersAt(flow, dueMs).begun += count
  }

  done(flow: string, dueMs: number, tookMs: number, lateMs: number): void {
    const calls = this.countersAt(flow, dueMs)
    calls.done += 1
    if (tookMs > lateMs) calls.late += 1
    calls.longestMs = Math.max(calls.longestMs, tookMs)
    noteLatency(calls.latencies, tookMs)
  }

  failed(flow: string, dueMs: number, tookMs: number, reason: string): void {
    const calls = this.countersAt(flow, dueMs)
    const reasons = this.reasonsByFlow.get(flow)!
    if (reasons.size < LOAD_BOUNDS.reasonsMax) reasons.add(reason)
    addCounts(calls.failed, { [reasons.has(reason) ? reason : 'other']: 1 })
    calls.longestMs = Math.max(calls.longestMs, tookMs)
  }

  arrived(flow: string, dueMs: number, arrivalKey: string, number: number, isInOrder: boolean): void {
    const calls = this.countersAt(flow, dueMs)
    calls.arrivals[arrivalKey] ??= []
    calls.arrivals[arrivalKey].push(number)
    if (!isInOrder) calls.disordered += 1
  }

  givenUp(flow: string, dueMs: number): void {
    this.countersAt(flow, dueMs).givenUp += 1
  }

  happened(event: NodeEvent): void {
    this.events.push(event)
  }

  trouble(name: string, count: number): void {
    addCounts(this.troubles, { [name]: count })
  }

  /** Counts an error event under its name and reason. */
  failure(name: string, error: unknown): void {
    const label = `${name}: ${reasonOf(error)}`
    if (this.failureLabels.size < LOAD_BOUNDS.reasonsMax) this.failureLabels.add(label)
    this.trouble(this.failureLabels.has(label) ? label : `${name}: other`, 1)
  }

  /** Adds to a program counter. Throws for an invalid name or amount, or too many counters. */
  count(name: string, by: number): void {
    if (!Number.isFinite(by))
      throw new Error(`cannot add ${by} to counter '${name}': expected a finite number`)
    if (!this.countNames.has(name)) {
      if (this.countNames.size >= LOAD_BOUNDS.countsMax)
        throw new Error(`cannot add counter '${name}': the maximum is ${LOAD_BOUNDS.countsMax} counters`)
      this.countNames.add(checkedName(name))
    }
    addCounts(this.counts, { [name]: by })
  }

  /** Returns the buffered records and clears them. */
  take(): Notes {
    const { calls, events, troubles, counts } = this
    this.calls = new Map()
    this.events = []
    this.troubles = {}
    this.counts = {}
    return { calls: [...calls.values()], events, troubles, counts, findings: this.findings.take() }
  }

  private countersAt(flow: string, dueMs: number): Calls {
    const slot = slotOf(dueMs)
    const key = `${slot} ${flow}`
    let calls = this.calls.get(key)
    if (calls === undefined) {
      if (!this.reasonsByFlow.has(flow)) this.registerFlow(flow)
      calls = noCalls(flow, slot)
      this.calls.set(key, calls)
    }
    return calls
  }

  private registerFlow(flow: string): void {
    if (this.reasonsByFlow.size >= LOAD_BOUNDS.flowsMax)
      throw new Error(`cannot add flow '${flow}': the maximum is ${LOAD_BOUNDS.flowsMax} flows`)
    this.reasonsByFlow.set(checkedName(flow), new Set())
  }
}

/** Records a node's unit, downing and error events in the journal. */
export function noteEvent(journal: Journal, { nodeId, uid, event }: DiagnosticsMessage): void {
  switch (event.type) {
    case 'unitStarted':
    case 'unitStopped':
      journal.happened({ ...event, atMs: testClockMs(), nodeId, uid })
      break
    case 'downingDecision': {
      const { strategy, decision, evidence } = event
      const down = event.down.map((member) => ({ nodeId: member.nodeId, uid: member.uid }))
      const why = String(evidence['why'] ?? '')
      if (down.length > 0)
        journal.happened({ type: 'decided', atMs: testClockMs(), nodeId, uid, strategy, decision, why, down })
      break
    }
    case 'deadLetter':
      journal.trouble(`deadLetter.${event.reason}`, event.count)
      break
    case 'handlerFailed':
    case 'unitFailed':
      journal.failure(event.type, event.error)
      break
    case 'snapshotConflict':
    case 'snapshotMissing':
    case 'storageFault':
    case 'shortage':
    case 'otherCluster':
      journal.trouble(event.type, 1)
      break
    default:
  }
}
