/** The types of handlers, which `npm run typecheck` checks. The functions here are never called. */
import { expect, expectTypeOf, it } from 'vitest'
import {
  type Cluster,
  dispatch,
  jsonCodec,
  type MessageCase,
  type MessageType,
  message,
  on,
  withCodec,
} from '../../../src/node/index.js'

type Verdict = { ok: true; left: number } | { ok: false; why: 'rate' | 'quota' }
interface Counter {
  count: number
  history: [number, string][]
}

const word = message<number, 'open' | 'closed'>('word')
const status = message<number, { status: 'open' | 'closed' }>('status')
const verdict = message<number, Verdict>('verdict')
const pair = message<number, [number, string]>('pair')
const pairs = message<number, [number, string][]>('pairs')
const maybe = message<number, { kind: 'a'; tags: ('x' | 'y')[] } | undefined>('maybe')
const nothing = message<number, void>('nothing')
const untyped = message('untyped')
const state: Counter = { count: 0, history: [] }
const readOnly = true

function correctHandlers(cluster: Cluster): void {
  cluster.sharded('writing', {
    state,
    handle: dispatch(
      on(word, () => 'open'),
      on(word, async () => 'open' as const),
      on(word, async (n) => (n > 0 ? 'open' : 'closed')),
      on(status, () => ({ status: 'open' })),
      on(status, async () => ({ status: 'open' })),
      on(status, (n: number) => ({ status: n > 0 ? 'open' : 'closed' })),
      on(status, () => Promise.resolve({ status: 'open' })),
      on(status, () => new Promise((resolve) => resolve({ status: 'open' }))),
      on(verdict, async (n, own) => (n > 0 ? { ok: true, left: own.count-- } : { ok: false, why: 'quota' })),
      on(pair, (n, _own, { id }) => [n, id]),
      on(pairs, (n, own) => [...own.history, [n, 'pear']]),
      on(maybe, (n) => (n > 0 ? { kind: 'a', tags: ['x'] } : undefined)),
      on(nothing, () => {}),
      on(nothing, async (_, own) => void own.count++),
      on(untyped, (value, own, context) => {
        expectTypeOf(value).toEqualTypeOf<unknown>()
        expectTypeOf(own).toEqualTypeOf<Counter>()
        return context.now()
      }),
    ),
  })
  cluster.sharded('reading', {
    state: async () => state,
    handle: dispatch(
      on(word, () => 'open', { readOnly }),
      on(status, () => ({ status: 'open' }), { readOnly: true }),
      on(status, async (_, own) => ({ status: own.count > 0 ? 'open' : 'closed' }), { readOnly }),
      on(verdict, async (n) => (n > 0 ? { ok: true, left: n } : { ok: false, why: 'rate' }), { readOnly }),
      on(pair, (_, own, { id }) => [own.count, id], { readOnly }),
      on(pairs, (_, own) => own.history, { readOnly }),
      on(pair, (_, own) => [own.count++, 'pear'], { readOnly: false }),
      on(pair, (_, own) => [own.count++, 'pear'], {}),
    ),
  })
  cluster.host('job', { state, handle: dispatch(on(pair, (_, own) => [own.count, 'pear'])) })
  cluster.singleton('one', { state, handle: dispatch(on(pair, async (_, own) => [own.count, 'pear'])) })
  cluster.singleton('plain', { handle: dispatch(on(pair, (n, context) => [n, `${context.signal}`])) })
  cluster.sharded('made', { factory: () => ({ handle: dispatch(on(status, () => ({ status: 'open' }))) }) })
}

function genericHandlers<Value, State extends { value: Value }>(
  cluster: Cluster,
  echo: MessageType<Value, Value>,
  wrap: MessageType<Value, { kind: 'some'; value: Value } | { kind: 'none' }>,
  twice: MessageType<Value, [Value, Value]>,
  state: State,
): void {
  const identity = <T>(value: T) => value
  cluster.sharded('generic', {
    state,
    handle: dispatch(
      on(echo, identity),
      on(echo, (value) => value),
      on(echo, async (value) => value),
      on(echo, (_, own) => own.value),
      on(echo, (value) => value, { readOnly }),
      on(wrap, (value) => ({ kind: 'some', value })),
      on(wrap, async () => ({ kind: 'none' }), { readOnly }),
      on(twice, (value) => [value, value]),
    ),
  })
}

