/**
 * `skein/load`: the types of a custom workload, for `skein load --program ./service.mjs`.
 * @module skein/load
 */
import '../../base/platform/node-version.js'
import type { Cluster, JoinOptions } from '../../node/index.js'

/** Describes the node on which a program runs. */
export interface ProgramNode<Given = unknown> {
  readonly nodeId: string
  /** The node's zero-based index. */
  readonly index: number
  /** The initial cluster size. */
  readonly nodes: number
  /** The zero-based index of the node's machine. */
  readonly host: number
  readonly seeds: readonly string[]
  /** The highest factor of `--dilate`, or 1. The program's clocks and timers are slowed already. */
  readonly dilation: number
  /** The value of `--program-options`, or `{}`. It is not validated against `Given`. */
  readonly options: Given
}

export interface ProgramContext<Given = unknown> extends ProgramNode<Given> {
  /** Aborts when the node stops. */
  readonly signal: AbortSignal
  /** Records the latency of `call` under `name`, and returns its result. */
  measure<T>(name: string, call: () => T): Promise<Awaited<T>>
  /** Increments a custom counter, on which the test can set a limit. */
  count(name: string, by?: number): void
}

export type ProgramStep<Given = unknown> = (cluster: Cluster, context: ProgramContext<Given>) => unknown

/** One kind of call at a steady rate. */
export interface ProgramFlow<Given = unknown> {
  /** The rate for the whole cluster. */
  readonly perSecond: number
  /** Makes one call, which completes when the returned promise resolves. */
  readonly call: ProgramStep<Given>
  /** A call that takes longer is late. Default: `--late-ms`. */
  readonly lateMs?: number | undefined
  /** The timeout of a call, in milliseconds. Default: 60,000. */
  readonly timeoutMs?: number | undefined
}

/** Flows by name. A string uses the syntax of `--traffic`, such as `request:2000/s,to=any`. */
export type ProgramFlows<Given = unknown> = Readonly<Record<string, ProgramFlow<Given> | string>>

/**
 * The exports of a program, as in `export const setup: LoadProgram['setup'] = ...`. `Given` is the type of
 * `--program-options`.
 */
export interface LoadProgram<Given = unknown> {
  /** Runs before the node joins, also after each restart, and is awaited. */
  readonly setup?: ProgramStep<Given>
  /**
   * Runs after the node has joined, without a time limit. If it throws while the node runs, the test ends.
   */
  readonly default?: ProgramStep<Given>
  readonly traffic?:
    | ProgramFlows<Given>
    | ((test: Pick<ProgramNode<Given>, 'nodes' | 'options'>) => ProgramFlows<Given>)
  /** Node options, in the format of a `--settings` module. The test sets names, addresses and seeds. */
  readonly options?: Partial<JoinOptions> | ((node: ProgramNode<Given>) => Partial<JoinOptions>)
}
