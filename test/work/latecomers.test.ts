/** Entities that ask each other while their shards are handed over. */
import { describe, expect, test } from 'vitest'
import { type Cluster, manual } from '../../src/index.js'
import { NotTaken } from '../../src/messaging/failures.js'
import { framed } from '../../src/services/topics/framed.js'
import type { EntityContext } from '../../src/services/units/entity.js'
import { WORK_LIMITS } from '../../src/services/units/limits.js'
import { entityHead, unitHead } from '../../src/services/units/message-words.js'
import { sharded, type UnitPost } from '../../src/services/units/sharded.js'
import { waitFor } from '../cluster/support.js'
import { realNodes } from './real-nodes.js'
import { member } from './scripted-node.js'
import { counter, counterOnly, settled, shard } from './shard.js'
import { working } from './working-node.js'

const { latecomersMs, latecomerRounds } = WORK_LIMITS
const ONE = Uint8Array.of(1)
const start = realNodes('latecomers', manual)

test('a node leaves while an entity asks its neighbour: both are answered, and kept', async () => {
  const b = await start('b')
  let isInHand = false
  const offer = (node: Cluster) => {
    const shop = node.sharded('shop', {
      shards: 1,
      remember: true,
      factory: (id, { signal }, kept) => {
        if (id === 'stock') return counter(kept)
        return {
          async handle(bytes): Promise<Uint8Array> {
            isInHand = true
            await new Promise((resolve) => signal.addEventListener('abort', resolve))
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

describe('a shard that is to stop', () => {
  /** `slow` is in hand until it is finished. */
  async function busy() {
    let finish = () => {}
    const finished = new Promise<void>((resolve) => (finish = resolve))
    const contexts: EntityContext[] = []
    let living = 0
    const all = shard((id, context, kept) => {
      if (id === 'slow') return { handle: () => finished }
      contexts.push(context)
      living += 1
      return { ...counter(kept), stop: () => void living-- }
    })
    await all.add('stock')
    // Where the shard stops without a last write, its answer is withheld.
    all.add('slow').catch(() => {})
    await settled()
    all.control.abort()
    const late = (id = 'stock') =>
      all.entities.handleLate(framed(entityHead(id), ONE)).then(
        (answer) => answer?.[0],
        (error) => error,
      )
    return { ...all, finish, late, contexts, living: () => living }
  }

  test('lets latecomers in to entities that are made anew, and keeps what they do before it answers', async () => {
    const { late, clock, contexts, written, entities, finish, living } = await busy()
    const answers = Promise.all([late(), late()])
    clock.runFor(latecomersMs)
    expect(await answers).toEqual([2, 3])
    expect(await shard(counterOnly, written()).add('stock')).toBe(4)
    expect(contexts.map(({ signal }) => signal.aborted)).toEqual([true, false])
    await contexts[1]!.ready()
    finish()
    await entities.stop()
    expect([living(), contexts[1]!.signal.aborted]).toEqual([0, true])
  })

  test('stops those too that are made after it has begun to stop', async () => {
    const { late, clock, entities, finish, living } = await busy()
    const stopped = entities.stop()
    const answer = late('new')
    clock.runFor(latecomersMs)
    expect(await answer).toBe(1)
    finish()
    await stopped
    expect(living()).toBe(0)
  })

  test('passes them on as soon as nothing is in hand', async () => {
    const { late, finish } = await busy()
    const answer = late()
    finish()
    expect([await answer, await late()]).toEqual([expect.any(NotTaken), expect.any(NotTaken)])
  })

  test('passes them on when it stays busy for long', async () => {
    const { late, clock } = await busy()
    for (let round = 0; round < latecomerRounds; round++) {
      const answer = late()
      clock.runFor(latecomersMs * 2 ** round)
      expect(await answer).toBe(2 + round)
    }
    const answer = late()
    clock.runFor(latecomersMs * 2 ** latecomerRounds)
    expect(await answer).toBeInstanceOf(NotTaken)
  })
})

test.each([
  ['of this node is let in', 'a', 'handedOver', true],
  ['of a member that leaves is let in', 'c', 'handedOver', true],
  ['of a member that stays goes to the next owner', 'b', 'handedOver', false],
  ['is not let in once this node is no member', 'a', 'closed', false],
  ['is not let in once another node may have the shard', 'a', 'fenced', false],
] as const)('a latecomer %s', async (_what, from, reason, isLetIn) => {
  const { work, node, ask } = working()
  const handled: string[] = []
  const factory = (id: string) => ({
    handle: () => (id === 'slow' ? new Promise<void>(() => {}) : void handled.push(id)),
  })
  sharded(work, {} as UnitPost, 'shop', { shards: 1, factory })
  await settled()
  void ask('shop#0', entityHead('slow'))
  await settled()
  node.members.push(member('b'), member('c', { status: 'exiting' }))
  const life = work.life('shop#0')!
  life.stop('handedOver')
  const answer = node
    .hear(from, 'skein:unit', framed(unitHead('shop#0'), entityHead('stock')))
    .catch((error) => error)
  life.stop(reason)
  await node.pass(latecomersMs)
  expect([handled, await answer]).toEqual(isLetIn ? [['stock'], undefined] : [[], expect.any(NotTaken)])
})
