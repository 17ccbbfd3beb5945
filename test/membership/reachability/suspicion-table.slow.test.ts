import fc from 'fast-check'
import { expect, it } from 'vitest'
import { collectSuspicions, computeVerdicts } from '../../../src/membership/reachability/aggregate.js'
import { statusOf } from '../../../src/membership/reachability/suspicion-index.js'
import { observerOf, SuspicionTable } from '../../../src/membership/reachability/suspicion-table.js'
import { range, Scene, uid } from '../scene.js'

const MEMBERS = 14

const change = fc.record({
  kind: fc.oneof(
    { weight: 5, arbitrary: fc.constantFrom('unreachable', 'unreachable', 'stalled', 'answer') },
    { weight: 1, arbitrary: fc.constantFrom('down', 'remove') },
  ),
  member: fc.integer({ min: 2, max: MEMBERS + 2 }),
  subjects: fc.subarray(range(1, MEMBERS + 2)),
  timedOut: fc.subarray(range(2, MEMBERS), { maxLength: 3 }),
  isEvaluated: fc.boolean(),
})

it.each(['quorum', 'any'] as const)('matches a recomputation from all rows under %s', (policy) => {
  const property = fc.property(fc.array(change, { minLength: 30, maxLength: 60 }), (changes) => {
    const s = new Scene(MEMBERS)
    const { overlay, state } = s.context
    const table = new SuspicionTable()
    for (const { kind, member, subjects, timedOut, isEvaluated } of changes) {
      if (s.status(member) === undefined) s.add(member)
      else if (kind === 'remove') s.remove(member)
      else if (kind === 'down') s.move(member, 'down')
      else if (kind === 'answer') s.setPresence(member, { rollCall: 1 })
      else
        s.suspects(
          member,
          subjects.filter((n) => n !== member),
          kind,
        )
      if (!isEvaluated) continue
      const { uids } = s.context.memberCounts()
      overlay.update(uids)
      const members = s.context.currentMembers()
      const inputs = {
        state,
        overlay,
        policy,
        members,
        timedOut: new Set(timedOut.map(uid)),
        stale: new Set<string>(),
      }
      const [kept, fresh] = [computeVerdicts(inputs, table), computeVerdicts(inputs)]
      expect({ ...kept, confirmed: [...kept.confirmed] }).toEqual({
        ...fresh,
        confirmed: [...fresh.confirmed],
      })

      table.update(state, overlay.topology, members)
      const indexed = table.bySubject.flatMap((list = [], slot) =>
        list.map((one) => `${uids[slot]} ${uids[observerOf(one)]} ${statusOf(one)}`),
      )
      const plain = [...collectSuspicions(state)].flatMap(([subject, observers]) =>
        [...observers].map(([observer, status]) => `${subject} ${observer} ${status}`),
      )
      expect(indexed.sort()).toEqual(plain.sort())
    }
  })
  fc.assert(property, { seed: 1, numRuns: 40 })
})
