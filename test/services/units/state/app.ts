/** An application on one node with a disk, whose handlers each test supplies call by call. */
import { onTestFinished } from 'vitest'
import {
  type Cluster,
  dispatch,
  message,
  on,
  type StatefulEntityContext,
  type StatefulShardedOptions,
  type StatefulSingletonOptions,
} from '../../../../src/node/index.js'
import { testCluster } from '../../../support/test-cluster.js'
import { statesIn } from '../shard.js'

// biome-ignore lint/suspicious/noExplicitAny: the state changes its shape between deployments
export type State = any
export type Handler = (state: State, context: StatefulEntityContext) => unknown
export type Options = Partial<StatefulShardedOptions<State> & Pick<StatefulSingletonOptions<State>, 'run'>>
export const KINDS = ['sharded', 'singleton', 'host'] as const

const [write, read] = [
  message<number, unknown>('write', { encoding: 'structured' }),
  message<number | void, unknown>('read', { encoding: 'structured' }),
]

export async function app(first: Options, kind: (typeof KINDS)[number] = 'sharded') {
  const warnings: string[] = []
  const logger = { debug() {}, info() {}, error() {}, warn: (_: object, text: string) => warnings.push(text) }
  const test = await testCluster({ nodes: 1, logger, snapshots: 'replicated' })
  onTestFinished(() => test.close())
  const [handlers, events]: [Handler[], string[]] = [[], []]
  const handle = dispatch<[State, Uint8Array, StatefulEntityContext]>(
    on(write, (index, state, context) => handlers[index]!(state, context)),
    on(read, (index, state, context) => (index === undefined ? state : handlers[index]!(state, context)), {
      readOnly: true,
    }),
  )
  function declare(node: Cluster, given: Options) {
    node.on('stateMismatch', ({ reason, fields }) => events.push(`${reason} ${fields}`))
    node.on('unitFailed', ({ error }) => events.push((error as Error).message))
    const options: State = { handle, ...given }
    if (kind === 'sharded') return node.sharded('app', { shards: 1, ...options }).entity
    const unit = kind === 'host' ? node.host('app', options) : node.singleton('app', options)
    return () => unit
  }
  let [node] = test.nodes
  let unitOf = declare(node, first)
  const begin = (handler?: Handler, id = 'anna') =>
    handler === undefined ? unitOf(id).request(read) : unitOf(id).request(write, handlers.push(handler) - 1)
  const snapshot = async () =>
    (await test.advanceUntil(node.snapshots!.history(kind === 'sharded' ? 'app#0' : 'app')))[0]
  return {
    test,
    events,
    warnings,
    begin,
    snapshot,
    call: (handler: Handler, id?: string) => test.advanceUntil(begin(handler, id)),
    read: (id?: string) => test.advanceUntil(begin(undefined, id)),
    callReadOnly: (handler: Handler) =>
      test.advanceUntil(unitOf('anna').request(read, handlers.push(handler) - 1)),
    async stored(id = 'anna') {
      const bytes = (await snapshot())?.bytes
      return kind === 'sharded' ? statesIn(bytes).of(id) : bytes
    },
    /** Crashes the node, and starts it again. */
    async deploy(next = first) {
      node = await test.restart(node)
      unitOf = declare(node, next)
    },
  }
}

/** A handler that assigns fields. */
export const set =
  (fields: object): Handler =>
  (state) =>
    void Object.assign(state, fields)
