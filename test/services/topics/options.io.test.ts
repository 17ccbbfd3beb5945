import { afterAll, beforeAll, expect, it } from 'vitest'
import type { Cluster } from '../../../src/node/skein-node.js'
import { bytesOf, ToolNodes } from './support.js'

const nodes = new ToolNodes()
let node: Cluster
beforeAll(async () => {
  node = await nodes.join('n1')
})
afterAll(() => nodes.end())

/** Calls from JavaScript, without type checks. */
const CALLS: readonly (readonly [string, (options: never) => unknown, object, object])[] = [
  [
    'a subscription',
    (options) => node.topic('t').subscribe(() => {}, options),
    { gruop: 'x' },
    { group: undefined },
  ],
  [
    'what is published',
    (options) => node.topic('t').publish(bytesOf(''), options),
    { onePerGruop: false },
    { onePerGroup: undefined },
  ],
  [
    'a service',
    (options) => node.registry.register('s', options),
    { metdata: { a: 'b' } },
    { metadata: undefined },
  ],
  [
    'a message to a unit',
    (options) => node.unit('u').send(bytesOf(''), options),
    { timeout: 5 },
    { timeoutMs: undefined, idempotent: undefined },
  ],
]

it.each(CALLS)('%s rejects an unknown option', (_, call, mistyped, valid) => {
  const [name] = Object.keys(mistyped)
  const refusal = { code: 'ERR_SKEIN_INVALID_OPTION', path: name }
  expect(() => call(mistyped as never)).toThrow(expect.objectContaining(refusal))
  expect(() => call(valid as never)).not.toThrow()
})

it('a request to a unit rejects an unknown option or invalid signal', async () => {
  const ask = (options: object) => node.unit('u').request(bytesOf(''), options)
  await expect(ask({ idempotant: true })).rejects.toMatchObject({ path: 'idempotant' })
  await expect(ask({ signal: 'x' })).rejects.toMatchObject({ path: 'signal' })
})
