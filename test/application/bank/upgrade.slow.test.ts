/** Wallets pay each other through a rolling upgrade from the previous release, and through its rollback. */
import { expect, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { PREVIOUS_RELEASE } from '../../package/released/previous.js'
import { hasCommit } from '../../package/released/upgrade/build-release.js'
import { usePreviousRelease } from '../previous-release.js'
import { Choices } from '../world.js'
import { Site, seeds } from './site.js'
import { Transfers } from './transfers.js'
import { Notes } from './wallets.js'

test.skipIf(!hasCommit(PREVIOUS_RELEASE.commit)).each(seeds(1))(
  'no message takes effect twice in an upgrade and its rollback with seed %i',
  async (seed) => {
    const choices = new Choices(createRandom(seed)).fork()
    const hasCrashes = seed % 2 === 1
    const [notes, transfers] = [new Notes(), new Transfers(choices.fork(), ['chains', 'saves'])]
    const [site, previous] = [new Site(choices.fork(), notes, 4), await usePreviousRelease()]
    site.release = previous
    const burst = () => transfers.burst(site)
    await site.run(3, async () => {
      for (const release of [undefined, previous]) {
        site.release = release
        for (const index of [0, 1, 2]) {
          const node = site.test.nodes[index]!
          if (hasCrashes && choices.chance(0.5)) await site.suffer('crash', burst, [node])
          else await site.roll(burst, [node])
        }
      }
      await transfers.answered()
      // The previous release does not send the messages that it finds in a table.
      site.release = undefined
      await site.roll(async () => {})
      expect(await site.settle()).toEqual([])
      expect(transfers.repeatedIn(await site.books())).toEqual([])
    })
  },
)

test.skipIf(!hasCommit(PREVIOUS_RELEASE.commit)).each(seeds(1))(
  'a singleton and a job start after a rollback that follows a pause of 30 s, with seed %i',
  async (seed) => {
    const choices = new Choices(createRandom(seed)).fork()
    const transfers = new Transfers(choices.fork(), ['chains', 'saves'])
    const [site, previous] = [new Site(choices.fork(), new Notes(), 4), await usePreviousRelease()]
    await site.run(3, async () => {
      for (const release of [previous, undefined]) {
        for (let bursts = 0; bursts < 5; bursts += 1) await transfers.burst(site)
        await transfers.answered()
        await site.test.sleep(30_000)
        site.release = release
        await site.roll(async () => {})
        expect(transfers.audit(await site.books())).toEqual([])
      }
    })
  },
)
