/** Exports the ledgers, and records the revisions that the export shows. */
import { INITIAL } from './history.js'
import { GROUP, type Ledger, ledgerNames, SINGLETON } from './ledgers.js'
import type { Process } from './process.js'
import type { World } from './world.js'

export function exportLedgers(world: World, from: Process) {
  return world.history.call('export', from, GROUP, async ({ startMs }) => {
    const revisions = new Map<string, number>()
    const { operator } = from.node!
    async function* stored() {
      for (const name of ledgerNames(world).includes(SINGLETON) ? [GROUP, SINGLETON] : [GROUP])
        yield* operator.entities(name).export()
    }
    for await (const { id, state, version = 0 } of stored()) {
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