function statedTypeArguments(): MessageCase<[Counter, unknown]>[] {
  dispatch(on<number, [number, string]>(pair, (n) => [n, 'pear']))
  dispatch<[Uint8Array]>(on<number, [number, string], []>(pair, (n) => [n, 'pear'], {}))
  return [
    on(pair, (_, own) => [own.count, 'pear']),
    on<number, [number, string], [Counter, unknown]>(pair, (_, own) => [own.count, 'pear']),
    on<number, [number, string][], [Counter, unknown], true>(pairs, (_, own) => own.history, { readOnly }),
  ]
}

function wrongHandlers(cluster: Cluster): void {
  cluster.sharded('wrong', {
    state,
    handle: dispatch(
      // @ts-expect-error: another word
      on(word, () => 'ajar'),
      // @ts-expect-error: another status
      on(status, () => ({ status: 'ajar' })),
      // @ts-expect-error: the same, later
      on(status, async () => ({ status: 'ajar' }), { readOnly }),
      // @ts-expect-error: any string
      on(status, (n) => ({ status: String(n) })),
      // @ts-expect-error: the field of the other variant
      on(verdict, () => ({ ok: true, why: 'rate' })),
      // @ts-expect-error: the tuple is too short
      on(pair, (n) => [n]),
      // @ts-expect-error: the order is wrong
      on(pair, (n) => ['pear', n], { readOnly }),
      // @ts-expect-error: no response
      on(status, () => {}),
      // @ts-expect-error: the value is a number
      on(word, (_: string) => 'open'),
      // @ts-expect-error: the state has no such field
      on(pair, (_, own) => [own.total, 'pear']),
      // @ts-expect-error: the state is frozen
      on(pair, (_, own) => [own.count++, 'pear'], { readOnly }),
    ),
  })
  // @ts-expect-error: there is no state outside the options of a unit
  on(pair, (n: number, _own: Counter) => [n, 'pear'])
}

function otherHandlers(cluster: Cluster): void {
  cluster.handle(word, () => 'open')
  cluster.handle(pair, (n) => [n, 'pear'])
  cluster.handle(verdict, async (n) => (n > 0 ? { ok: true, left: n } : { ok: false, why: 'quota' }))
  cluster.handleStream(status, async function* () {
    yield { status: 'open' }
  })
  cluster.handleStream(pair, async function* (all) {
    for await (const n of all) yield [n, 'pear']
  })
  const coded = withCodec(cluster, jsonCodec<number>(), jsonCodec<Verdict>())
  coded.handle('verdict', async (left) => ({ ok: true, left }))
  coded.handleStream('verdicts', async function* () {
    yield { ok: false, why: 'rate' }
  })
}

function literalValues(cluster: Cluster, type: MessageType<Verdict | [number, 'a'], void>): void {
  cluster.send('b', type, { ok: false, why: 'rate' })
  cluster.sendToAll(type, [1, 'a'])
  cluster.requestAll(type, { ok: true, left: 1 })
  cluster.topic(type).publish([1, 'a'])
  void cluster.router().request(type, [1, 'a'])
  void cluster.unit('job').request(type, { ok: true, left: 1 })
  cluster.stream('b', type, [{ ok: true, left: 1 }, [1, 'a']])
  const door = jsonCodec<{ door: 'open' | 'closed'; at: [number, number] }>()
  cluster.sharded('doors', {
    schema: door,
    state: (_id) => ({ door: 'open', at: [0, 0] }),
    handle: dispatch(on(status, (_, own) => ({ status: own.door }))),
  })
  cluster.singleton('door', {
    schema: door,
    state: async (_id) => ({ door: 'open', at: [0, 0] }),
    handle: dispatch(on(status, (_, own) => ({ status: own.door }))),
  })
  // @ts-expect-error: no such option
  cluster.host('gate', { schema: door, state: { door: 'open', at: [0, 0] }, autosave: false })
  cluster.host('gate', {
    schema: door,
    state: { door: 'open', at: [0, 0] },
    handle: dispatch(on(status, (_, own) => ({ status: own.door }))),
  })
}

void [correctHandlers, genericHandlers, statedTypeArguments, wrongHandlers, otherHandlers, literalValues]

it('pairs a type with a handler whose response is a literal', () => {
  expect(on(status, () => ({ status: 'open' }), { readOnly })).toMatchObject({ type: status, readOnly })
})
