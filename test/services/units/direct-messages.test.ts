/** Messages that bypass the retry buffer, and handlers that read borrowed bytes. */

import { describe, expect, test } from 'vitest'
import { message } from '../../../src/messaging/codecs/message-type.js'
import { UnitMessages } from '../../../src/services/units/delivery/unit-proxy.js'
import { dispatch, on } from '../../../src/services/units/dispatch.js'
import type { Entity } from '../../../src/services/units/sharding/entity.js'
import { Turn } from '../../../src/services/units/turns/turn.js'
import { entityHead, unitHead } from './heads.js'
import { failure, outcome, ScriptedNode, settled, uidOf } from './scripted-node.js'
import { shard } from './shard.js'

const add = message<string, string>('add')

function sender() {
  const node = new ScriptedNode('abc')
  const entity = new UnitMessages(node.runtime, node.directory).shard('carts#1')
  const moveTo = (nodeId: string) => node.directory.put('unit/carts#1', { nodeId, uid: uidOf(nodeId) })
  moveTo('b')
  const sent = () => node.calls.map(({ uid, bytes }) => [uid, bytes.at(-1)])
  return { node, entity, moveTo, sent }
}

describe('a message to a healthy owner', () => {
  test.each(['a', 'é', '🧶', 'x'.repeat(127), 'x'.repeat(128), 'é'.repeat(64), 'x'.repeat(256)])(
    'has the length of each name before it: id %#',
    (id) => {
      const { node, entity } = sender()
      void entity(id).request(add, 'pêche')
      void entity(id).request(Uint8Array.of(255))
      const head = [unitHead('carts#1'), entityHead(id)]
      expect(node.calls.map(({ bytes }) => Buffer.from(bytes))).toEqual([
        Buffer.concat([...head, unitHead('add'), Buffer.from('"pêche"')]),
        Buffer.concat([...head, Uint8Array.of(255)]),
      ])
    },
  )

  test('keeps its bytes and its order after a refusal, and delays no other entity', async () => {
    const { node, entity, moveTo, sent } = sender()
    const reused = new Uint8Array(1)
    const send = (id: string, value: number) => entity(id).send(reused.fill(value))
    send('x', 1)
    send('x', 2)
    for (const call of node.calls.splice(0)) call.fail(failure('ERR_SKEIN_NO_HANDLER'))
    await settled()
    send('x', 3)
    send('y', 4)
    moveTo('c')
    expect(sent()).toEqual([[uidOf('b'), 4], ...[1, 2, 3].map((value) => [uidOf('c'), value])])
  })

  test('follows a move without backoff if the old owner refuses it', async () => {
    const { node, entity, moveTo, sent } = sender()
    entity('x').send(Uint8Array.of(1))
    moveTo('c')
    node.calls.pop()!.fail(failure('ERR_SKEIN_NO_HANDLER'))
    await settled()
    expect(sent()).toEqual([[uidOf('c'), 1]])
  })

  test('counts toward the limit of its entity until it is answered', async () => {
    const { node, entity } = sender()
    const request = () => entity('x').request(add, '')
    for (let count = 0; count < 4096; count++) void request()
    expect(await outcome(request())).toMatchObject({ code: 'ERR_SKEIN_OUTBOX_FULL' })
    node.calls[0]!.open(new Uint8Array())
    await settled()
    expect(await outcome(request())).toBe('pending')
  })
})

describe('an entity', () => {
  /** Delivers one message and then three at once. The receive buffer is overwritten after each. */
  async function deliverTo(handle: Entity['handle']) {
    const { entities, turns } = shard(() => ({ handle }))
    const deliver = async (value: string) => {
      const bytes = Buffer.concat([entityHead('x'), unitHead('add'), Buffer.from(`"${value}"`)])
      const answer = entities.handle(bytes, new Turn(turns))
      bytes.fill(0)
      return Buffer.from((await answer) ?? '').toString()
    }
    return [await deliver('a'), ...(await Promise.all(['b', 'c', 'd'].map(deliver)))].join('')
  }

  test('gets intact values while it starts, idles and is busy', async () => {
    expect(await deliverTo(dispatch(on(add, (value) => value)))).toBe('"a""b""c""d"')
    expect(await deliverTo(dispatch(on(add, async (value) => value)))).toBe('"a""b""c""d"')
  })

  test('may keep raw bytes, and the values of a codec that borrows', async () => {
    const kept: Uint8Array[] = []
    const same = (bytes: Uint8Array) => bytes
    const raw = message('add', { input: { name: 'raw', borrows: true, encode: same, decode: same } })
    await deliverTo((bytes) => void kept.push(bytes.subarray(-3)))
    await deliverTo(dispatch(on(raw, (bytes) => void kept.push(bytes))))
    expect(Buffer.concat(kept).toString()).toBe('"a""b""c""d"'.repeat(2))
  })

  test('may replace its handler', async () => {
    const second = dispatch(on(add, () => 'second'))
    const entity: { handle: Entity['handle'] } = { handle: dispatch(on(add, () => 'first')) }
    const { entities, turns } = shard(() => entity)
    const bytes = Buffer.concat([entityHead('x'), unitHead('add'), Buffer.from('""')])
    const ask = async () => Buffer.from((await entities.handle(bytes, new Turn(turns))) ?? '').toString()
    expect([await ask(), await ask()]).toEqual(['"first"', '"first"'])
    entity.handle = second
    expect(await ask()).toBe('"second"')
  })

  test('is called through a proxy around dispatch', async () => {
    const handle = new Proxy(dispatch(on(add, (value) => value)), { apply: () => '!' })
    expect(await deliverTo(handle)).toBe('!!!!')
  })
})
