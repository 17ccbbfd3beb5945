/** Exports the ledgers, and records the revisions that the export shows. */
import type { LiveDirectory } from '../../src/services/directory/live-directory.js'
import { INITIAL } from './history.js'
import { GROUP, type Ledger, ledgerNames, SINGLETON } from './ledgers.js'
import type { Process } from './process.js'
import { PROMPT_MS, type World } from './world.js'

export function exportLedgers(world: World, from: Process) {
  return world.history.call('export', from, GROUP, async ({ startMs }) => {
    const revisions = new Map<string, number>()
    const { operator, directory } = from.node!
    // A process of this test serves as soon as it is up. `joinCluster` also waits for the names of the units.
    await world.until(() => (directory as LiveDirectory).isWhole, PROMPT_MS)
    async function* stored() {
      for (const name of ledgerNames(world).includes(SINGLETON) ? [GROUP, SINGLETON] : [GROUP])
        yield* operator.entities(name).export()
    }
    for await (const { id, state, version = 0 } of stored()) {
      // Such a line has only stored messages.
      if (state === undefined) continue
      // After a rollback, the previous release exports skein's own entries too, as the changelog says.
      if (from.isOld && id.startsWith('\x01')) continue
      const { revision, total } = state as Ledger
      const { depth, mustBeDiscarded } = world.history.revisions[revision]!
      if (from.isCrashed) return
      if (revisions.has(id) || mustBeDiscarded || total !== depth * (version + 1))
        world.history.violate('an export has each state once, and whole', `${id}: ${JSON.stringify(state)}`)
      revisions.set(id, revision)
    }
    for (const name of ledgerNames(world)) {
      const revision = world.history.revisionOf(name, revisions.get(name) ?? INITIAL)
      world.history.observe('export', name, revision, false, startMs)
    }
  })
}
