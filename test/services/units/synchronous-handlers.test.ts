/** Messages that arrive in one read, for units whose handlers return without a promise. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { type Cluster, dispatch, message, on, text, type UnitContext } from '../../../src/node/index.js'
import type { Entity } from '../../../src/services/units/sharding/entity.js'
import { testCluster } from '../../support/test-cluster.js'

type Make = (
  context: UnitContext,
  kept?: Uint8Array,
) => Pick<Entity, 'handle'> & { snapshot(): Uint8Array | Promise<Uint8Array> }

const KINDS = {
  'an entity': (node: Cluster, make: Make) =>
    node
      .sharded('unit', { shards: 1, autoSave: false, factory: (_, context, kept) => make(context, kept) })
      .entity('x'),
  'a hosted unit': (node: Cluster, make: Make) => {
    node.host('unit', {
      autoSave: false,
      create: (context) => make(context),
      restore: (kept, context) => make(context, kept),
      snapshot: (unit) => unit.snapshot(),
      handle: (unit, bytes) => unit.handle(bytes),
    })
    return node.unit('unit')
  },
}
const snapshot = () => Uint8Array.of(0)

describe.each(Object.entries(KINDS))('%s', (_, declare) => {
  async function start(make: Make) {
    const test = await testCluster({ nodes: 1 })
    onTestFinished(() => test.close())
    const node = test.nodes[0]!
    node.on('handlerFailed', () => {})
    return { test, node, unit: declare(node, make) }
  }

  it('saves the state of the call, although the next message overwrites its buffer', async () => {
    let saved: Promise<unknown> | undefined
    const make: Make = (context, kept) => {
      const [buffer, restored] = [Buffer.alloc(16), text(kept ?? Buffer.of())]
      let length = 0
      return {
        handle(bytes) {
          length = buffer.write(text(bytes))
          if (text(bytes) === 'save') saved = context.save()
          return restored
        },
        snapshot: async () => buffer.subarray(0, length),
      }
    }
    const { test, node, unit } = await start(make)
    await test.advanceUntil(unit.request('start'))
    await test.advanceUntil(Promise.all([unit.request('save'), unit.request('overwrite')]).then(() => saved))
    test.crash(node)
    const again = declare(await test.restart(node), make)
    expect(text(await test.advanceUntil(again.request('read')))).toBe('save')
  })

  it('sends queued responses and failures in order', async () => {
    const handle = ([number]: Uint8Array) => {
      if (number === 2 || number === 4) throw new Error('boom')
      return number === 0 ? Promise.resolve('') : ''
    }
    const { test, unit } = await start(() => ({ handle, snapshot }))
    const order: number[] = []
    const all = [0, 1, 2, 3, 4].map((number) =>
      unit.request(Uint8Array.of(number)).finally(() => order.push(number)),
    )
    await test.advanceUntil(Promise.allSettled(all))
    expect(order).toEqual([0, 1, 2, 3, 4])
  })

  const greet = message<void, string>('greet')
  it.each([
    ['a raw', () => '"hi"', '"hi"'],
    ['a typed', dispatch(on(greet, () => 'hi')), Buffer.from('"hi"')],
  ])('shows interceptors a promise of what %s handler returns', async (_, handle, expected) => {
    const { test, node, unit } = await start(() => ({ handle, snapshot }))
    await test.advanceUntil(unit.request(greet))
    let seen: unknown
    node.use((call, next) => {
      const result = next()
      if (call.direction === 'in') seen = result
    })
    await test.advanceUntil(unit.request(greet))
    await expect(seen).resolves.toEqual(expected)
  })
})
