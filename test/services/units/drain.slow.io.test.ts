/** Tests entities that send requests to each other during a shard handover. */
import { expect, test } from 'vitest'
import { RequestDeclined } from '../../../src/messaging/failures.js'
import { type Cluster, manual } from '../../../src/node/index.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import type { UnitSender } from '../../../src/services/units/sharding/proxy.js'
import { sharded } from '../../../src/services/units/sharding/sharded.js'
import { waitFor } from '../../support/wait.js'
import { entityHead, unitHead } from './heads.js'
import { realNodes } from './real-nodes.js'
import { gate, member } from './scripted-node.js'
import { working } from './scripted-service.js'
import { counter, settled } from './shard.js'

const ONE = Uint8Array.of(1)
const start = realNodes('drain', manual)

test('a node leaves while one entity calls another: both respond and are saved', async () => {
  const b = await start('b')
  let isInHand = false
  const offer = (node: Cluster) => {
    const shop = node.sharded('shop', {
      shards: 1,
      remember: true,
      factory: (id, _context, kept) => {
        if (id === 'stock') return counter(kept)
        return {
          async handle(bytes): Promise<Uint8Array> {
            isInHand = true
            await waitFor(() => b.self.status === 'exiting')
            return shop.entity('stock').request(bytes)
          },
        }
      },
    })
    return shop
  }
  expect([...(await offer(b).entity('stock').request(ONE))]).toEqual([1])
  const shop = offer(await start('a', b))
  const order = shop.entity('order').request(ONE)
  await waitFor(() => isInHand)
  const left = b.leave()
  expect([...(await order)]).toEqual([2])
  await left
  expect([...(await shop.entity('stock').request(ONE))]).toEqual([3])
})

/** A shard whose entity `slow` is handling a message. */
async function busy() {
  const { work, node, ask } = working()
  const slow = gate<undefined>()
  const handled: string[] = []
  let signal: AbortSignal | undefined
  sharded(work, {} as UnitSender, 'shop', {
    shards: 1,
    factory: (id, context) => {
      signal = context.signal
      return {
        handle: () => {
          handled.push(id)
          return id === 'slow' ? slow.passed : undefined
        },
      }
    },
  })
  await settled()
  ask('shop#0', entityHead('slow')).catch(() => {})
  await settled()
  handled.length = 0
  node.members = [...node.members, member('b'), member('c', { status: 'exiting' })]
  const send = (from: string, id = 'stock') =>
    node
      .receive(from, 'skein:unit', Buffer.concat([unitHead('shop#0'), entityHead(id)]))
      .catch((error) => error)
  return {
    node,
    supervisor: work.supervisor('shop#0')!,
    slow,
    handled,
    send,
    isStopped: () => signal?.aborted,
  }
}

test.each([
  ['of this node is handled', 'a', 'handedOver', true],
  ['of a member that leaves is handled', 'c', 'handedOver', true],
  ['of a member that stays goes to the next owner', 'b', 'handedOver', false],
  ['is not handled once this node is no member', 'a', 'closed', false],
  ['is not handled once another node may have the shard', 'a', 'fenced', false],
] as const)('while a shard drains a message %s', async (_what, from, reason, isHandled) => {
  const { supervisor, handled, send } = await busy()
  supervisor.stop('handedOver')
  supervisor.stop(reason)
  expect([await send(from), handled]).toEqual(
    isHandled ? [new Uint8Array(), ['stock']] : [expect.any(RequestDeclined), []],
  )
})

test('a draining shard stops once idle, and declines queued messages from members that stay', async () => {
  const { supervisor, slow, handled, send, isStopped } = await busy()
  const queued = send('b', 'slow')
  supervisor.stop('handedOver')
  await send('a')
  expect(isStopped()).toBe(false)
  slow.open(undefined)
  expect([await queued, handled, isStopped()]).toEqual([expect.any(RequestDeclined), ['stock'], true])
  await supervisor.ended
})

test('a busy shard is stopped drainMs after the first stop request', async () => {
  const { node, supervisor, send, isStopped } = await busy()
  supervisor.stop('handedOver')
  await node.pass(UNIT_LIMITS.drainMs - 1)
  supervisor.stop('handedOver')
  expect(isStopped()).toBe(false)
  await node.pass(1)
  expect([isStopped(), await send('a')]).toEqual([true, expect.any(RequestDeclined)])
})
