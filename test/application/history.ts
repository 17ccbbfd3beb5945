/** Everything that callers, handlers and listeners observe in one run. The checks read it afterwards. */
import type { DeadLetter } from '../../src/node/index.js'
import type { Process } from './process.js'

export interface Call {
  readonly id: number
  readonly kind: 'request' | 'stream' | 'requestAll' | 'lock' | 'export' | 'send' | 'publish' | 'session'
  readonly from: Process
  /** The name of a ledger, or a topic. */
  readonly to: string
  readonly startMs: number
  readonly handlings: { readonly by: Process; readonly atMs: number; readonly order: number }[]
  /** The process of the member that the caller has named, or of a session's receiver. */
  target?: Process
  /** The caller has named a member that did not serve, or that it did not know yet. */
  isMisaddressed?: boolean
  idempotent?: boolean
  /** A handler's request that is saved with its state. It runs again if the effect of a run is lost. */
  isOutgoing?: boolean
  timeoutMs?: number
  signal?: AbortSignal | undefined
  /** The handler leaves a state that fails the schema. */
  isInvalid?: boolean
  /** How many handlers should receive a one-way message. */
  copies: number
  /** The unit whose handler has run last, and the fencing token of its owner. */
  owner?: { readonly unit: string; readonly fence: number }
  /** A durable session has confirmed that the message is on disk. */
  isStored?: boolean
  endMs?: number
  error?: Error & { code?: string; maybeHandled?: boolean }
}

/**
 * One change of a ledger. A state holds only the number of its last revision, so the revisions form a tree. A
 * revision is lost if the final state does not descend from it. A deletion is a revision too.
 */
export interface Revision {
  readonly parent: number
  /** The number of changes since the initial state. */
  readonly depth: number
  /** The id of the call that has made it. */
  readonly call?: number | undefined
  /** The change is invalid, or its handler threw with `undoOnError`. */
  mustBeDiscarded?: boolean
  /** The request that its handler has awaited. */
  awaited?: Call | undefined
}

/** The revision of every initial state. */
export const INITIAL = 0

/** A revision that became visible outside its ledger, or that a `handler` has completed. */
export interface Observation {
  readonly by: 'response' | 'error' | 'alarm' | 'export' | 'handler'
  readonly ledger: string
  readonly revision: number
  /** False if the manual does not promise that the revision was saved by then. */
  readonly isSaved: boolean
  readonly startMs: number
  readonly endMs: number
}

/**
 * What a run goes through. During `missingVersion`, no running member can load the latest version of the state.
 * During `busy`, event loops block or links are slow.
 */
export type Condition = 'busy' | 'fault' | 'deployment' | 'missingVersion' | 'move' | 'slow' | 'unitFailure'

export const isOneWay = ({ kind }: Call): boolean =>
  kind === 'send' || kind === 'publish' || kind === 'session'

export class History {
  readonly calls: Call[] = []
  readonly revisions: Revision[] = [{ parent: INITIAL, depth: 0 }]
  readonly observations: Observation[] = []
  readonly deadLetters: (DeadLetter & { readonly on: Process; readonly atMs: number })[] = []
  readonly violations: { readonly rule: string; readonly detail: string }[] = []
  /** The injected faults and deployments. */
  readonly timeline: string[] = []
  /** The calls that have not settled. */
  readonly pending = new Set<Call>()
  readonly #periods: { condition: Condition; startMs: number; endMs: number }[] = []
  /** The deletion by the latest owner of each ledger. */
  readonly #deletions = new Map<string, { revision: number; fence: number }>()
  #handlings = 0

  constructor(
    private readonly nowMs: () => number,
    private readonly print?: (line: string) => void,
  ) {}

  trace(text: string): void {
    this.print?.(`${this.nowMs()} ${text}`)
  }

  note(text: string): void {
    this.timeline.push(`${this.nowMs()} ms: ${text}`)
    this.trace(`== ${text}`)
  }

  violate(rule: string, detail: string): void {
    this.violations.push({ rule, detail })
  }

  /** Records a call and its outcome. Never rejects. */
  async call(kind: Call['kind'], from: Process, to: string, perform: (call: Call) => unknown): Promise<Call> {
    const call: Call = {
      id: this.calls.length,
      kind,
      from,
      to,
      startMs: this.nowMs(),
      handlings: [],
      copies: 1,
    }
    this.calls.push(call)
    this.pending.add(call)
    this.trace(describeCall(call))
    try {
      await perform(call)
    } catch (error) {
      call.error = error as Error
      this.trace(describeCall(call))
    }
    call.endMs = this.nowMs()
    this.pending.delete(call)
    return call
  }

  handled(id: number, by: Process): void {
    this.calls[id]!.handlings.push({ by, atMs: this.nowMs(), order: this.#handlings++ })
    this.trace(`${by.name} handles #${id}`)
  }

  revise(parent: number, call?: number): number {
    if (call !== undefined && this.calls[call]!.isOutgoing)
      for (let at = parent; at !== INITIAL; at = this.revisions[at]!.parent)
        if (this.revisions[at]!.call === call)
          this.violate('a stored request takes effect once', describeCall(this.calls[call]!))
    return this.revisions.push({ parent, depth: this.revisions[parent]!.depth + 1, call }) - 1
  }

  delete(ledger: string, parent: number, fence: number): number {
    const revision = this.revisions.push({ parent, depth: 0 }) - 1
    if (fence >= (this.#deletions.get(ledger)?.fence ?? 0)) this.#deletions.set(ledger, { revision, fence })
    return revision
  }

  /** The revision that a state stands for. An initial state is taken for the result of the last deletion. */
  revisionOf(ledger: string, stored: number): number {
    return stored === INITIAL ? (this.#deletions.get(ledger)?.revision ?? INITIAL) : stored
  }

  observe(
    by: Observation['by'],
    ledger: string,
    revision: number,
    isSaved: boolean,
    startMs = this.nowMs(),
  ): void {
    this.observations.push({ by, ledger, revision, isSaved, startMs, endMs: this.nowMs() })
    this.trace(`${by} shows revision ${revision} of ${ledger}`)
  }

  /** Returns a function that ends the condition, optionally after a time for recovery. */
  begin(condition: Condition): (recoveryMs?: number) => void {
    const period = { condition, startMs: this.nowMs(), endMs: Number.POSITIVE_INFINITY }
    this.#periods.push(period)
    return (recoveryMs = 0) => {
      period.endMs = this.nowMs() + recoveryMs
    }
  }

  /** True if one of the conditions held at some time in the interval. */
  had(conditions: readonly Condition[], fromMs: number, toMs: number): boolean {
    return this.#periods.some(
      ({ condition, startMs, endMs }) => startMs <= toMs && endMs >= fromMs && conditions.includes(condition),
    )
  }
}

export function describeCall({ id, kind, from, to, startMs, error }: Call): string {
  const failure = error === undefined ? '' : ` (${error.code}: ${error.message})`
  return `${kind} #${id} from ${from.name} to ${to} at ${startMs} ms${failure}`
}
