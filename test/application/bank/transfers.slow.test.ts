/** Wallets pay each other under faults and operations. ../README.md lists the rules. */
import { expect, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { Choices } from '../world.js'
import { type Backup, EVENTS, Site, seeds } from './site.js'
import { auditOrder, HABITS, Transfers } from './transfers.js'
import { Notes } from './wallets.js'

const ROUNDS = 3

test.each(seeds(6))('each transfer happens exactly once with seed %i', async (seed) => {
  const choices = new Choices(createRandom(seed)).fork()
  const habits = HABITS.filter(() => choices.chance(0.75))
  const [notes, transfers] = [new Notes(), new Transfers(choices.fork(), habits)]
  const shards = choices.between(1, 5)
  const site = new Site(choices.fork(), notes, shards)
  const backups: Promise<Backup | undefined>[] = []
  const burst = () => transfers.burst(site)

  const books = await site.run(choices.oneOf([1, 2, 3, 3, 3, 4]), async () => {
    await site.connectClient()
    await burst()
    backups.push(site.export())
    await Promise.all([burst(), backups[0]])
    for (let round = 0; round < ROUNDS; round++) {
      // A fault may fail an export, but must not spoil one.
      const exportLater = () => site.test.sleep(choices.between(1, 80)).then(() => site.export())
      if (round === 1) backups.push(exportLater().catch(() => undefined))
      await site.suffer(choices.oneOf(EVENTS), burst)
      await site.test.sleep(choices.oneOf([1, 300, 3000]))
    }
    await Promise.all([transfers.answered(), ...backups])
    if (notes.hasParked) expect(await site.settle()).toEqual([])
    notes.isRepaired = true
    await transfers.repeat(site)
    expect(await site.settle()).toEqual([])
    const books = await site.books()
    expect([...transfers.audit(books), ...auditOrder(books, notes)]).toEqual([])
    await site.losePower()
    expect(await site.books()).toEqual(books)
    return books
  })

  for (const backup of await Promise.all(backups)) {
    if (backup === undefined) continue
    const fresh = new Site(choices.fork(), notes, shards + 1)
    await fresh.run(1, async () => {
      await fresh.import(backup)
      expect(await fresh.settle()).toEqual([])
      await transfers.repeat(fresh, await fresh.books())
      const restored = await fresh.books()
      expect([...transfers.audit(restored), ...auditOrder(restored, notes)], 'a restored backup').toEqual([])
    })
  }
  expect(transfers.auditCalls(books)).toEqual([])
})
