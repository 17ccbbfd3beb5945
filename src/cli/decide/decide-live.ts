/** Asks an agent what each downing strategy would do about what it sees now. */
import { type ConnectFlags, connectAgent } from '../operate/connect.js'
import { type Answer, decisionName } from './answer.js'

/** Has the same format as a result for a file. `id` is the strategy's name. */
export type LiveLine = { readonly id: string } & Answer & {
    /** True for the configured strategy. */
    readonly inForce: boolean
    readonly settings: Readonly<Record<string, string | number | boolean>>
  }

export interface LiveDecisions {
  /** What the configured strategy is waiting for. */
  readonly now: string
  /** False if no member is unreachable, so that there is nothing to decide. */
  readonly isDue: boolean
  /** The configured strategy comes first. */
  readonly lines: readonly LiveLine[]
}

/** Rejects with `OperatorError`. */
export async function decideLive(flags: ConnectFlags): Promise<LiveDecisions> {
  const client = await connectAgent(flags)
  const { explanation } = await client.ask({ cmd: 'explain' })
  const { decisions } = await client.ask({ cmd: 'decide' })
  const { why, undecided } = explanation!.downing
  const lines = decisions!.map(({ strategy, settings, ...decided }, i) => ({
    id: strategy,
    decision: decisionName(decided),
    down: decided.down.map((m) => m.nodeId),
    evidence: decided.evidence,
    inForce: i === 0,
    settings,
  }))
  return { now: why, isDue: undecided.length > 0, lines }
}
