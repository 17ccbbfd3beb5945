/** Records each call, its outcome and the processes that ran it, and checks the guarantees that hold under any fault. */
import { expect } from 'vitest'
import { isSkeinError } from '../../../src/node/index.js'

export interface Call {
  readonly id: number
  readonly kind:
    | 'request'
    | 'idempotent'
    | 'send'
    | 'stream'
    | 'pages'
    | 'feed'
    | 'nested'
    | 'callback'
    | 'payment'
    | 'greeting'
  readonly atMs: number
  /** Whether a process with this name may run the call. */
  readonly isFor: (name: string) => boolean
  readonly ranIn: string[]
  outcome?: 'success' | 'notHandled' | 'maybeHandled'
  error?: unknown
}

export class Calls {
  readonly all: Call[] = []

  constructor(private readonly nowMs: () => number) {}

  /** Never rejects. */
  async make(kind: Call['kind'], isFor: Call['isFor'], run: (id: number) => unknown): Promise<void> {
    const call: Call = { id: this.all.length, kind, atMs: this.nowMs(), isFor, ranIn: [] }
    this.all.push(call)
    try {
      await run(call.id)
      call.outcome = 'success'
    } catch (error) {
      call.outcome = isSkeinError(error) && error.maybeHandled === false ? 'notHandled' : 'maybeHandled'
      call.error = error
    }
  }

  onRun(id: number, processName: string): void {
    this.all[id]!.ranIn.push(processName)
  }

  /** Fails with the first few calls that `breaks` accepts. */
  require(rule: string, breaks: (call: Call) => boolean): void {
    const describe = ({ id, kind, atMs, ranIn, outcome, error }: Call) =>
      `${kind} ${id} at ${Math.round(atMs)} ms ran in [${ranIn}]: ${outcome} ${error ?? ''}`
    expect.soft(this.all.filter(breaks).slice(0, 3).map(describe), rule).toEqual([])
  }

  checkSafety(): void {
    this.require('every call settles', ({ outcome }) => outcome === undefined)
    this.require('every error has a code', ({ error }) => error !== undefined && !isSkeinError(error))
    this.require(
      'maybeHandled is right',
      ({ outcome, ranIn }) => outcome === 'notHandled' && ranIn.length > 0,
    )
    this.require('no call runs twice', ({ kind, ranIn }) => kind !== 'idempotent' && ranIn.length > 1)
    this.require('no call runs in the wrong process', ({ isFor, ranIn }) => !ranIn.every(isFor))
    this.require(
      'a call that succeeds has run',
      ({ kind, outcome, ranIn }) => kind !== 'send' && outcome === 'success' && ranIn.length === 0,
    )
  }
}
