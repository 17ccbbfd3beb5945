/** A cached result keeps its identity, so a new object shows that the cache has dropped the old one. */
import { expect, it } from 'vitest'
import { ALONE_AFTER_CHANGES } from '../../../src/membership/collections/shared-caches.js'
import { uidIndexOf } from '../../../src/membership/collections/uid-index.js'
import { countMembers } from '../../../src/membership/state/member-counts.js'
import { ReplicatedState } from '../../../src/membership/state/replicated-state.js'
import { entry, uid } from '../scene.js'

it.each([
  ['drops outdated member lists if it has one node', 1, false],
  ['keeps outdated member lists for its other nodes', 2, true],
])('a process %s', (_, nodes, isKept) => {
  const states = Array.from({ length: nodes }, (_, index) => new ReplicatedState(uid(index + 1)))
  let last = 100
  const admit = (joiners: number) => {
    for (let i = 0; i < joiners; i++) {
      last++
      for (const state of states) {
        state.addMember(entry(last))
        state.counted()
      }
    }
  }
  admit(ALONE_AFTER_CHANGES)
  const [counted, index] = [states[0]!.counted(), states[0]!.slots.uidIndex]
  admit(4)
  expect(countMembers(counted.entries) === counted).toBe(isKept)
  expect(uidIndexOf([...index.uids]) === index).toBe(isKept)
})
