/**
 * `skein/load`: the types of a program of your own, for `skein load --program ./service.mjs`. It has no values.
 * @module skein/load
 */
import '../platform/node-version.js'
import type { Cluster, JoinOptions } from '../index.js'

/** What `options` of a program, and settings, may depend on. */
export interface ProgramNode<Given = unknown> {
  readonly nodeId: string
  /** From 0. */
  readonly index: number
  /** Of the cluster as it is formed. */
  readonly nodes: number
  /** Its machine, from 0. */
  readonly host: number
  readonly seeds: readonly string[]
  /** What `--program-options` says; `{}` without it. Nobody checks it against `Given`. */
  readonly options: Given
}

export interface ProgramContext<Given = unknown> extends ProgramNode<Given> {
  /** Is aborted when the node has ended. */
  readonly signal: AbortSignal
  /** Times a call that the program makes by itself, and comes to what that comes to. */
  measure<T>(name: string, call: () => T): Promise<Awaited<T>>
  /** Adds to a figure of the program's own, for which there may be a limit. */
  count(name: string, by?: number): void
}

export type ProgramStep<Given = unknown> = (cluster: Cluster, context: ProgramContext<Given>) => unknown

/** One kind of call at a steady rate. */
export interface ProgramFlow<Given = unknown> {
  /** Of the whole cluster. */
  readonly perSecond: number
  /** Is done when its promise resolves. */
  readonly call: ProgramStep<Given>
  /** A call that takes longer is late. Default: `--late-ms`. */
  readonly lateMs?: number | undefined
  /** So long the test waits for a call. Default 60,000. */
  readonly timeoutMs?: number | undefined
}

/** By their names. A text is what `--traffic` takes, as `request:2000/s,to=any`. */
export type ProgramFlows<Given = unknown> = Readonly<Record<string, ProgramFlow<Given> | string>>

/** The exports of a program: `export const setup: LoadProgram['setup'] = ...`. `Given` is what `--program-options` says. */
export interface LoadProgram<Given = unknown> {
  /** Runs before the node joins, also after each restart, and is awaited. */
  readonly setup?: ProgramStep<Given>
  /** Runs when it has joined, for as long as it likes. If it throws while its node runs, the test ends. */
  readonly default?: ProgramStep<Given>
  readonly traffic?:
    | ProgramFlows<Given>
    | ((test: Pick<ProgramNode<Given>, 'nodes' | 'options'>) => ProgramFlows<Given>)
  /** Also the default export of a module for `--settings`. The test sets names, addresses and seeds itself. */
  readonly options?: Partial<JoinOptions> | ((node: ProgramNode<Given>) => Partial<JoinOptions>)
}
