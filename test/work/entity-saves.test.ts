/** What is kept of entities that are slow, that end, or whose shard goes, just while their state is asked for. */
import { describe, expect, test } from 'vitest'
import type { EntityContext } from '../../src/services/units/entity.js'
import { counter, counterOnly, settled, shard } from './shard.js'

/** What the next owner would find. */
const countIn = async (kept: Uint8Array, id: string) => (await shard(counterOnly, kept).add(id))! - 1

describe('a save between messages', () => {
  async function one(tell: (state: Uint8Array) => Uint8Array | Promise<Uint8Array> = (state) => state) {
    const made: { context: EntityContext; change(): void }[] = []
    const all = shard((_id, context, kept) => {
      const { handle, snapshot } = counter(kept)
      made.push({ context, change: () => void handle(Buffer.of()) })
      return { handle, snapshot: () => tell(snapshot()) }
    })
    await all.add('one')
    return { ...all, ...made[0]! }
  }

  test('of an entity that is about to end is kept, and hides no later state', async () => {
    const { context, change, written, add, keep } = await one()
    context.passivate()
    change()
    await context.save()
    expect(await countIn(written(), 'one')).toBe(2)
    expect(await add('one')).toBe(3)
    expect(await countIn(await keep(), 'one')).toBe(3)
  })

  test('that is overtaken by a later one does not undo it', async () => {
    const tells: (() => void)[] = []
    const { context, change, written } = await one(
      (state) => new Promise((resolve) => void tells.push(() => resolve(state))),
    )
    const first = context.save()
    change()
    for (const save of [context.save(), first]) {
      tells.pop()!()
      await save
      expect(await countIn(written(), 'one')).toBe(2)
    }
  })

  test('of one that has ended keeps its last state', async () => {
    const { context, written } = await one()
    context.passivate()
    await settled()
    await context.save()
    expect(await countIn(written(), 'one')).toBe(1)
  })

  test('is refused when the shard has stopped here', async () => {
    const { context, change, entities } = await one()
    await entities.stop()
    change()
    await expect(context.save()).rejects.toMatchObject({ code: 'ERR_SKEIN_FENCED' })
  })
})
