/**
 * One program with typed states of many shapes. `shapes-<release>.jsonl` is what `storeShapes` has returned on that
 * release. The program is the same on a later `day`, but the data that its initial states copy has changed.
 */
import { z } from 'zod'
import type * as Skein from '../../../../src/node/index.js'
import type { Options, State } from '../../../services/units/state/app.js'

interface Shape {
  initial(day: number): object
  change?(state: State): unknown
  readonly schema: State
  readonly options?: Pick<Options, 'encoding' | 'version'>
  /** It needs a `state` function. The others are also declared as objects. */
  readonly isComputed?: boolean
}

const AT = new Date('2030-01-02T03:04:05.678Z')
const numbers = z.record(z.string(), z.number())
const either = (...shapes: z.ZodRawShape[]) => z.union(shapes.map((shape) => z.object(shape)))

const SHAPES: Record<string, Shape> = {
  list: {
    initial: () => ({ lines: [], n: 0 }),
    change: ({ lines }) => lines.push({ sku: 'a' }, null),
    schema: z.object({ lines: z.array(z.object({ sku: z.string() }).nullable()), n: z.number() }),
  },
  array: { initial: () => [], change: (all) => all.push(1), schema: z.array(z.number()) },
  optional: {
    initial: () => ({ note: '', coupon: undefined }),
    change: (cart) => Object.assign(cart, { coupon: 'a', gift: 'b' }),
    schema: z.object({ note: z.string(), coupon: z.string().optional(), gift: z.string().optional() }),
  },
  deleted: {
    initial: () => ({ draft: '', limits: { seats: 4, pets: 1 } }),
    change: (state) => [delete state.draft, delete state.limits.pets, Object.assign(state, { sent: 'a' })],
    schema: z.object({ draft: z.string().optional(), sent: z.string().optional(), limits: numbers }),
  },
  variant: {
    initial: () => ({ phase: { since: 0 } }),
    change: (state) => Object.assign(state, { phase: { driver: 1 } }),
    schema: z.object({ phase: either({ since: z.number() }, { driver: z.number() }) }),
  },
  days: {
    initial: (day) => ({ visits: { [`2030-01-0${day}`]: 0 } }),
    schema: z.object({ visits: numbers }),
  },
  table: {
    isComputed: true,
    initial: (day) => ({ grown: { a: 1, ...(day > 1 && { b: 2 }) }, other: day > 1 ? { b: 2 } : { a: 1 } }),
    schema: z.object({ grown: numbers, other: numbers }),
  },
  branch: {
    isComputed: true,
    initial: (day) => (day > 1 ? { trial: 3 } : { gift: 5 }),
    schema: either({ gift: z.number() }, { trial: z.number() }),
  },
  structured: {
    initial: () => ({ ids: new Map(), at: AT }),
    change: ({ ids }) => ids.set('a', 1n),
    schema: z.object({ ids: z.map(z.string(), z.bigint()), at: z.date() }),
    options: { encoding: 'structured' },
  },
  versioned: {
    initial: () => ({ n: 0, coupon: '' }),
    change: (state) => delete state.coupon,
    schema: z.object({ n: z.number(), coupon: z.string().optional() }),
    options: { version: 2 },
  },
}

/** Declares each shape with and without its schema. `expected` is the state that `change` has left on day 1. */
export function declareShapes({ dispatch, message, on }: typeof Skein, node: Skein.Cluster, day: number) {
  const visit = message<boolean, object>('visit', { encoding: 'structured' })
  return Object.entries(SHAPES).flatMap(([shape, { initial, change, schema, options, isComputed }]) => {
    const expected = initial(1)
    change?.(expected)
    const handle = dispatch<[State, Uint8Array, Skein.StatefulEntityContext]>(
      on(visit, async (isFirst, state, context) => {
        if (isFirst) change?.(state)
        await context.save()
        return state
      }),
    )
    const states = { function: () => initial(day), ...(!isComputed && { object: initial(day) }) }
    return Object.entries(states).flatMap(([form, state]) =>
      [undefined, schema].map((one) => {
        const name = `${shape}-${form}${one ? '-schema' : ''}`
        const entity = node.sharded(name, { shards: 1, state, schema: one, handle, ...options }).entity('a')
        return { name, expected, visit: (isFirst = false) => entity.request(visit, isFirst) }
      }),
    )
  })
}

/** Returns a line with the name and the exported entity of each shape. */
export async function storeShapes(skein: typeof Skein, node: Skein.Cluster): Promise<string> {
  const lines = []
  for (const { name, visit } of declareShapes(skein, node, 1)) {
    await visit(true)
    lines.push(`${JSON.stringify([name, await node.operator.entities(name).show('a')])}\n`)
  }
  return lines.join('')
}
