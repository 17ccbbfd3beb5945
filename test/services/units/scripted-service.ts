/** The unit service of one node, with a store that accepts every write. */
import { UnitClaim, type UnitStore } from '../../../src/services/snapshots/unit-claim.js'
import { UnitService, type UnitServiceParts } from '../../../src/services/units/unit-service.js'
import { unitHead } from './heads.js'
import { scriptedCoordination } from './scripted-leases.js'
import { member, ScriptedNode, uidOf } from './scripted-node.js'

export function working(nodeIds = 'a', self = 'a', given: Partial<UnitServiceParts> = {}) {
  const node = new ScriptedNode(nodeIds, self)
  const store = {
    claims: [] as string[],
    kept: [] as Uint8Array[],
    beforeClaim: async () => {},
    beforeSave: async () => {},
  }
  const snapshots: UnitStore = {
    claim: async (unit, owner, fence = 0) => {
      store.claims.push(owner.uid)
      await store.beforeClaim()
      const bytes = store.kept.at(-1)
      return new UnitClaim({
        fence,
        snapshot: bytes && { unit, fence, owner, version: store.kept.length, savedAtMs: 0, bytes },
        save: (state) => store.beforeSave().then(() => store.kept.push(state)),
        discard: async () => {},
      })
    },
    holders: () => ['a', 'b', 'f'],
  }
  const { runtime, directory } = node
  const coordination = scriptedCoordination(node)
  const work = new UnitService(
    { runtime, directory, snapshots, coordination, ...given },
    { nodeId: self, uid: uidOf(self) },
  )
  const ask = async (unit: string, ...parts: Uint8Array[]) =>
    node.deliver('skein:unit', Buffer.concat([unitHead(unit), ...parts]), member('a'))
  const fences = () => node.events.flatMap((event) => (event.type === 'unitStarted' ? [event.fence] : []))
  const stops = () => node.events.flatMap((event) => (event.type === 'unitStopped' ? [event.reason] : []))
  const failures = () => node.events.filter((event) => event.type === 'unitFailed')
  return { node, coordination, work, store, ask, fences, stops, failures }
}
